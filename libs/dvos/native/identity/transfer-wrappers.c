/*
 * On arm64, the tracer cannot tell which calls a stop has cut short, and only counts the stop (../host/waits.c). So each function
 * that a stop can cut short has a wrapper, which decides by the call's arguments.
 */
#include "library.h"

#ifndef TRACER_FINISHES_TRANSFERS
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/socket.h>
#include <sys/stat.h>

/* As `may_read_more` in ../host/waits.c: a socket, a memory device, /dev/tty or a pseudo-terminal. */
static bool may_read_more(int fd) {
  struct stat status;
  if (KERNEL(fstat, fd, (long)&status) < 0) return false;
  unsigned major = status.st_rdev >> 8 & 0xfff;
  return S_ISSOCK(status.st_mode) || (S_ISCHR(status.st_mode) && (major == 1 || status.st_rdev == 5 << 8 || major == 136));
}

long finish_if_short(long done, const long arguments[6], long number) {
  bool is_read = number == SYS_read || number == SYS_readv || number == SYS_pread64 || number == SYS_preadv || number == SYS_preadv2;
  if ((is_read && !may_read_more(arguments[0])) || (number == SYS_pwritev2 && arguments[3] != -1)) return done;
  if ((number == SYS_preadv2 || number == SYS_pwritev2) && arguments[5] & RWF_NOWAIT) return done;
  /* A copy into a pipe never waits for more room. */
  if ((number == SYS_sendfile || number == SYS_splice) && KERNEL(fcntl, arguments[number == SYS_splice ? 2 : 0], F_GETPIPE_SZ) > 0) return done;
  /* An interrupted recvmmsg leaves that error in its socket. */
  if (number == SYS_recvmmsg && done < (unsigned)arguments[2] && !(arguments[3] & (MSG_DONTWAIT | MSG_WAITFORONE)))
    KERNEL(getsockopt, arguments[0], SOL_SOCKET, SO_ERROR, (long)&(int){0}, (long)&(socklen_t){sizeof(int)});
  /* The kernel restarts the other calls, but a further stop makes io_getevents fail. */
  uint32_t before;
  do {
    before = read_counter(&table.short_transfers);
    done = finish_transfer(done, arguments, number);
  } while (number == SYS_io_getevents && done < arguments[1] && is_ended_by_stop(before));
  return done;
}

/* The last arguments are those of the system call, which also stands in for a function that the C library lacks. */
#define TRANSFER(DEFINE, type, name, call, ...)                                                                          \
  DEFINE(type, name, long a, long b, long c, long d, long e, long f) {                                                   \
    __typeof__(&wrap_##name) next = NEXT(name);                                                                          \
    return FINISHED(next ? next(a, b, c, d, e, f) : with_errno(KERNEL(call, __VA_ARGS__)), SYS_##call, __VA_ARGS__);     \
  }

TRANSFER(WRAPPER, long, write, write, a, b, c)
TRANSFER(WRAPPER, long, writev, writev, a, b, (int)c)
TRANSFER(WRAPPER, long, readv, readv, a, b, (int)c)
TRANSFER(WRAPPER, long, preadv, preadv, a, b, (int)c, d)
TRANSFER(WRAPPER, long, preadv64, preadv, a, b, (int)c, d)
TRANSFER(WRAPPER, long, pwritev2, pwritev2, a, b, (int)c, d, 0, (int)e)
TRANSFER(WRAPPER, long, pwritev64v2, pwritev2, a, b, (int)c, d, 0, (int)e)
TRANSFER(WRAPPER, long, preadv2, preadv2, a, b, (int)c, d, 0, (int)e)
TRANSFER(WRAPPER, long, preadv64v2, preadv2, a, b, (int)c, d, 0, (int)e)
TRANSFER(VERSIONED_WRAPPER, long, send, sendto, a, b, c, d)
TRANSFER(VERSIONED_WRAPPER, long, recv, recvfrom, a, b, c, d)
TRANSFER(WRAPPER, long, sendto, sendto, a, b, c, d, e, f)
TRANSFER(WRAPPER, long, recvfrom, recvfrom, a, b, c, d, e, f)
TRANSFER(WRAPPER, long, sendmsg, sendmsg, a, b, c)
TRANSFER(WRAPPER, long, recvmsg, recvmsg, a, b, c)
TRANSFER(WRAPPER, int, sendmmsg, sendmmsg, a, b, c, d)
TRANSFER(WRAPPER, int, recvmmsg, recvmmsg, a, b, c, d, e)
TRANSFER(WRAPPER, long, sendfile, sendfile, a, b, c, d)
TRANSFER(WRAPPER, long, sendfile64, sendfile, a, b, c, d)
TRANSFER(VERSIONED_WRAPPER, long, splice, splice, a, b, c, d, e, f)
TRANSFER(WRAPPER, long, copy_file_range, copy_file_range, a, b, c, d, e, f)
TRANSFER(WRAPPER, long, getrandom, getrandom, a, b, c)
/* A program that is built with _FORTIFY_SOURCE calls these, which bypass the wrappers above. */
TRANSFER(WRAPPER, long, __read_chk, read, a, b, c)
TRANSFER(WRAPPER, long, __recv_chk, recvfrom, a, b, c, e)
#endif
