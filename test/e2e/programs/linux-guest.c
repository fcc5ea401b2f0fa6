/* A native guest for linux-isolation.test.ts. */
#define _GNU_SOURCE
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define TRY(call, ...) printf(#call " %d\n", syscall(SYS_##call, __VA_ARGS__) < 0 ? errno : 0)

/* The arguments are invalid or harmless, so a kernel without the filter would give other results. */
static void try_calls(void) {
  TRY(clone, CLONE_NEWUSER | CLONE_FS, 0, 0, 0, 0);
  TRY(clone3, 0, 0);
  TRY(mount, 0, 0, 0, 0, 0);
  TRY(bpf, -1, 0, 0);
  TRY(keyctl, -1, 0, 0, 0, 0);
  TRY(perf_event_open, 0, 0, -1, -1, -1);
  TRY(userfaultfd, -1);
  TRY(io_uring_setup, 0, 0);
  TRY(socket, AF_PACKET, SOCK_RAW, 0);
  TRY(unshare, CLONE_NEWUSER);
}

static void say(const char *text) {
  puts(text);
  fflush(stdout);
}

/* `hold MIB` and `bomb` wait for SIGUSR1, so that the test can check their limits first. */
int main(int count, char **arguments) {
  if (strcmp(arguments[1], "calls") == 0) return try_calls(), 0;
  sigset_t signals;
  int signal;
  sigemptyset(&signals);
  sigaddset(&signals, SIGUSR1);
  sigprocmask(SIG_BLOCK, &signals, NULL);
  say("ready");
  sigwait(&signals, &signal);
  if (count == 3) {
    size_t bytes = (size_t)atoi(arguments[2]) << 20;
    memset(malloc(bytes), 1, bytes);
    say("held");
  } else {
    pid_t first = getpid();
    while (fork() >= 0) continue;
    if (getpid() == first) say("refused");
  }
  for (;;) pause();
}
