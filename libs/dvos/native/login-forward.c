/*
 * `ssh -R` and `ssh -A`: listens on a port of the task's localhost, or on a Unix socket, until its input ends. It prints that
 * port, 0 for a socket, and then a line for each connection: the port where the gateway picks the connection up, and the port
 * that it came from.
 */
#include "forward.h"

#include <netinet/in.h>

enum { PICK_UP_WITHIN_MS = 120 * 1000 };

static int listen_on(const char *address, uint16_t *port) {
  int fd = forward_listen(address, port);
  if (fd < 0) fail(EXIT_OWN_FAILURE, "cannot listen on %s, port %u: %m", address, *port);
  return fd;
}

static _Noreturn void hand_over(int client, uint16_t origin) {
  uint16_t port = 0;
  struct pollfd pick_up = {.fd = listen_on("127.0.0.1", &port), .events = POLLIN};
  dprintf(STDOUT_FILENO, "%u %u\n", port, origin);
  for (int fd = 0; fd < STREAMS; fd++) close(fd);
  int gateway = poll(&pick_up, 1, PICK_UP_WITHIN_MS) == 1 ? accept(pick_up.fd, NULL, NULL) : -1;
  if (gateway < 0) _exit(1);
  close(pick_up.fd);
  forward_relay(client, gateway);
}

int login_forward_main(const char *wanted) {
  bool is_path = *wanted == '/';
  uint16_t port = (uint16_t)atoi(wanted);
  struct pollfd watched[] = {{.fd = listen_on(is_path ? wanted : "127.0.0.1", &port), .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
  signal(SIGCHLD, SIG_IGN);
  dprintf(STDOUT_FILENO, "%u\n", port);
  while (poll(watched, 2, -1) < 0 || !watched[1].revents) {
    struct sockaddr_in peer = {0};
    int client = watched[0].revents ? accept(watched[0].fd, (void *)&peer, &(socklen_t){sizeof peer}) : -1;
    if (client >= 0 && fork() == 0) {
      close(watched[0].fd);
      hand_over(client, ntohs(peer.sin_port));
    }
    close_fd(&client);
  }
  if (is_path) unlink(wanted);
  return 0;
}
