/* Applies DRVS_SHARE, a process's CPUs and bytes of memory, to two programs that no variable reaches without a side effect. */
#include "library.h"

#include <link.h>
#include <unistd.h>

#pragma weak environ
#pragma weak program_invocation_short_name

/* The JVM would announce its own variable on standard error. `field` is 0 or 1. Returns 0 for any other caller. */
static long share_of_jvm(int field, const void *caller) {
  const char *text = NULL;
  for (char **each = &environ ? environ : NULL; each && *each && !text; each++) text = after(*each, "DRVS_SHARE=");
  if (!text || !is_in_library(caller, "libjvm.so")) return 0;
  long number = 0;
  while (field && *text && *text++ != ' ') continue;
  for (int digits = 0; digits < 18 && *text >= '0' && *text <= '9'; digits++) number = 10 * number + *text++ - '0';
  return number;
}

WRAPPER(long, sysconf, int name) {
  if (name != _SC_PHYS_PAGES) return NEXT(sysconf)(name);
  return share_of_jvm(1, __builtin_return_address(0)) / NEXT(sysconf)(_SC_PAGESIZE) ?: NEXT(sysconf)(name);
}

WRAPPER(int, sched_getaffinity, pid_t pid, size_t bytes, unsigned char *set) {
  int result = NEXT(sched_getaffinity)(pid, bytes, set);
  long left = result == 0 ? share_of_jvm(0, __builtin_return_address(0)) : 0;
  for (size_t cpu = 0, end = left ? 8 * bytes : 0; cpu < end; cpu++) {
    if (set[cpu / 8] >> cpu % 8 & 1 && left-- <= 0) set[cpu / 8] &= ~(1 << cpu % 8);
  }
  return result;
}

/* MPICH's mpirun has no setting for a program that starts each rank, so this sends its ranks through native/mpi-rank.c. */
WRAPPER(int, execvp, const char *file, char *const *arguments) {
  if (&program_invocation_short_name && after(program_invocation_short_name, "hydra_pmi_proxy") && file == *arguments) {
    size_t count = 0;
    while (arguments[count++]) continue;
    const char *volatile command[count + 4];
    command[0] = "/.drvs/bin/drvs-job", command[1] = "unset", command[2] = "DRVS_MPI_RANK", command[3] = "exec";
    while (count-- > 0) command[count + 4] = arguments[count];
    KERNEL(execve, (long)command[0], (long)command, (long)environ);
  }
  return NEXT(execvp)(file, arguments);
}
