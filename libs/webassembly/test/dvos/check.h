#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECK(condition) \
  ((condition) ? (void)0 : (printf("line %d: not so: %s (errno %d)\n", __LINE__, #condition, errno), exit(1)))
