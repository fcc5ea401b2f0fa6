/* drvs-router: what the network of a vm slice offers to guests that have no agent. */
#pragma once
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct network {
  /* `source` is this slice's own address, which guests reach from any node. Guest N has the address `guests` + N. */
  struct in_addr router, dns, guests, source;
  uint16_t mtu;
};

/* Each serves one datagram. */
void serve_dhcp(int fd, const struct network *network);
void serve_time(int fd);

/* Serves one connection to its end. */
void relay(int client, const struct network *network);

static inline struct in_addr guest_address(const struct network *network, unsigned number) {
  return (struct in_addr){htonl(ntohl(network->guests.s_addr) + number)};
}
