/* drvs-locked FILE…: prints the files on which anybody holds a lock. FUSE passes locks to its server, so /proc does not list them. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

static bool is_locked(int fd) {
  struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
  if (fcntl(fd, F_GETLK, &range) == 0 && range.l_type != F_UNLCK) return true;
  /* The other kind can only be tested by taking it. */
  if (flock(fd, LOCK_EX | LOCK_NB) < 0) return errno == EWOULDBLOCK;
  flock(fd, LOCK_UN);
  return false;
}

int main(int count, char **files) {
  for (int index = 1; index < count; index++) {
    int fd = open(files[index], O_RDONLY | O_NONBLOCK);
    if (fd >= 0 && is_locked(fd)) puts(files[index]);
    close(fd);
  }
  return 0;
}
