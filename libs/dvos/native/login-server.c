/* The command of a login task. It ends when the task has had no other process for a while. */
#include "login.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

enum { LINGER_MS = 5 * 60 * 1000 };

static bool reap_all(int signal_fd) {
  struct signalfd_siginfo signal;
  while (read(signal_fd, &signal, sizeof signal) > 0) continue;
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
  int signal_fd = open_signal_fd((int[]){SIGCHLD, 0});
  struct pollfd watched[] = {{.fd = listener, .events = POLLIN}, {.fd = signal_fd, .events = POLLIN}};
  /* In a guest, it also carries the connections to the system's services. */
  int linger_ms = getenv("DRVS_GUEST") ? -1 : LINGER_MS;
  while (poll(watched, 2, reap_all(signal_fd) ? linger_ms : -1) != 0) {
    int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0 && fork() == 0) {
      close(listener);
      close(signal_fd);
      login_session(fd, key);
    }
    close_fd(&fd);
  }
  return 0;
}
