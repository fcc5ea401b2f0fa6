/* Sockets between the nodes of a DRVM. Prints what is wrong, and a last line that counts the checks. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../../sdk/dvos.h"

static int checks;

#define CHECK(is, wanted)                                                                 \
  do {                                                                                    \
    long is_ = (long)(is), wanted_ = (long)(wanted);                                      \
    checks++;                                                                             \
    if (is_ != wanted_) printf("line %d: %s is %ld, not %ld\n", __LINE__, #is, is_, wanted_); \
  } while (0)

enum { PORT = 7000, BYTES = 1000 * 1000, LOOPBACK = 0x7f000001 };

static volatile int caught;
static void note(int signal) { caught = signal; }

static unsigned char byte_at(int side, int at) { return (unsigned char)(at * 31 + side * 7 + (at >> 8)); }

static int wait_for(int pid) {
  int32_t status = -1;
  CHECK(dvos_wait(pid, 0, &status), pid);
  return status;
}

/* Sends and receives BYTES at once, by poll, and goes from node to node meanwhile. Returns 0 when all was right. */
static int exchange(int fd, int side, int moves) {
  static unsigned char buffer[40000];
  int sent = 0, got = 0, moved = 0, node = dvos_node_index();
  fcntl(fd, F_SETFL, O_NONBLOCK);
  while (sent < BYTES || got < BYTES) {
    struct pollfd on = {.fd = fd, .events = (short)((sent < BYTES ? POLLOUT : 0) | (got < BYTES ? POLLIN : 0))};
    if (poll(&on, 1, 20000) != 1) return 1;
    if (on.revents & POLLIN) {
      ssize_t count = read(fd, buffer, sizeof buffer);
      if (count <= 0) return 2;
      for (int i = 0; i < count; i++)
        if (buffer[i] != byte_at(1 - side, got + i)) return 3;
      got += (int)count;
    }
    if (on.revents & POLLOUT) {
      int length = BYTES - sent < (int)sizeof buffer ? BYTES - sent : (int)sizeof buffer;
      for (int i = 0; i < length; i++) buffer[i] = byte_at(side, sent + i);
      ssize_t count = write(fd, buffer, (size_t)length);
      if (count < 0) return 4;
      sent += (int)count;
    }
    if (moved < moves && got > (moved + 1) * (BYTES / (moves + 1))) {
      moved++;
      node = (node + 1) % dvos_node_count();
      if (dvos_migrate(node) < 0 || dvos_node_index() != node) return 5;
    }
  }
  return moved == moves ? 0 : 6;
}

static int client(const char *host) {
  uint32_t address;
  if (dvos_resolve(host, (int)strlen(host), &address) < 0) return 20;
  int fd = dvos_socket(DVOS_SOCK_STREAM, 0);
  if (dvos_connect(fd, address, PORT) < 0) return 21;
  int wrong = exchange(fd, 0, 2);
  if (wrong) return wrong;
  shutdown(fd, SHUT_WR);
  fcntl(fd, F_SETFL, 0);
  char last[8];
  /* Its answer to the end of the stream, which it sends from another node. */
  return recv(fd, last, 4, MSG_WAITALL) == 4 && !memcmp(last, "bye.", 4) && read(fd, last, 1) == 0 ? 0 : 22;
}

/* Client and server on two nodes, both of which are left in the middle of it. */
static void transfer(const char *self) {
  int listener = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_bind(listener, 0, PORT), 0);
  CHECK(dvos_listen(listener, 4), 0);
  char host[64] = {0};
  dvos_node_name(host, sizeof host - 1);
  int last = dvos_node_count() - 1;
  int child = dvos_run(self, (const char *[]){"client", "client", host, 0}, 0, 0, DVOS_SPAWN_NODE(last));
  CHECK(child > 0, 1);
  dvos_name from, here;
  int fd = dvos_accept(listener, 0, &from);
  CHECK(fd > listener, 1);
  CHECK(from.address, DVOS_ADDRESS(100, 64, 0, 1) + (uint32_t)last);
  CHECK(dvos_getsockname(fd, &here), 0);
  CHECK(here.port, PORT);
  CHECK(exchange(fd, 1, 2), 0);
  fcntl(fd, F_SETFL, 0);
  char none;
  CHECK(read(fd, &none, 1), 0);
  CHECK(dvos_migrate(0), 0);
  CHECK(write(fd, "bye.", 4), 4);
  close(fd);
  CHECK(wait_for(child), 0);
  close(listener);
}

