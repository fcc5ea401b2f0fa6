/*
 * The guest's part of `apptainer`. While its request is open, the agent passes it the namespaces of a container (host/container-entry.c).
 * It enters them, and executes the command when the response arrives.
 */
#include "job.h"

#include <linux/capability.h>
#include <sched.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

enum { FATAL = 255, MAX_NAMESPACES = 3 };
/* Begins the names of variables whose values are the caller's variables. The image's scripts must not see those, and dash drops some names. */
#define HIDDEN "DRVS_HIDDEN_"

static int listener = -1;
static bool has_entered;
static sighandler_t caller_sigpipe;

void container_listen(const char *token) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  int length = snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "drvs-container-%s", token);
  listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (bind(listener, (void *)&address, offsetof(struct sockaddr_un, sun_path) + 1 + length) < 0 || listen(listener, 1) < 0) fail(FATAL, "error: cannot listen: %m");
  caller_sigpipe = signal(SIGPIPE, SIG_IGN);
}

/* The first `setns` gives this process capabilities. The agent kills it for any other kind of call than these until it has dropped them. */
static void enter(void *unused) {
  (void)unused;
  struct {
    struct cmsghdr head;
    int fds[MAX_NAMESPACES];
  } control;
  struct msghdr message = {.msg_iov = &(struct iovec){&(char){0}, 1}, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
  int agent = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
  bool is_received = recvmsg(agent, &message, MSG_CMSG_CLOEXEC) == 1 && message.msg_controllen > 0;
  close_fd(&agent);
  int count = is_received ? (control.head.cmsg_len - CMSG_LEN(0)) / sizeof(int) : 0, entered = 0;
  while (entered < count && setns(control.fds[entered], 0) == 0) entered++;
  int error = errno;
  for (int at = 0; at < count; at++) close(control.fds[at]);
  if (entered == 0) return;
  close_fd(&listener);
  for (int capability = 0; prctl(PR_CAPBSET_DROP, capability) == 0;) capability++;
  syscall(SYS_capset, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3, 0}, (struct __user_cap_data_struct[2]){0});
  if (entered < count) fail(FATAL, "error: cannot enter the container: %s", strerror(error));
  has_entered = true;
}

void container_watch(void) { loop_watch(listener, POLLIN, enter, NULL); }

static void kill_descendants(void) {
  char file[32];
  snprintf(file, sizeof file, "task/%d/children", getpid());
  do {
    char *next = (char *)read_proc(getpid(), file);
    /* Each pid ends with a space, unless the end of the buffer has cut it. */
    for (pid_t pid; (pid = strtol(next, &next, 10)) > 0 && *next == ' ';) kill(pid, SIGKILL);
  } while (wait(NULL) > 0);
}

/* For `--pid`: all processes of the container end with the command, as in a pid namespace, which CRIU could not save. Only the child returns. */
void container_supervise(void) {
  sigset_t awaited, before;
  sigfillset(&awaited);
  for (int *number = (int[]){SIGTSTP, SIGTTIN, SIGTTOU, 0}; *number; number++) sigdelset(&awaited, *number);
  sigprocmask(SIG_BLOCK, &awaited, &before);
  signal(SIGCHLD, SIG_DFL);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  pid_t command = fork();
  if (command < 0) fail(FATAL, "error: cannot start the command: %m");
  if (command == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return;
  }
  for (siginfo_t caught;;) {
    int number = sigwaitinfo(&awaited, &caught), status;
    /* The terminal signals the command itself. */
    if (number > 0 && number != SIGCHLD && caught.si_code != SI_KERNEL) kill(command, number);
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
      if (ended != command) continue;
      kill_descendants();
      if (WIFSIGNALED(status)) die_of(WTERMSIG(status));
      _exit(WEXITSTATUS(status));
    }
  }
}

/* The command line `own` ends with `count` words of the command. The primary has only counted those, since they need not be UTF-8. */
void container_execute(char **shell, char **own, int count) {
  if (!has_entered) fail(FATAL, "error: the node's agent has not started the container");
  Buffer words = {0}, variables = {0};
  buffer_append(&words, shell, count_of(shell) * sizeof *shell);
  buffer_append(&words, own + count_of(own) - count, (count + 1) * sizeof *own);
  for (char **next = environ, *hidden; *next; next++) {
    if (asprintf(&hidden, HIDDEN "%td=%s", next - environ, *next) < 0) fail(FATAL, "error: out of memory");
    buffer_append(&variables, &hidden, sizeof hidden);
  }
  buffer_append(&variables, &(char *){NULL}, sizeof(char *));
  signal(SIGPIPE, caller_sigpipe);
  execve(*shell, (char **)buffer_data(&words), (char **)buffer_data(&variables));
  fail(FATAL, "error: the image's /bin/sh cannot be run: %m");
}

/* The shell that has read the image's scripts executes this. Its variables outrank the caller's, except those about itself. */
int container_command_main(char **words) {
  unsetenv("SHLVL");
  unsetenv("OLDPWD");
  char **all = environ;
  environ = NULL;
  for (char **next = all; *next; next++) {
    if (strstr(*next, HIDDEN) == *next) putenv(strchr(*next, '=') + 1);
  }
  for (char **next = all; *next; next++) {
    if (strstr(*next, HIDDEN) != *next) putenv(*next);
  }
  execvp(*words, words);
  program_invocation_short_name = "apptainer";
  fail(FATAL, "error: %s cannot be run: %m", *words);
}
