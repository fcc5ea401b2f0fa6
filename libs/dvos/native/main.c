/* One static program under several names. */
#include "base.h"

int main(int count, char **arguments) {
  const char *name = program_invocation_short_name;
  if (count == 0) return 2;
  if (strcmp(name, "drvs-init") == 0) return init_main();
  if (strcmp(name, "on") == 0) return on_main(arguments + 1);
  if (strcmp(name, "on-ssh") == 0) return remote_shell_main(arguments + 1);
  return query_main(name, arguments + 1);
}
