#include "forward.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>

/* `use` is bind or connect. */
static int unix_socket(const char *path, typeof(bind) use) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path, path, sizeof address.sun_path - 1);
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  mode_t mask = umask(0177);
  if (use(fd, (struct sockaddr *)&address, sizeof address) < 0) close_fd(&fd);
  umask(mask);
  return fd;
}

static int tcp_socket(const char *host, uint16_t *port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(*port), .sin_addr = {inet_addr(host)}};
  socklen_t length = sizeof address;
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
  if (bind(fd, (void *)&address, length) < 0 || getsockname(fd, (void *)&address, &length) < 0) close_fd(&fd);
  *port = ntohs(address.sin_port);
  return fd;
}

int forward_listen(const char *address, uint16_t *port) {
  int fd = *address == '/' ? unix_socket(address, bind) : tcp_socket(address, port);
  if (fd >= 0 && listen(fd, SOMAXCONN) < 0) close_fd(&fd);
  return fd;
}

int forward_connect(const char *address, uint16_t port) {
  if (*address == '/') return unix_socket(address, connect);
  if (strcmp(address, "localhost") == 0) {
    int fd = forward_connect("127.0.0.1", port);
    return fd >= 0 ? fd : forward_connect("::1", port);
  }
  int fd = tcp_connect(address, port);
  if (fd < 0) return -1;
  while (is_transient(poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1))) continue;
  int error = socket_error(fd);
  if (error != 0) close_fd(&fd);
  else fcntl(fd, F_SETFL, 0);
  errno = error;
  return fd;
}

static void copy(int from, int to) {
  static char bytes[64 * 1024];
  ssize_t count;
  while ((count = read(from, bytes, sizeof bytes)) != 0) {
    if (count < 0 && errno == EINTR) continue;
    for (ssize_t done = 0, sent; count > 0 && done < count; done += sent > 0 ? sent : 0) {
      sent = send(to, bytes + done, count - done, MSG_NOSIGNAL);
      if (sent < 0 && errno != EINTR) count = -1;
    }
    if (count < 0) break;
  }
  shutdown(to, count < 0 ? SHUT_RDWR : SHUT_WR);
}

/* A process for each direction, so that each may block. */
void forward_relay(int one, int other) {
  pid_t child = fork();
  if (child == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0) copy(one, other);
  if (child > 0) copy(other, one);
  while (child > 0 && is_transient(waitpid(child, NULL, 0))) continue;
  _exit(child < 0);
}
