/*
 * Preloaded into CRIU. A pre-dump stops the task as a dump does, but calls none of the hooks of criu-plugin.c, so the same work
 * is done around two of CRIU's requests: it sets options once a thread has stopped (compel_wait_task), and detaches at the end.
 */
#include "waits.h"

#include <dlfcn.h>
#include <stdlib.h>

/* From sys/ptrace.h, which declares the function with other types. */
enum { DETACH = 17, SET_OPTIONS = 0x4200 };

long ptrace(int request, pid_t thread, void *address, void *data) {
  static long (*real)(int, ...);
  if (!real) real = dlsym(RTLD_NEXT, "ptrace");
  if (request == SET_OPTIONS && getenv("DRVS_PRE_DUMP")) wait_continue(thread, false);
  if (request == DETACH && getenv("DRVS_PRE_DUMP")) wait_admit_signals(thread);
  return real(request, thread, address, data);
}
