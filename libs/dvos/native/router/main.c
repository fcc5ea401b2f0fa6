/* Usage: drvs-router FOLDER UID ROUTER DNS GUESTS SOURCE MTU. It gives up root before it reads anything. */
#include "router.h"
#include <err.h>
#include <grp.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/un.h>

static int listen_udp(uint16_t port) {
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0), on = 1;
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
  if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on) ||
      setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof on) || bind(fd, (void *)&address, sizeof address))
    err(1, "UDP port %d", port);
  return fd;
}

static int listen_unix(void) {
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
  struct sockaddr_un address = {AF_UNIX, "/router"};
  unlink(address.sun_path);
  if (fd < 0 || bind(fd, (void *)&address, sizeof address) || listen(fd, 512)) err(1, "%s", address.sun_path);
  return fd;
}

int main(int count, char **words) {
  if (count != 8) errx(2, "expected FOLDER UID ROUTER DNS GUESTS SOURCE MTU");
  uid_t uid = strtoul(words[2], NULL, 10);
  struct network network = {
      {inet_addr(words[3])}, {inet_addr(words[4])}, {inet_addr(words[5])}, {inet_addr(words[6])}, atoi(words[7])};
  int dhcp = listen_udp(67), ntp = listen_udp(123);
  if (chroot(words[1]) || chdir("/") || setgroups(0, NULL) || setgid(uid) || setuid(uid)) err(1, "dropping privileges");
  signal(SIGCHLD, SIG_IGN);
  signal(SIGPIPE, SIG_IGN);
  struct pollfd fds[] = {{dhcp, POLLIN, 0}, {ntp, POLLIN, 0}, {listen_unix(), POLLIN, 0}};
  for (;;) {
    if (poll(fds, 3, -1) < 0) continue;
    if (fds[0].revents) serve_dhcp(dhcp, &network);
    if (fds[1].revents) serve_time(ntp);
    int client = fds[2].revents ? accept(fds[2].fd, NULL, NULL) : -1;
    if (client < 0) continue;
    if (fork() == 0) {
      for (int nth = 0; nth < 3; nth++) close(fds[nth].fd);
      relay(client, &network);
      _exit(0);
    }
    close(client);
  }
}