/* An accepted connection given to a child on another node, while its parent holds on to it. */
static void inherit(const char *self) {
  int listener = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_listen(listener, 1), 0);
  dvos_name name;
  CHECK(dvos_getsockname(listener, &name), 0);
  CHECK(name.port >= 49152, 1);
  int asking = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_connect(asking, LOOPBACK, name.port), 0);
  CHECK(write(asking, "early ", 6), 6);
  int fd = accept(listener, 0, 0);
  const int32_t files[][2] = {{0, fd}, {1, fd}};
  int child = dvos_run(self, (const char *[]){"echo", "echo", 0}, files, 2, DVOS_SPAWN_NODE(1));
  CHECK(write(asking, "late", 4), 4);
  CHECK(shutdown(asking, SHUT_WR), 0);
  char text[32] = {0};
  CHECK(recv(asking, text, 10, MSG_WAITALL), 10);
  CHECK(strcmp(text, "EARLY LATE"), 0);
  CHECK(wait_for(child), 0);
  CHECK(write(fd, "!", 1), 1);
  CHECK(read(asking, text, sizeof text), 1);
  close(fd);
  CHECK(read(asking, text, sizeof text), 0);
  /* Nobody reads any more. */
  dvos_catch(DVOS_SIGPIPE, note);
  CHECK(dvos_getsockopt(asking, DVOS_SO_ERROR), 0);
  close(listener);
  close(asking);
}

static void broken(void) {
  int listener = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_bind(listener, LOOPBACK, PORT + 1), 0);
  CHECK(dvos_listen(listener, 1), 0);
  int asking = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_connect(asking, LOOPBACK, PORT + 1), 0);
  int fd = accept(listener, 0, 0);
  CHECK(close(fd), 0);
  char byte = 0;
  CHECK(read(asking, &byte, 1), 0);
  caught = 0;
  errno = 0;
  CHECK(write(asking, &byte, 1), -1);
  CHECK(errno, EPIPE);
  CHECK(caught, DVOS_SIGPIPE);
  /* Whose listener closes before it has accepted is refused. */
  int late = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_connect(late, LOOPBACK, PORT + 1), 0);
  close(listener);
  CHECK(read(late, &byte, 1), -1);
  CHECK(errno, ECONNREFUSED);
  int none = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_connect(none, LOOPBACK, PORT + 1), DVOS_ECONNREFUSED);
  CHECK(dvos_connect(none, DVOS_ADDRESS(100, 64, 3, 9), PORT), DVOS_ENETUNREACH);
  /* Outside, nothing was granted. */
  CHECK(dvos_connect(none, DVOS_ADDRESS(192, 168, 0, 1), 80), DVOS_EACCES);
  CHECK(dvos_bind(1, 0, PORT), DVOS_ENOTSOCK);
  CHECK(dvos_bind(none, DVOS_ADDRESS(10, 0, 0, 1), PORT), DVOS_EINVAL);
  close(asking), close(late), close(none);
}

static void datagrams(const char *self) {
  int fd = dvos_socket(DVOS_SOCK_DGRAM, 0);
  CHECK(dvos_bind(fd, 0, PORT), 0);
  CHECK(dvos_bind(dvos_socket(DVOS_SOCK_DGRAM, 0), 0, PORT), DVOS_EADDRINUSE);
  struct pollfd on = {.fd = fd, .events = POLLIN};
  CHECK(poll(&on, 1, 0), 0);
  int child = dvos_run(self, (const char *[]){"ping", "ping", 0}, 0, 0, DVOS_SPAWN_NODE(1));
  char text[16] = {0};
  dvos_name from;
  CHECK(dvos_recvfrom(fd, text, 2, 1, &from), 2);
  CHECK(dvos_recvfrom(fd, text, sizeof text, 0, &from), 4);
  CHECK(strcmp(text, "ping"), 0);
  CHECK(from.address, DVOS_ADDRESS(100, 64, 0, 2));
  CHECK(dvos_sendto(fd, "pong", 4, from.address, from.port), 4);
  CHECK(wait_for(child), 0);
  CHECK(dvos_sendto(fd, text, 4, DVOS_ADDRESS(8, 8, 8, 8), 53), DVOS_ENETUNREACH);
  close(fd);
}

static int ping(void) {
  char text[16];
  int fd = dvos_socket(DVOS_SOCK_DGRAM, 0);
  if (dvos_connect(fd, DVOS_ADDRESS(100, 64, 0, 1), PORT) < 0) return 1;
  if (send(fd, "ping", 4, 0) != 4) return 2;
  return recv(fd, text, sizeof text, 0) == 4 && !memcmp(text, "pong", 4) ? 0 : 3;
}

static int echo(void) {
  char byte;
  while (read(0, &byte, 1) == 1) {
    if (byte >= 'a') byte -= 32;
    if (write(1, &byte, 1) != 1) return 1;
  }
  return 0;
}

int main(int count, char **arguments) {
  if (count > 2) return client(arguments[2]);
  if (count > 1) return !strcmp(arguments[1], "echo") ? echo() : ping();
  const char *self = arguments[0];
  transfer(self);
  inherit(self);
  broken();
  datagrams(self);
  printf("%d checks\n", checks);
  return 0;
}
