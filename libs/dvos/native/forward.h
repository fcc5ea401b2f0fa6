/* What the forwarders of `ssh` share: login-forward.c for the gateway, and tunnel.c between two tasks. */
#pragma once
#include "base.h"

/* An address that begins with a slash is the path of a Unix socket, and its port is unused. These return -1 if they fail. */

/* A port of 0 is replaced by the one that the kernel chose. */
int forward_listen(const char *address, uint16_t *port);
/* Blocks until it is connected. The address may also be `localhost`. */
int forward_connect(const char *address, uint16_t port);

/* Copies both ways, and exits when both have ended. */
_Noreturn void forward_relay(int one, int other);
