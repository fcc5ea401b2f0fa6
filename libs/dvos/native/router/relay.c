/*
 * Connects the supervisor, which is outside the network, to a guest's TCP port. The client sends the guest's number and
 * the port, in two bytes each. It gets one byte once the guest has accepted. Data from the guest then comes in pieces
 * after their lengths (2 bytes), and an empty piece marks an orderly end, which a Unix socket cannot tell from a reset.
 */
#include "router.h"
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>

#define CONNECT_SECONDS 20
#define LENGTH_BYTES 2

struct direction {
  size_t start, end;
  int has_ended;
  uint8_t bytes[16384];
};

static int connect_guest(const uint16_t request[2], const struct network *network) {
  struct sockaddr_in source = {.sin_family = AF_INET, .sin_addr = network->source};
  struct sockaddr_in target = {
      .sin_family = AF_INET, .sin_port = request[1], .sin_addr = guest_address(network, ntohs(request[0]) & 255)};
  struct timeval limit = {.tv_sec = CONNECT_SECONDS};
  int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return bind(fd, (void *)&source, sizeof source) || connect(fd, (void *)&target, sizeof target) ? -1 : fd;
}

/* Reads or writes once. Returns 0 when the connection has broken. */
static int advance(struct direction *flow, int from, int to, int is_framed) {
  if (flow->start < flow->end) {
    ssize_t sent = send(to, flow->bytes + flow->start, flow->end - flow->start, MSG_DONTWAIT);
    if (sent > 0) flow->start += sent;
    return sent >= 0 || errno == EAGAIN;
  }
  ssize_t length = recv(from, flow->bytes + LENGTH_BYTES, sizeof flow->bytes - LENGTH_BYTES, MSG_DONTWAIT);
  if (length < 0) return errno == EAGAIN;
  memcpy(flow->bytes, &(uint16_t){htons(length)}, LENGTH_BYTES);
  flow->start = is_framed ? 0 : LENGTH_BYTES;
  flow->end = LENGTH_BYTES + length;
  flow->has_ended = length == 0;
  if (flow->has_ended && !is_framed) shutdown(to, SHUT_WR);
  return 1;
}

static struct pollfd awaited(const struct direction *flow, int from, int to) {
  if (flow->start < flow->end) return (struct pollfd){to, POLLOUT, 0};
  return (struct pollfd){flow->has_ended ? -1 : from, POLLIN, 0};
}

void relay(int client, const struct network *network) {
  static struct direction up, down;
  uint16_t request[2];
  if (recv(client, request, sizeof request, MSG_WAITALL) != sizeof request) return;
  int guest = connect_guest(request, network);
  if (guest < 0 || write(client, "", 1) != 1) return;
  for (;;) {
    /* The last entry reports a client that has gone while the guest may still send. */
    struct pollfd fds[] = {awaited(&up, client, guest), awaited(&down, guest, client), {down.has_ended ? -1 : client, 0, 0}};
    if (fds[0].fd < 0 && fds[1].fd < 0) return;
    if (poll(fds, 3, -1) < 0) continue;
    if (fds[2].revents || (fds[0].revents && !advance(&up, client, guest, 0)) ||
        (fds[1].revents && !advance(&down, guest, client, 1)))
      break;
  }
  /* The guest gets a reset, so that a broken upload does not pass for a complete one. */
  setsockopt(guest, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
}
