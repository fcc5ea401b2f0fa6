/*
 * Sends numbers to its child on node2, which sends them back, and connects again when a call fails.
 * Prints "." for 4 that have come back right, and "r" for each connection that has failed.
 */
#include <sys/socket.h>
#include <unistd.h>

#include "../../sdk/dvos.h"
#include "check.h"

enum { PORT = 7000, LOOPBACK = 0x7f000001, BROKEN_PIPE = 13 };

int main(void) {
  int listener = dvos_socket(DVOS_SOCK_STREAM, 0);
  CHECK(dvos_bind(listener, 0, PORT) == 0 && dvos_listen(listener, 4) == 0);
  dvos_sigaction(BROKEN_PIPE, DVOS_SIG_IGN);
  unsigned char sent = 0, got;
  if (dvos_fork_on(1) == 0)
    for (;;) {
      struct sockaddr_storage from;
      socklen_t length = sizeof from;
      int fd = accept(listener, (struct sockaddr *)&from, &length);
      CHECK(fd >= 0);
      while (read(fd, &got, 1) == 1 && write(fd, &got, 1) == 1) continue;
      close(fd);
    }
  for (;;) {
    int fd = dvos_socket(DVOS_SOCK_STREAM, 0), left = 4;
    if (dvos_connect(fd, LOOPBACK, PORT) == 0)
      for (; left > 0 && write(fd, &sent, 1) == 1 && read(fd, &got, 1) == 1; left--) CHECK(got == sent++);
    close(fd);
    CHECK(write(1, left == 0 ? "." : "r", 1) == 1);
    usleep(1000);
  }
}
