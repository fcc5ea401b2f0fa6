/*
 * Streams the pages of a large task: CRIU writes no more than a window ahead of the supervisor, and what that has sent is
 * freed. CRIU splices its pages into pages-1.img, pages-2.img and so on, in turn (criu/page-xfer.c). The supervisor keeps
 * the number of a file and an offset in `images/sent`.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The window is above LARGE_PROCESS_BYTES in libs/contracts, from which on a file is sent while it grows. */
enum { WINDOW_BYTES = 32 << 20, STEP_BYTES = 1 << 20, PAGE_BYTES = 4096, WAIT_MICROSECONDS = 10000 };

static int images = -1;
static unsigned oldest = 1;

/* Returns 0 for any other file. */
static unsigned number_of(int fd) {
  char link[32], path[PATH_MAX] = {0};
  unsigned number = 0;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  char *name = readlink(link, path, sizeof path - 1) > 0 ? strrchr(path, '/') : NULL;
  return name && sscanf(name, "/pages-%u.img", &number) == 1 ? number : 0;
}

/* Returns what is left of the file. */
static off_t free_up_to(unsigned number, off_t offset) {
  char name[32];
  struct stat status = {0};
  snprintf(name, sizeof name, "pages-%u.img", number);
  int fd = openat(images, name, O_WRONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  fstat(fd, &status);
  offset = (offset < status.st_size ? offset : status.st_size) / PAGE_BYTES * PAGE_BYTES;
  off_t first = lseek(fd, 0, SEEK_DATA);
  if (first >= 0 && first < offset) fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, first, offset - first);
  close(fd);
  return status.st_size - offset;
}

/* The supervisor is not trusted, but it can only spoil its own task's pages. */
static off_t unsent_bytes(unsigned current) {
  char text[40] = {0}, again[40] = {0};
  unsigned sent = 0;
  long long offset = 0;
  int fd = openat(images, "sent", O_RDONLY | O_CLOEXEC);
  /* A read may overlap a write. */
  bool is_steady = pread(fd, text, sizeof text - 1, 0) > 0 && pread(fd, again, sizeof again - 1, 0) > 0 && !strcmp(text, again);
  close(fd);
  if (!is_steady || sscanf(text, "%u %lld", &sent, &offset) != 2 || offset < 0) sent = offset = 0;
  for (; oldest < sent && oldest < current; oldest++) free_up_to(oldest, LLONG_MAX);
  off_t bytes = 0;
  for (unsigned number = oldest; number <= current; number++) bytes += free_up_to(number, number == sent ? offset : 0);
  return bytes;
}

static bool is_aborted(void) {
  return faccessat(images, "sent", F_OK, 0) < 0;
}

ssize_t splice(int from, off64_t *from_offset, int to, off64_t *to_offset, size_t length, unsigned flags) {
  const char *folder = getenv("DRVS_STREAMED_IMAGES");
  unsigned number = folder ? number_of(to) : 0;
  if (number > 0) {
    if (images < 0) images = open(folder, O_PATH | O_CLOEXEC);
    while (unsent_bytes(number) > WINDOW_BYTES) {
      if (is_aborted()) return errno = ECANCELED, -1;
      usleep(WAIT_MICROSECONDS);
    }
    if (length > STEP_BYTES) length = STEP_BYTES;
  }
  return syscall(SYS_splice, from, from_offset, to, to_offset, length, flags);
}
