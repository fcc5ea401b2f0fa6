/*
 * When a task is stopped, a blocked transfer returns the bytes that it has moved so far. Programs without signal handlers do not
 * expect that: `python -u` drops the rest of its line. The wrappers transfer the rest, and `finish_transfer` does where they do not reach.
 */
#include "library.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

static bool is_ended_by_stop(uint32_t before) {
  if (before == read_counter(&table.short_transfers)) return false;
  long thread = KERNEL(gettid, 0);
  return table.signalled[thread % SIGNALLED_SLOTS] != thread;
}

/* A call that has been through `finish_transfer` is short for another reason than a stop. */
static bool is_left_to_wrapper(uint32_t before) {
  if (!is_ended_by_stop(before)) return false;
  long thread = KERNEL(gettid, 0);
  return table.signalled[thread % SIGNALLED_SLOTS] != -thread;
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
    } while (count > 0 && (done += count) < bytes && is_left_to_wrapper(before) && (may_continue));                     \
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

static bool is_blocking(int fd) { return !(KERNEL(fcntl, fd, F_GETFL) & O_NONBLOCK); }

static bool has_unread_bytes(int fd) {
  int bytes = 0;
  KERNEL(ioctl, fd, FIONREAD, (long)&bytes);
  return bytes > 0;
}

/* From one descriptor to another. The kernel has advanced the offsets, so only the count changes. */
static long finish_copy(long done, const long arguments[6], long number) {
  bool is_sendfile = number == SYS_sendfile;
  int target = arguments[is_sendfile ? 0 : 2], count_at = is_sendfile ? 3 : 4;
  long rest[6] = {arguments[0], arguments[1], arguments[2], arguments[3], arguments[4], arguments[5]};
  if (!is_blocking(target)) return done;
  /* A splice ends when its pipe is empty. */
  if (number == SYS_splice) rest[5] |= SPLICE_F_NONBLOCK;
  while ((rest[count_at] = arguments[count_at] - done) && (number != SYS_splice || has_unread_bytes(rest[0])) && await_ready(target, false)) {
    uint32_t before = read_counter(&table.short_transfers);
    long count = call_kernel(number, rest);
    if (count <= 0) break;
    done += count;
    if (!is_ended_by_stop(before)) break;
  }
  return done;
}

static long finish_random(long done, const long arguments[6]) {
  for (bool goes_on = true; goes_on && done < arguments[1];) {
    uint32_t before = read_counter(&table.short_transfers);
    long count = KERNEL(getrandom, arguments[0] + done, arguments[1] - done, arguments[2]);
    if (count <= 0) break;
    done += count;
    goes_on = is_ended_by_stop(before);
  }
  return done;
}

/* Between a descriptor and memory. blocked-transfers.ts keeps a task in place for the flags and messages that this leaves short. */
static long finish_pieces(long done, const long arguments[6], long number) {
  bool has_message = number == SYS_sendmsg || number == SYS_recvmsg, is_socket = has_message || number == SYS_sendto || number == SYS_recvfrom;
  bool is_receiving = number == SYS_read || number == SYS_readv || number == SYS_recvfrom || number == SYS_recvmsg;
  const struct msghdr *message = (struct msghdr *)arguments[1];
  int fd = arguments[0], flags = is_socket ? arguments[has_message ? 2 : 3] : 0;
  if (flags & ~(MSG_NOSIGNAL | MSG_MORE | MSG_EOR | MSG_WAITALL | MSG_CMSG_CLOEXEC) || !is_blocking(fd)) return done;
  /* The kernel has overwritten the size of the buffer for control messages. */
  if ((is_socket && !is_stream(fd)) || (number == SYS_recvmsg && message->msg_control)) return done;
  const struct iovec whole = {(void *)arguments[1], arguments[2]}, *piece = &whole;
  size_t pieces = 1, offset = done;
  if (number == SYS_writev || number == SYS_readv) piece = (struct iovec *)arguments[1], pieces = (unsigned)arguments[2];
  if (has_message) piece = message->msg_iov, pieces = message->msg_iovlen;
  number = is_socket ? (is_receiving ? SYS_recvfrom : SYS_sendto) : is_receiving ? SYS_read : SYS_write;
  for (; pieces > 0; offset -= piece->iov_len, piece++, pieces--) {
    while (offset < piece->iov_len) {
      if (!await_ready(fd, is_receiving)) return done;
      uint32_t before = read_counter(&table.short_transfers);
      long count = call_kernel(number, (long[6]){fd, (long)piece->iov_base + offset, piece->iov_len - offset, flags});
      if (count <= 0) return done;
      done += count;
      if ((offset += count) < piece->iov_len && !is_ended_by_stop(before)) return done;
    }
  }
  return done;
}

long finish_transfer(long done, const long arguments[6], long number) {
  if (number == SYS_getrandom) return finish_random(done, arguments);
  if (number == SYS_sendfile || number == SYS_splice || number == SYS_copy_file_range) return finish_copy(done, arguments, number);
  return finish_pieces(done, arguments, number);
}
