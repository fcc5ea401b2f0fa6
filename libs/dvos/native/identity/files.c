/* Device numbers and change times. On x86-64 and arm64, every C library's struct stat and stat64 are the kernel's. */
#include "library.h"

#include <fcntl.h>
#include <sys/stat.h>

void correct_status(struct stat *status) {
  struct timespec *time = &status->st_ctim;
  const ChangeTime *kept = find_change_time(&table, status->st_dev, status->st_ino, time->tv_sec * SECOND_NS + time->tv_nsec);
  if (kept) *time = (struct timespec){kept->ns / SECOND_NS, kept->ns % SECOND_NS};
  status->st_dev = shown_device(&table, status->st_dev);
}

/* st_dev holds the minor number's low 8 bits, the major number's 12 bits, and then the rest of the minor number. */
static void correct_extended_status(struct statx *status) {
  struct stat plain;
  plain.st_dev = (status->stx_dev_minor & 0xff) | status->stx_dev_major << 8 | (status->stx_dev_minor >> 8) << 20;
  plain.st_ino = status->stx_ino;
  plain.st_ctim = (struct timespec){status->stx_ctime.tv_sec, status->stx_ctime.tv_nsec};
  correct_status(&plain);
  status->stx_dev_major = plain.st_dev >> 8 & 0xfff;
  status->stx_dev_minor = (plain.st_dev & 0xff) | (plain.st_dev >> 20) << 8;
  status->stx_ctime.tv_sec = plain.st_ctim.tv_sec;
  status->stx_ctime.tv_nsec = plain.st_ctim.tv_nsec;
}

#define LIST(...) __VA_ARGS__
/* A program that probes for a function finds ours even if its C library has none, so each has a system call to fall back on. */
#define STATUS_WRAPPER(name, parameters, arguments, fallback)                               \
  WRAPPER(int, name, LIST parameters) {                                                     \
    __typeof__(&wrap_##name) next = NEXT(name);                                             \
    return CORRECTED(next ? next arguments : with_errno(fallback), correct_status(status)); \
  }
/* Programs that were built for glibc before 2.33 call `old_name`. */
#define STATUS_WRAPPERS(name, old_name, parameters, arguments, fallback)                        \
  STATUS_WRAPPER(name, parameters, arguments, fallback)                                         \
  STATUS_WRAPPER(name##64, parameters, arguments, fallback)                                     \
  STATUS_WRAPPER(old_name, (int version, LIST parameters), (version, LIST arguments), fallback) \
  STATUS_WRAPPER(old_name##64, (int version, LIST parameters), (version, LIST arguments), fallback)

STATUS_WRAPPERS(stat, __xstat, (const char *path, struct stat *status), (path, status), KERNEL(newfstatat, AT_FDCWD, (long)path, (long)status));
STATUS_WRAPPERS(lstat, __lxstat, (const char *path, struct stat *status), (path, status),
                KERNEL(newfstatat, AT_FDCWD, (long)path, (long)status, AT_SYMLINK_NOFOLLOW));
STATUS_WRAPPERS(fstat, __fxstat, (int fd, struct stat *status), (fd, status), KERNEL(fstat, fd, (long)status));
STATUS_WRAPPERS(fstatat, __fxstatat, (int folder, const char *path, struct stat *status, int flags), (folder, path, status, flags),
                KERNEL(newfstatat, folder, (long)path, (long)status, flags));

WRAPPER(int, statx, int folder, const char *path, int flags, unsigned mask, struct statx *status) {
  __typeof__(&wrap_statx) next = NEXT(statx);
  return CORRECTED(next ? next(folder, path, flags, mask, status) : with_errno(KERNEL(statx, folder, (long)path, flags, mask, (long)status)),
                   correct_extended_status(status));
}

/* The C library's own calls of stat do not reach the wrappers. The third byte of a key is the low byte of the device number. */
static key_t corrected_key(key_t key, const char *path) {
  struct stat status;
  return wrap_stat(path, &status) < 0 ? -1 : (key & ~0xff0000) | (key_t)(status.st_dev & 0xff) << 16;
}

WRAPPER(key_t, ftok, const char *path, int project) { return CORRECTED(NEXT(ftok)(path, project), result = corrected_key(result, path)); }

/* libuv, Rust and Perl make these calls by number. Any other is passed on with a tail call, as it may return on another stack. */
WRAPPER(long, syscall, long number, long a, long b, long c, long d, long e, long f) {
  __typeof__(&wrap_syscall) next = NEXT(syscall);
  switch (number) {
    case SYS_statx: return CORRECTED(next(number, a, b, c, d, e, f), correct_extended_status((void *)e));
    case SYS_newfstatat: return CORRECTED(next(number, a, b, c, d, e, f), correct_status((void *)c));
#ifdef SYS_stat
    case SYS_stat:
    case SYS_lstat:
#endif
    case SYS_fstat: return CORRECTED(next(number, a, b, c, d, e, f), correct_status((void *)b));
    case SYS_io_getevents: return FINISHED(next(number, a, b, c, d, e, f), number, a, b, c, d, e, f);
    default: return next(number, a, b, c, d, e, f);
  }
}
