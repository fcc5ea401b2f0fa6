/* The command of a login task. It ends when the task has had no other process for a while, and holds no files. */
#include "login.h"

#include <ftw.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

/* Tests build it with a shorter time. */
#ifndef LINGER_MS
#define LINGER_MS (5 * 60 * 1000)
#endif

enum { MAX_OPEN_FOLDERS = 16 };

/* Sockets, FIFOs, links and empty folders hold no data. What cannot be examined may. */
static int may_hold_data(const char *path, const struct stat *file, int kind, struct FTW *place) {
  (void)path, (void)place;
  return kind == FTW_DNR || kind == FTW_NS || S_ISREG(file->st_mode);
}

/* These folders end with the task. */
static bool has_files(void) {
  return nftw("/tmp", may_hold_data, MAX_OPEN_FOLDERS, FTW_PHYS) != 0 || nftw("/dev/shm", may_hold_data, MAX_OPEN_FOLDERS, FTW_PHYS) != 0;
}

/* The primary sends SIGURG when the task cannot move, and so holds up a drain or a suspension. */
static bool is_asked_to_leave(int signal_fd) {
  struct signalfd_siginfo signal;
  bool is_asked = false;
  while (read(signal_fd, &signal, sizeof signal) > 0) is_asked |= signal.ssi_signo == SIGURG;
  return is_asked;
}

static bool save_files(void) {
  return system("saved=$(mktemp -d \"$HOME/login-files-XXXXXX\") || exit; cp -a /tmp /dev/shm \"$saved\" || { rm -rf \"$saved\"; exit 1; }") == 0;
}

static bool reap_all(void) {
  pid_t child;
  while ((child = waitpid(-1, NULL, WNOHANG | __WALL)) > 0) continue;
  return child < 0;
}

int login_server_main(void) {
  const char *key = getenv("DRVS_LOGIN_KEY");
  if (!key) fail(EXIT_OWN_FAILURE, "only DRVS starts a login task");
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(LOGIN_PORT)};
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
  if (bind(listener, (void *)&address, sizeof address) < 0 || listen(listener, SOMAXCONN) < 0) {
    fail(EXIT_OWN_FAILURE, "cannot listen for sessions: %m");
  }
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  signal(SIGPIPE, SIG_IGN);
  int signal_fd = open_signal_fd((int[]){SIGCHLD, SIGURG, 0});
  struct pollfd watched[] = {{.fd = listener, .events = POLLIN}, {.fd = signal_fd, .events = POLLIN}};
  /* In a guest, it also carries the connections to the system's services. */
  int linger_ms = getenv("DRVS_GUEST") ? -1 : LINGER_MS;
  while (poll(watched, 2, reap_all() ? linger_ms : -1) != 0 || has_files()) {
    bool is_leaving = is_asked_to_leave(signal_fd) && reap_all() && (!has_files() || save_files());
    int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0 && is_leaving) break;
    if (fd >= 0 && fork() == 0) {
      close(listener);
      close(signal_fd);
      login_session(fd, key);
    }
    close_fd(&fd);
  }
  return 0;
}
