// Prints which of its standard streams are terminals.
#include <stdio.h>
#include <unistd.h>
int main(void) { printf("%d%d%d\n", isatty(0), isatty(1), isatty(2)); }
