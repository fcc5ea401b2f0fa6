/* DHCP (RFC 2131) without state: a guest's address follows from its tap, so every slice gives the same response. */
#include "router.h"
#include <net/if.h>
#include <stddef.h>
#include <stdio.h>

enum { DISCOVER = 1, OFFER, REQUEST, ACK = 5, NAK };
enum { PAD, MASK, ROUTER = 3, DNS = 6, MTU = 26, NTP = 42, REQUESTED = 50, LEASE, TYPE = 53, SERVER, END = 255 };
#define COOKIE 0x63825363
#define RESPONSE_BYTES 300

struct message {
  uint8_t op, hardware[3], transaction[4], seconds[2], flags[2];
  struct in_addr client, yours, next_server, relay;
  uint8_t mac[16], names[192];
  uint32_t cookie;
  uint8_t options[1260];
};

/* Leaves `value` unchanged unless the option is present with that size. */
static void read_option(const uint8_t *options, size_t length, uint8_t code, void *value, size_t size) {
  for (size_t at = 0; at + 2 + size <= length && options[at] != END; at += options[at] == PAD ? 1 : 2 + options[at + 1])
    if (options[at] == code && options[at + 1] == size) memcpy(value, options + at + 2, size);
}

static uint8_t *add_option(uint8_t *at, uint8_t code, const void *value, uint8_t size) {
  *at++ = code;
  *at++ = size;
  return mempcpy(at, value, size);
}

/* Turns a request into its response. Returns the response's type, or 0 for none. */
static uint8_t respond(struct message *message, size_t length, struct in_addr address, const struct network *network) {
  uint8_t type = 0;
  struct in_addr requested = message->client;
  read_option(message->options, length, TYPE, &type, 1);
  read_option(message->options, length, REQUESTED, &requested, 4);
  if (message->op != 1 || message->cookie != htonl(COOKIE) || (type != DISCOVER && type != REQUEST)) return 0;
  /* An imported guest first asks for the address of its former network. */
  type = type == DISCOVER ? OFFER : requested.s_addr == address.s_addr ? ACK : NAK;
  message->op = 2;
  memset(message->names, 0, sizeof message->names);
  memset(message->options, 0, sizeof message->options);
  uint8_t *at = add_option(message->options, TYPE, &type, 1);
  at = add_option(at, SERVER, &network->router, 4);
  if (type != NAK) {
    message->yours = address;
    at = add_option(at, LEASE, "\xff\xff\xff\xff", 4);
    at = add_option(at, MASK, "\xff\xff\0\0", 4);
    at = add_option(at, ROUTER, &network->router, 4);
    at = add_option(at, NTP, &network->router, 4);
    at = add_option(at, DNS, &network->dns, 4);
    at = add_option(at, MTU, &(uint16_t){htons(network->mtu)}, 2);
  }
  *at = END;
  return type;
}

void serve_dhcp(int fd, const struct network *network) {
  struct message message;
  struct sockaddr_in peer;
  union {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(struct in_pktinfo))];
  } control;
  struct iovec data = {&message, sizeof message};
  struct msghdr packet = {.msg_name = &peer, .msg_namelen = sizeof peer, .msg_iov = &data, .msg_iovlen = 1,
                          .msg_control = &control, .msg_controllen = sizeof control};
  ssize_t length = recvmsg(fd, &packet, 0) - (ssize_t)offsetof(struct message, options);
  if (length < 0 || !CMSG_FIRSTHDR(&packet)) return;
  struct in_pktinfo *arrival = (void *)CMSG_DATA(&control.header);
  char device[IF_NAMESIZE];
  unsigned number;
  if (!if_indextoname(arrival->ipi_ifindex, device) || sscanf(device, "task%u", &number) != 1) return;
  uint8_t type = respond(&message, length, guest_address(network, number), network);
  if (type == 0) return;
  peer.sin_addr.s_addr = type == ACK && message.client.s_addr ? message.yours.s_addr : INADDR_BROADCAST;
  peer.sin_port = htons(68);
  arrival->ipi_spec_dst = network->router;
  data.iov_len = RESPONSE_BYTES;
  sendmsg(fd, &packet, 0);
}
