/* A task without a quota is refused fallocate (seccomp.ts). glibc's posix_fallocate then writes instead, and this does so for musl. */
#include "library.h"

#ifdef FOR_MUSL
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

/* The disk brake can stop the process between two steps. A step is a multiple of every page size. */
enum { STEP_BYTES = 1 << 20, POPULATE_WRITE = 23 };

/* Truncation could cut off what another thread has just written further on, so it serves only where one byte cannot be written. */
static long extend(int fd, off_t end) {
  struct stat status;
  long result = KERNEL(fstat, fd, (long)&status);
  if (result < 0 || status.st_size >= end) return result;
  if (KERNEL(fcntl, fd, F_GETFL) & (O_APPEND | O_DIRECT)) return KERNEL(ftruncate, fd, end);
  return KERNEL(pwrite64, fd, (long)"", 1, end - 1);
}

/* Write faults allocate the blocks and change no byte. A write-only descriptor cannot be mapped, so its file keeps its holes. */
static bool fill(int fd, off_t from, off_t to) {
  long address = KERNEL(mmap, 0, to - from, PROT_READ | PROT_WRITE, MAP_SHARED, fd, from);
  if (address < 0) return true;
  long result = KERNEL(madvise, address, to - from, POPULATE_WRITE);
  KERNEL(munmap, address, to - from);
  return result != -EFAULT && result != -ENOMEM;
}

static int allocate_in_steps(int fd, off_t offset, off_t length) {
  struct stat status;
  off_t end;
  if (offset < 0 || length <= 0) return EINVAL;
  if (__builtin_add_overflow(offset, length, &end)) return EFBIG;
  if (KERNEL(fstat, fd, (long)&status) < 0 || (KERNEL(fcntl, fd, F_GETFL) & O_ACCMODE) == O_RDONLY) return EBADF;
  if (!S_ISREG(status.st_mode)) return S_ISFIFO(status.st_mode) ? ESPIPE : ENODEV;
  bool has_holes = status.st_blocks * 512 < status.st_size;
  if (!has_holes && offset < status.st_size) offset = status.st_size;
  for (off_t to; offset < end; offset = to) {
    off_t from = offset - offset % STEP_BYTES;
    to = end - from > STEP_BYTES ? from + STEP_BYTES : end;
    long result = extend(fd, to);
    if (result < 0) return -result;
    if (!fill(fd, from, to)) return ENOSPC;
  }
  return 0;
}

WRAPPER(int, posix_fallocate, int fd, off_t offset, off_t length) {
  int error = -KERNEL(fallocate, fd, 0, offset, length);
  return error == EOPNOTSUPP ? allocate_in_steps(fd, offset, length) : error;
}

WRAPPER(int, posix_fallocate64, int fd, off_t offset, off_t length) { return wrap_posix_fallocate(fd, offset, length); }
#endif
