#include "base.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/signalfd.h>

void fail(int status, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  dprintf(STDERR, "%s: ", program_invocation_short_name);
  vdprintf(STDERR, format, arguments);
  dprintf(STDERR, "\n");
  _exit(status);
}

/* Whether a read or write that returned `result` should be tried again later. */
bool is_transient(ssize_t result) { return result < 0 && (errno == EAGAIN || errno == EINTR); }

void close_fd(int *fd) {
  if (*fd >= 0) close(*fd);
  *fd = -1;
}

/* Blocks the signals, a list that ends with 0, and returns a descriptor that reports them. */
int open_signal_fd(const int *signals) {
  sigset_t set;
  sigemptyset(&set);
  for (; *signals; signals++) sigaddset(&set, *signals);
  sigprocmask(SIG_BLOCK, &set, NULL);
  int fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
  if (fd < 0) fail(EXIT_OWN_FAILURE, "signalfd: %m");
  return fd;
}

/* The supervisor's socket. The variable lets init run outside a container. */
const char *link_path(void) {
  const char *path = getenv("DRVS_LINK");
  return path ? path : "/.drvs/link/init.sock";
}

/* Where init listens for guest commands: an abstract name, so it belongs to the task's network namespace. */
socklen_t request_address(struct sockaddr_un *address) {
  *address = (struct sockaddr_un){.sun_family = AF_UNIX};
  strncpy(address->sun_path + 1, link_path(), sizeof address->sun_path - 2);
  return offsetof(struct sockaddr_un, sun_path) + 1 + strlen(address->sun_path + 1);
}

/* Starts to connect, or returns -1. Once the socket is writable, socket_error has the result. */
int tcp_connect(const char *address, uint16_t port) {
  struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
  struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
  bool is_v4 = inet_pton(AF_INET, address, &v4.sin_addr) == 1;
  if (!is_v4 && inet_pton(AF_INET6, address, &v6.sin6_addr) != 1) return -1;
  int fd = socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  int result = is_v4 ? connect(fd, (void *)&v4, sizeof v4) : connect(fd, (void *)&v6, sizeof v6);
  if (result < 0 && errno != EINPROGRESS) close_fd(&fd);
  return fd;
}

int socket_error(int fd) {
  int error = 0;
  return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) < 0 ? errno : error;
}

/* Notices a peer that closed while its last packet was lost, and waits 20 minutes for one that is being moved. */
void tcp_keep_alive(int fd) {
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){10}, sizeof(int));
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){10}, sizeof(int));
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){120}, sizeof(int));
}

const char *read_proc(pid_t pid, const char *file) {
  static char text[4096];
  snprintf(text, sizeof text, "/proc/%d/%s", pid, file);
  int fd = open(text, O_RDONLY | O_CLOEXEC);
  ssize_t length = read(fd, text, sizeof text - 1);
  close_fd(&fd);
  text[length > 0 ? length : 0] = 0;
  return text;
}

const char *stat_fields(pid_t pid) {
  const char *name_end = strrchr(read_proc(pid, "stat"), ')');
  return name_end ? name_end + 1 : "";
}

pid_t parent_of(pid_t pid) {
  pid_t parent = 0;
  sscanf(stat_fields(pid), " %*c %d", &parent);
  return parent;
}
