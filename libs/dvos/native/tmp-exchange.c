/*
 * A container is a task with its own /tmp, since the two move one after the other. So it gets a copy of the parts of its
 * caller's /tmp that its command names, and its changes to those are applied there before `apptainer` returns.
 *
 *     the container's first process  ── token ──▶  a child of `apptainer`
 *                                    ◀── files ──
 *     (the command runs)             ── changes ─▶
 *                                    ◀── 'y' ────  all were applied
 */
#include "job.h"
#include "tmp-tree.h"

#include <arpa/inet.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>

#define SOURCE_VARIABLE "DRVS_TMP_SOURCE"
#define ROUTER_ADDRESS "198.18.0.1"
enum { FATAL = 255, GREETING_SECONDS = 30 };

/* Those that reach a whole process group. The command handles them, and its files must still return. */
static const int GROUP_SIGNALS[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGPIPE, 0};

static void block_group_signals(sigset_t *former) {
  sigset_t set;
  sigemptyset(&set);
  for (const int *number = GROUP_SIGNALS; *number; number++) sigaddset(&set, *number);
  sigprocmask(SIG_BLOCK, &set, former);
}

static void set_receive_timeout(int fd, int seconds) {
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){seconds, 0}, sizeof(struct timeval));
}

static int accept_container(int listener, const char *token) {
  for (;;) {
    char greeting[TOKEN_BYTES] = {0}, difference = 0;
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0 && errno != EINTR && errno != ECONNABORTED) fail(FATAL, "cannot accept the container: %m");
    set_receive_timeout(fd, GREETING_SECONDS);
    while (recv(fd, greeting, TOKEN_BYTES, MSG_WAITALL) < 0 && errno == EINTR) continue;
    set_receive_timeout(fd, 0);
    for (int index = 0; index < TOKEN_BYTES; index++) difference |= greeting[index] ^ token[index];
    if (difference == 0) return fd;
    close_fd(&fd);
  }
}

void tmp_lend(char **paths, size_t count) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = 1, .sin_addr.s_addr = inet_addr(ROUTER_ADDRESS)};
  socklen_t size = sizeof address;
  uint64_t random[TOKEN_BYTES / 16];
  /* Connecting a datagram socket sends nothing, and tells the task's own address. */
  int probe = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  bool has_address = connect(probe, (void *)&address, size) == 0 && getsockname(probe, (void *)&address, &size) == 0;
  address.sin_port = 0;
  if (!has_address || bind(listener, (void *)&address, size) < 0 || listen(listener, 8) < 0 ||
      getsockname(listener, (void *)&address, &size) < 0 || getrandom(random, sizeof random, 0) != sizeof random) {
    fail(FATAL, "cannot listen for the container: %m");
  }
  close_fd(&probe);
  char token[TOKEN_BYTES + 1], source[TOKEN_BYTES + 32];
  for (size_t index = 0; index < TOKEN_BYTES / 16; index++) sprintf(token + 16 * index, "%016llx", (unsigned long long)random[index]);
  snprintf(source, sizeof source, "%s %u %u", token, address.sin_addr.s_addr, address.sin_port);
  setenv(SOURCE_VARIABLE, source, 1);
  pid_t parent = getpid(), child = fork();
  if (child < 0) fail(FATAL, "cannot fork: %m");
  if (child > 0) return close_fd(&listener);

  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != parent) _exit(0);
  block_group_signals(NULL);
  close(STDIN);
  close(STDOUT);
  int fd = accept_container(listener, token);
  close_fd(&listener);
  bool is_applied = tree_send(fdopen(fd, "w"), paths, count) && tree_receive(fdopen(fd, "r"));
  _exit(write(fd, is_applied ? "y" : "n", 1) != 1);
}

void tmp_borrow(char **paths, size_t count) {
  char token[TOKEN_BYTES + 1];
  struct sockaddr_in address = {.sin_family = AF_INET};
  const char *source = getenv(SOURCE_VARIABLE) ?: "";
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), status;
  if (strlen(source) <= TOKEN_BYTES || sscanf(source + TOKEN_BYTES, "%u %hu", &address.sin_addr.s_addr, &address.sin_port) != 2 ||
      connect(fd, (void *)&address, sizeof address) < 0 || write(fd, memcpy(token, source, TOKEN_BYTES), TOKEN_BYTES) != TOKEN_BYTES) {
    fail(FATAL, "error: cannot reach the caller's /tmp: %m");
  }
  unsetenv(SOURCE_VARIABLE);
  FILE *input = fdopen(fd, "r");
  if (!tree_receive(input)) fail(FATAL, "error: the container did not get the files of /tmp; ask for more --mem or --tmp");
  sigset_t former;
  block_group_signals(&former);
  pid_t child = fork();
  if (child < 0) fail(FATAL, "cannot fork: %m");
  if (child == 0) return (void)sigprocmask(SIG_SETMASK, &former, NULL);

  while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  if (!tree_send_changes(fdopen(fd, "w"), paths, count) || fgetc(input) != 'y') fail(FATAL, "error: not all of the container's files in /tmp have reached its caller");
  if (WIFSIGNALED(status)) die_of(WTERMSIG(status));
  _exit(WEXITSTATUS(status));
}
