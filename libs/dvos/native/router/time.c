/* SNTP (RFC 4330) from the node's clock, because a guest without an outbound grant reaches no other time server. */
#include "router.h"
#include <time.h>

enum { CLIENT = 3, SERVER = 4, MODE_BITS = 0x07, VERSION_BITS = 0x38 };
#define SECONDS_1900_TO_1970 2208988800u

struct timestamp {
  uint32_t seconds, fraction;
};

struct packet {
  uint8_t flags, stratum, poll;
  int8_t precision;
  uint32_t delay, dispersion, source;
  struct timestamp reference, origin, received, sent;
};

void serve_time(int fd) {
  struct packet request;
  struct sockaddr_in peer;
  socklen_t size = sizeof peer;
  if (recvfrom(fd, &request, sizeof request, 0, (void *)&peer, &size) != sizeof request) return;
  if ((request.flags & MODE_BITS) != CLIENT) return;
  struct timespec clock;
  clock_gettime(CLOCK_REALTIME, &clock);
  struct timestamp now = {htonl(clock.tv_sec + SECONDS_1900_TO_1970), htonl(((uint64_t)clock.tv_nsec << 32) / 1000000000)};
  /* The high stratum lets any real time server take precedence. */
  struct packet response = {.flags = (request.flags & VERSION_BITS) | SERVER, .stratum = 10, .poll = request.poll,
                            .precision = -10, .reference = now, .origin = request.sent, .received = now, .sent = now};
  sendto(fd, &response, sizeof response, 0, (void *)&peer, size);
}
