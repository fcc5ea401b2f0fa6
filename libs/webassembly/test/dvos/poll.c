/*
 * Waits for a pipe, a datagram socket, a listener and a connection at once, and with an argument for its terminal, too.
 * At each SIGUSR1 its child, on node2, stirs these four in turn. Prints what it has heard.
 */
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../../sdk/dvos.h"
#include "check.h"

enum { PIPE, DATAGRAM, LISTENER, CONNECTION, TERMINAL, LOOPBACK = 0x7f000001, USR1 = 10 };

static void note(int signal) { (void)signal; }

static int dial(int port) {
  int fd = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_connect(fd, LOOPBACK, port) == 0);
  return fd;
}

static void stir(int pipe, int port) {
  int connection = dial(port), datagrams = dvos_socket(DVOS_SOCK_DGRAM, 0);
  for (int first = 0;; first++) {
    dvos_pause();
    for (int i = 0; i < TERMINAL; i++) {
      char byte;
      int kind = (first + i) % TERMINAL;
      if (kind == DATAGRAM) CHECK(dvos_sendto(datagrams, "x", 1, LOOPBACK, port) == 1);
      else if (kind == LISTENER) close(dial(port));
      else CHECK(write(kind == PIPE ? pipe : connection, "x", 1) == 1);
      CHECK(read(connection, &byte, 1) == 1);
    }
  }
}

int main(int count, char **words) {
  (void)words;
  int32_t ends[2];
  int port = 7000 + dvos_getpid() % 1000;
  int datagrams = dvos_socket(DVOS_SOCK_DGRAM, 0), listener = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_pipe(ends, 0) == 0 && dvos_bind(datagrams, 0, port) == 0);
  CHECK(dvos_bind(listener, 0, port) == 0 && dvos_listen(listener, 4) == 0);
  dvos_catch(USR1, note);
  if (dvos_fork_on(1) == 0) stir(ends[1], port);
  struct sockaddr_storage from;
  socklen_t length = sizeof from;
  int connection = accept(listener, (struct sockaddr *)&from, &length);

  /* A connection that the kernel has yet to learn of, asked about twice, says nothing of the descriptor behind it. */
  struct pollfd both[] = {{dvos_dup(connection, 0), POLLIN | POLLOUT}, {ends[0], POLLIN}};
  CHECK(poll(both, 2, -1) == 1 && both[0].revents == POLLOUT);

  struct pollfd set[] = {{ends[0], POLLIN}, {datagrams, POLLIN}, {listener, POLLIN}, {connection, POLLIN}, {0, POLLIN}};
  int size = TERMINAL + (count > 1);
  CHECK(poll(set, size, 30) == 0);
  for (char heard = '>', line[16];;) {
    CHECK(write(1, &heard, 1) == 1);
    int ready = poll(set, size, -1), kind = 0;
    heard = '!';
    if (ready < 0 && errno == EINTR) continue;
    CHECK(ready == 1);
    while (set[kind].revents == 0) kind++;
    heard = "pdlct"[kind];
    if (kind == LISTENER) CHECK(close(accept(listener, (struct sockaddr *)&from, &length)) == 0);
    else CHECK(read(set[kind].fd, line, sizeof line) > 0);
    if (kind != TERMINAL) CHECK(write(connection, "x", 1) == 1);
  }
}
