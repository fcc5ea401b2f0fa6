/*
 * When a task is stopped, a blocked transfer returns the bytes that it has moved so far. Programs without signal handlers do not
 * expect that: `python -u` drops the rest of its line. The wrappers transfer the rest, and `finish_transfer` does where they do not reach.
 */
#include "library.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

static bool is_ended_by_stop(uint32_t before) {
  if (before == read_counter(&table.short_transfers)) return false;
  long thread = KERNEL(gettid, 0);
  return table.signalled[thread % SIGNALLED_SLOTS] != thread;
}

/* `call` transfers from offset `done` up to `bytes`. */
#define COMPLETED(call, may_continue)                                                                                   \
  ({                                                                                                                    \
    size_t done = 0;                                                                                                    \
    ssize_t count;                                                                                                      \
    uint32_t before;                                                                                                    \
    do {                                                                                                                \
      before = read_counter(&table.short_transfers);                                                                    \
      count = (call);                                                                                                   \
    } while (count > 0 && (done += count) < bytes && is_ended_by_stop(before) && (may_continue));                       \
    done > 0 ? (ssize_t)done : count;                                                                                   \
  })

static bool is_stream(int socket) {
  int type = 0;
  KERNEL(getsockopt, socket, SOL_SOCKET, SO_TYPE, (long)&type, (long)&(socklen_t){sizeof type});
  return type == SOCK_STREAM;
}

WRAPPER(ssize_t, write, int fd, const char *buffer, size_t bytes) { return COMPLETED(NEXT(write)(fd, buffer + done, bytes - done), true); }

VERSIONED_WRAPPER(ssize_t, send, int socket, const char *buffer, size_t bytes, int flags) {
  return COMPLETED(NEXT(send)(socket, buffer + done, bytes - done, flags), true);
}

VERSIONED_WRAPPER(ssize_t, recv, int socket, char *buffer, size_t bytes, int flags) {
  return COMPLETED(NEXT(recv)(socket, buffer + done, bytes - done, flags), (flags & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL && is_stream(socket));
}

/*
 * Fails after a signal handler has run, or after the socket's timeout. Either would have ended the interrupted call, whereas a new
 * call that has transferred nothing yet may be restarted.
 */
static bool await_ready(int fd, bool is_receiving) {
  struct timeval option = {0};
  KERNEL(getsockopt, fd, SOL_SOCKET, is_receiving ? SO_RCVTIMEO : SO_SNDTIMEO, (long)&option, (long)&(socklen_t){sizeof option});
  struct timespec timeout = {option.tv_sec, option.tv_usec * 1000};
  struct pollfd wanted = {.fd = fd, .events = is_receiving ? POLLIN : POLLOUT};
  return KERNEL(ppoll, (long)&wanted, 1, option.tv_sec || option.tv_usec ? (long)&timeout : 0) > 0;
}

long finish_transfer(long done, const long arguments[6], long number) {
  bool is_write = number == SYS_write || number == SYS_writev, is_receiving = number == SYS_recvfrom;
  int fd = arguments[0], flags = is_write ? 0 : arguments[number == SYS_sendmsg ? 2 : 3];
  if (flags & ~(MSG_NOSIGNAL | MSG_MORE | MSG_EOR | MSG_WAITALL) || KERNEL(fcntl, fd, F_GETFL) & O_NONBLOCK) return done;
  if (!is_write && !is_stream(fd)) return done;
  const struct iovec whole = {(void *)arguments[1], arguments[2]}, *piece = &whole;
  size_t pieces = 1, offset = done;
  if (number == SYS_writev) piece = (struct iovec *)arguments[1], pieces = (unsigned)arguments[2];
  if (number == SYS_sendmsg) piece = ((struct msghdr *)arguments[1])->msg_iov, pieces = ((struct msghdr *)arguments[1])->msg_iovlen;
  for (; pieces > 0; offset -= piece->iov_len, piece++, pieces--) {
    while (offset < piece->iov_len) {
      if (!await_ready(fd, is_receiving)) return done;
      uint32_t before = read_counter(&table.short_transfers);
      const long rest[6] = {fd, (long)piece->iov_base + offset, piece->iov_len - offset, flags};
      long count = call_kernel(is_write ? SYS_write : is_receiving ? SYS_recvfrom : SYS_sendto, rest);
      if (count <= 0) return done;
      done += count;
      if ((offset += count) < piece->iov_len && !is_ended_by_stop(before)) return done;
    }
  }
  return done;
}
