/*
 * `ssh -R`: listens on a port of the login task's localhost, until its input ends. It prints that port, and then a line for
 * each connection: the port where the gateway picks the connection up, and the port that it came from.
 */
#include "login.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

enum { PICK_UP_WITHIN_MS = 120 * 1000 };

static int listen_on(uint16_t *port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(*port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t length = sizeof address;
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
  if (bind(fd, (void *)&address, length) < 0 || listen(fd, SOMAXCONN) < 0 || getsockname(fd, (void *)&address, &length) < 0) {
    fail(EXIT_OWN_FAILURE, "cannot listen on port %u: %m", *port);
  }
  *port = ntohs(address.sin_port);
  return fd;
}

/* A process for each direction, so that each may block. */
static _Noreturn void copy(int from, int to) {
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
  _exit(0);
}

static _Noreturn void hand_over(int client, uint16_t origin) {
  uint16_t port = 0;
  struct pollfd pick_up = {.fd = listen_on(&port), .events = POLLIN};
  dprintf(STDOUT_FILENO, "%u %u\n", port, origin);
  for (int fd = 0; fd < STREAMS; fd++) close(fd);
  int gateway = poll(&pick_up, 1, PICK_UP_WITHIN_MS) == 1 ? accept(pick_up.fd, NULL, NULL) : -1;
  if (gateway < 0) _exit(1);
  close(pick_up.fd);
  if (fork() == 0) copy(client, gateway);
  copy(gateway, client);
}

int login_forward_main(const char *wanted) {
  uint16_t port = (uint16_t)atoi(wanted);
  struct pollfd watched[] = {{.fd = listen_on(&port), .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
  signal(SIGCHLD, SIG_IGN);
  dprintf(STDOUT_FILENO, "%u\n", port);
  while (poll(watched, 2, -1) < 0 || !watched[1].revents) {
    struct sockaddr_in peer;
    int client = watched[0].revents ? accept(watched[0].fd, (void *)&peer, &(socklen_t){sizeof peer}) : -1;
    if (client >= 0 && fork() == 0) {
      close(watched[0].fd);
      hand_over(client, ntohs(peer.sin_port));
    }
    close_fd(&client);
  }
  return 0;
}
