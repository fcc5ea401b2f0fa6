/* Preloaded into CRIU, for the repairs of process-tree.ts. These calls are made by the forks of CRIU that become the task's processes. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Set in the forks of CRIU that are inside the task (criu-preload.c). */
extern bool is_acting_as_task;
void take_task_ids(void);
/* criu-terminals.c */
void take_controlling_terminal(pid_t session);

/* The variable holds pids of the task, each between commas. */
static bool is_listed_in(const char *variable) {
  char own[16];
  snprintf(own, sizeof own, ",%d,", (int)syscall(SYS_getpid));
  return is_acting_as_task && strstr(getenv(variable) ?: "", own);
}

/* CRIU sets this flag only after orphans have passed to their new parent. Each process makes one of the two calls below before that. */
static void adopt_orphans(void) {
  if (is_listed_in("DRVS_SUBREAPERS")) prctl(PR_SET_CHILD_SUBREAPER, 1);
}

pid_t setsid(void) {
  adopt_orphans();
  pid_t session = syscall(SYS_setsid);
  if (is_acting_as_task) take_controlling_terminal(session);
  return session;
}

pid_t getsid(pid_t process) {
  adopt_orphans();
  return syscall(SYS_getsid, process);
}

/* CRIU lets a zombie die as root, by one of the two calls below. Its parent could then not signal it or its group. */
static void prepare_zombie(void) {
  if (!is_listed_in("DRVS_ZOMBIES")) return;
  take_task_ids();
  /* A change of ids resets the flag with which CRIU has prevented a core dump. */
  prctl(PR_SET_DUMPABLE, 0);
}

int kill(pid_t process, int signal) {
  if (process == syscall(SYS_getpid)) prepare_zombie();
  return syscall(SYS_kill, process, signal);
}

/* CRIU keeps seven bits of a zombie's exit code. */
void exit(int code) {
  prepare_zombie();
  if (is_listed_in("DRVS_HIGH_EXIT_CODES")) _exit(code | 0x80);
  ((void (*)(int))dlsym(RTLD_NEXT, "exit"))(code);
  __builtin_unreachable();
}
