/*
 * Lets `apptainer` (../container.c) enter a container. Its seccomp filter denies `setns`, and entering a user namespace gives it all
 * capabilities there. So this program traces it, suspends the filter, and checks each call until the capabilities are gone.
 * The process dies if it makes another call, or if this program ends before that.
 */
#define _GNU_SOURCE
#include "container-entry.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/capability.h>
#include <sched.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MAX_NAMESPACES = 3, SYSCALL_STOP = SIGTRAP | 0x80 };

int open_of(int process, const char *name, int flags) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/%s", process, name);
  return open(path, flags | O_CLOEXEC);
}

static ino_t pid_namespace_of(pid_t process) {
  struct stat namespace;
  must(fstat(open_of(process, "ns/pid", O_RDONLY), &namespace), "find the command");
  return namespace.st_ino;
}

static bool has_capabilities(pid_t process) {
  struct __user_cap_data_struct sets[2];
  must(syscall(SYS_capget, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3, process}, sets), "read the command's capabilities");
  return sets[0].permitted | sets[1].permitted | sets[0].inheritable | sets[1].inheritable;
}

static void send_descriptors(int connection, const int *fds, int count) {
  struct {
    struct cmsghdr head;
    int fds[MAX_NAMESPACES];
  } control = {.head = {.cmsg_len = CMSG_LEN(count * sizeof *fds), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
  memcpy(control.fds, fds, count * sizeof *fds);
  struct msghdr message = {.msg_iov = &(struct iovec){"", 1}, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = control.head.cmsg_len};
  must(sendmsg(connection, &message, MSG_NOSIGNAL), "pass the namespaces");
}

/* A process that a signal has stopped runs meanwhile too, and stops again when its tracer leaves. */
static struct __ptrace_syscall_info run_to_next_call(pid_t process) {
  for (int signal = 0, status;; signal = status >> 16 ? 0 : WSTOPSIG(status)) {
    must(ptrace(PTRACE_SYSCALL, process, 0, signal) ?: waitpid(process, &status, __WALL), "trace the command");
    if (!WIFSTOPPED(status)) errx(1, "the command has ended");
    if (WSTOPSIG(status) != SYSCALL_STOP) continue;
    struct __ptrace_syscall_info call;
    must(ptrace(PTRACE_GET_SYSCALL_INFO, process, sizeof call, &call), "trace the command");
    return call;
  }
}

static bool begins(struct __ptrace_syscall_info call, unsigned number) {
  return call.op == PTRACE_SYSCALL_INFO_ENTRY && call.arch & __AUDIT_ARCH_64BIT && call.entry.nr == number;
}

static bool is_allowed(struct __ptrace_syscall_info call) {
  return begins(call, SYS_setns) || begins(call, SYS_close) || begins(call, SYS_capset) || (begins(call, SYS_prctl) && call.entry.args[0] == PR_CAPBSET_DROP);
}

static void supervise(pid_t process) {
  while (!begins(run_to_next_call(process), SYS_setns)) continue;
  must(ptrace(PTRACE_SETOPTIONS, process, 0, PTRACE_O_TRACESYSGOOD | PTRACE_O_SUSPEND_SECCOMP | PTRACE_O_EXITKILL), "suspend the seccomp filter");
  long error = -run_to_next_call(process).exit.rval;
  while (has_capabilities(process)) {
    if (!is_allowed(run_to_next_call(process))) errx(1, "the command has made a call that is not allowed");
    run_to_next_call(process);
  }
  must(ptrace(PTRACE_DETACH, process, 0, 0), "release the command");
  if (error) errx(1, "the command cannot enter its namespaces: %s", strerror(error));
}

void pass_namespaces(int init, const char *name, const int *namespaces, int count) {
  must(setns(open_of(init, "ns/net", O_RDONLY), CLONE_NEWNET), "join the task's network");
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path + 1, name, sizeof address.sun_path - 2);
  int connection = must(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0), "create a socket"), status;
  int connected = connect(connection, (void *)&address, offsetof(struct sockaddr_un, sun_path) + 1 + strlen(address.sun_path + 1));
  /* The request is a repeated one, or the command has ended. */
  if (connected < 0 && errno == ECONNREFUSED) return;
  struct ucred peer;
  must(connected ?: getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}), "reach the command");
  int seized = ptrace(PTRACE_SEIZE, peer.pid, 0, PTRACE_O_TRACESYSGOOD);
  if (seized < 0 && errno == EPERM) errx(1, "a debugger or strace is attached to apptainer; run that inside the container instead");
  /* The listener's pid may belong to another process by now. That of a traced one is not reused. */
  if (must(seized, "trace the command") == 0 && pid_namespace_of(peer.pid) != pid_namespace_of(init)) errx(1, "the command has ended");
  must(ptrace(PTRACE_INTERRUPT, peer.pid, 0, 0), "stop the command");
  while (must(waitpid(peer.pid, &status, __WALL), "stop the command") && WIFSTOPPED(status) && status >> 16 == 0) ptrace(PTRACE_CONT, peer.pid, 0, WSTOPSIG(status));
  send_descriptors(connection, namespaces, count);
  supervise(peer.pid);
}
