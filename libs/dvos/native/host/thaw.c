/*
 * drvs-thaw THREADS FILE VALUE: thaws a control group by writing VALUE to its FILE, and continues the waits that the freezer has
 * interrupted. THREADS is the group's list of threads.
 */
#include "waits.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

/* A thread that has not stopped by then is in no interruptible wait. Our exit releases it. */
enum { PATIENCE_SECONDS = 5 };

static void give_up(int signal) {
  (void)signal;
  _exit(0);
}

/* It may make the thread call the kernel, which neither our exit nor a seccomp filter of the program's own must cut short. */
static void finish_transfer(pid_t thread) {
  unsigned left = alarm(0);
  ptrace(PTRACE_SETOPTIONS, thread, 0, PTRACE_O_SUSPEND_SECCOMP);
  wait_finish_transfer(thread);
  alarm(left ?: 1);
}

int main(int count, char **arguments) {
  if (count != 4) return 2;
  FILE *threads = fopen(arguments[1], "re");
  /* It fails for a thread that a debugger traces. */
  for (pid_t thread; threads && fscanf(threads, "%d", &thread) == 1;) {
    if (ptrace(PTRACE_SEIZE, thread, 0, 0) == 0) ptrace(PTRACE_INTERRUPT, thread, 0, 0);
  }
  if (write(open(arguments[2], O_WRONLY), arguments[3], strlen(arguments[3])) < 0) return perror(arguments[2]), 1;
  signal(SIGALRM, give_up);
  alarm(PATIENCE_SECONDS);
  int status;
  for (pid_t thread; (thread = waitpid(-1, &status, __WALL)) > 0;) {
    if (!WIFSTOPPED(status)) continue;
    wait_continue(thread, true);
    bool is_signal = status >> 16 == 0;
    if (!is_signal) finish_transfer(thread);
    ptrace(PTRACE_DETACH, thread, 0, (long)(is_signal ? WSTOPSIG(status) : 0));
  }
  return 0;
}
