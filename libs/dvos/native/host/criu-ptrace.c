/*
 * Preloaded into CRIU. A pre-dump stops the task as a dump does, but calls none of the hooks of criu-plugin.c, so the same work
 * is done around two of CRIU's requests: it sets options once a thread has stopped (compel_wait_task), and detaches at the end.
 *
 * A restored task that is held must die with CRIU, or it would run beside its source.
 */
#include "waits.h"

#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* From sys/ptrace.h, which declares the function with other types. */
enum { DETACH = 17, SET_OPTIONS = 0x4200, GET_SIGNAL = 0x4202, SEIZE = 0x4206, EVENT_STOP = 128, EXIT_KILL = 1 << 20 };

/* CRIU refuses a background job that its terminal has stopped. Only the signal's number tells that from a stop by SIGSTOP. */
static void rename_stop(siginfo_t *stop) {
  if (stop->si_code >> 8 == EVENT_STOP && (stop->si_signo == SIGTTIN || stop->si_signo == SIGTTOU)) stop->si_signo = SIGSTOP;
}

/*
 * CRIU detaches restored threads one by one. One that runs already may kill one that still waits, and CRIU would then kill the
 * whole task. A thread that its sibling's exec has killed is reaped, or EXIT_KILL would reach the new program through it.
 */
static long release_killed(pid_t thread) {
  bool is_leader = syscall(SYS_tgkill, thread, thread, 0) == 0;
  if (!is_leader) waitpid(thread, NULL, __WALL);
  return 0;
}

long ptrace(int request, pid_t thread, void *address, void *data) {
  static long (*real)(int, ...);
  if (!real) real = dlsym(RTLD_NEXT, "ptrace");
  if (request == SET_OPTIONS && getenv("DRVS_PRE_DUMP")) wait_continue(thread, false);
  if (request == DETACH && getenv("DRVS_PRE_DUMP")) wait_admit_signals(thread), wait_finish_transfer(thread);
  bool is_restoring = strcmp(getenv("DRVS_STEP") ?: "", "restore") == 0;
  if ((request == SEIZE || request == SET_OPTIONS) && is_restoring) data = (void *)((long)data | EXIT_KILL);
  long result = real(request, thread, address, data);
  if (request == DETACH && is_restoring && result < 0 && errno == ESRCH) return release_killed(thread);
  if (request == GET_SIGNAL && result == 0) rename_stop(data);
  return result;
}

/* Set by the plugin, for which CRIU has no hook between saving the threads and the action script that hands the checkpoint over. */
bool (*drvs_after_dump)(void);

/* CRIU names each action in this variable before it runs the script, and fails the dump if that is impossible. */
int setenv(const char *name, const char *value, int overwrites) {
  if (drvs_after_dump && strcmp(name, "CRTOOLS_SCRIPT_ACTION") == 0 && strcmp(value, "post-dump") == 0 && !drvs_after_dump()) return -1;
  return ((__typeof__(&setenv))dlsym(RTLD_NEXT, "setenv"))(name, value, overwrites);
}
