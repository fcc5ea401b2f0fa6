/*
 * When a task is stopped, a blocked transfer returns the bytes that it has moved so far. Programs without signal handlers do not
 * expect that: `python -u` drops the rest of its line. The wrappers transfer the rest, and `finish_transfer` does where they do not reach.
 */
#include "library.h"

#include <asm/termbits.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>

/* Keeps a function's variables off the stack of calls that do not reach it, for the sake of entries.h. */
#define OWN_FRAME __attribute__((noinline)) static

bool is_ended_by_stop(uint32_t before) {
  if (before == read_counter(&table.short_transfers)) return false;
  long thread = KERNEL(gettid, 0);
  return table.signalled[thread % SIGNALLED_SLOTS] != thread;
}

/* 0 for a descriptor that is no socket. */
static int socket_option(int socket, int name) {
  int value = 0;
  KERNEL(getsockopt, socket, SOL_SOCKET, name, (long)&value, (long)&(socklen_t){sizeof value});
  return value;
}

static bool is_stream(int socket) { return socket_option(socket, SO_TYPE) == SOCK_STREAM; }

static struct timeval socket_timeout(int socket, bool is_receiving) {
  struct timeval timeout = {0};
  KERNEL(getsockopt, socket, SOL_SOCKET, is_receiving ? SO_RCVTIMEO : SO_SNDTIMEO, (long)&timeout, (long)&(socklen_t){sizeof timeout});
  return timeout;
}

#ifdef TRACER_FINISHES_TRANSFERS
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

WRAPPER(ssize_t, write, int fd, const char *buffer, size_t bytes) { return COMPLETED(NEXT(write)(fd, buffer + done, bytes - done), true); }

VERSIONED_WRAPPER(ssize_t, send, int socket, const char *buffer, size_t bytes, int flags) {
  return COMPLETED(NEXT(send)(socket, buffer + done, bytes - done, flags), true);
}

VERSIONED_WRAPPER(ssize_t, recv, int socket, char *buffer, size_t bytes, int flags) {
  return COMPLETED(NEXT(recv)(socket, buffer + done, bytes - done, flags), (flags & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL && is_stream(socket));
}
#endif

/*
 * Fails after a signal handler has run, or after the socket's timeout. Either would have ended the interrupted call, whereas a new
 * call that has transferred nothing yet may be restarted.
 */
static bool await_ready(int fd, bool is_receiving) {
  struct timeval option = socket_timeout(fd, is_receiving);
  struct timespec timeout = {option.tv_sec, option.tv_usec * 1000};
  struct pollfd wanted = {.fd = fd, .events = is_receiving ? POLLIN : POLLOUT};
  return KERNEL(ppoll, (long)&wanted, 1, option.tv_sec || option.tv_usec ? (long)&timeout : 0) > 0;
}

static bool is_blocking(int fd) { return !(KERNEL(fcntl, fd, F_GETFL) & O_NONBLOCK); }

static int unread_bytes(int fd) {
  int bytes = 0;
  KERNEL(ioctl, fd, FIONREAD, (long)&bytes);
  return bytes;
}

/* From one descriptor to another. The kernel has advanced the offsets, so only the count changes. */
OWN_FRAME long finish_copy(long done, const long arguments[6], long number) {
  bool is_sendfile = number == SYS_sendfile;
  int target = arguments[is_sendfile ? 0 : 2], count_at = is_sendfile ? 3 : 4;
  long rest[6] = {arguments[0], arguments[1], arguments[2], arguments[3], arguments[4], arguments[5]};
  if (!is_blocking(target)) return done;
  /* A splice ends when its pipe is empty. */
  if (number == SYS_splice) rest[5] |= SPLICE_F_NONBLOCK;
  while ((rest[count_at] = arguments[count_at] - done) && (number != SYS_splice || unread_bytes(rest[0])) && await_ready(target, false)) {
    uint32_t before = read_counter(&table.short_transfers);
    long count = call_kernel(number, rest);
    if (count <= 0) break;
    done += count;
    if (!is_ended_by_stop(before)) break;
  }
  return done;
}

OWN_FRAME long finish_random(long done, const long arguments[6]) {
  for (bool goes_on = true; goes_on && done < arguments[1];) {
    uint32_t before = read_counter(&table.short_transfers);
    long count = KERNEL(getrandom, arguments[0] + done, arguments[1] - done, arguments[2]);
    if (count <= 0) break;
    done += count;
    goes_on = is_ended_by_stop(before);
  }
  return done;
}

/* io_getevents and io_pgetevents. Their timeout counts again. */
OWN_FRAME long finish_events(long done, const long arguments[6], long number) {
  for (bool goes_on = true; goes_on && done < arguments[1];) {
    uint32_t before = read_counter(&table.short_transfers);
    long events = (long)((struct io_event *)arguments[3] + done);
    long count = call_kernel(number, (long[6]){arguments[0], arguments[1] - done, arguments[2] - done, events, arguments[4], arguments[5]});
    if (count <= 0) break;
    done += count;
    goes_on = is_ended_by_stop(before);
  }
  return done;
}

/* Between a descriptor and memory. */
typedef struct {
  int fd, flags;
  /* The call that transfers one piece: read, write, recvfrom or sendto. */
  int number;
  bool has_control;
  const struct iovec *pieces;
  size_t piece_count;
} Transfer;

/* What is left of the piece in which offset `done` lies. It is empty once all are transferred. */
static struct iovec rest_at(const Transfer *transfer, size_t done) {
  for (const struct iovec *piece = transfer->pieces; piece < transfer->pieces + transfer->piece_count; done -= piece++->iov_len) {
    if (done < piece->iov_len) return (struct iovec){(char *)piece->iov_base + done, piece->iov_len - done};
  }
  return (struct iovec){0};
}

static long transfer_piece(const Transfer *transfer, struct iovec piece) {
  return call_kernel(transfer->number, (long[6]){transfer->fd, (long)piece.iov_base, piece.iov_len, transfer->flags});
}

static long transfer_rest(const Transfer *transfer, long done) {
  bool is_receiving = transfer->number == SYS_read || transfer->number == SYS_recvfrom;
  for (struct iovec rest; (rest = rest_at(transfer, done)).iov_len && await_ready(transfer->fd, is_receiving);) {
    uint32_t before = read_counter(&table.short_transfers);
    long count = transfer_piece(transfer, rest);
    if (count <= 0) break;
    done += count;
    if ((size_t)count < rest.iov_len && !is_ended_by_stop(before)) break;
  }
  return done;
}

/* A peek has consumed nothing, so it is made again. */
OWN_FRAME long peek_again(const Transfer *transfer, long done) {
  struct msghdr message = {.msg_iov = (struct iovec *)transfer->pieces, .msg_iovlen = transfer->piece_count};
  uint32_t before;
  long count;
  do {
    before = read_counter(&table.short_transfers);
    count = KERNEL(recvmsg, transfer->fd, (long)&message, transfer->flags);
  } while (count > 0 && is_ended_by_stop(before));
  return count > 0 ? count : done;
}

/* The kernel has overwritten the size of the buffer for control messages, so these bytes must be left to the program's next call. */
static bool comes_with_control(int socket, struct iovec piece) {
  struct msghdr message = {.msg_iov = &piece, .msg_iovlen = 1};
  return KERNEL(recvmsg, socket, (long)&message, MSG_PEEK | MSG_DONTWAIT) < 0 || message.msg_flags & MSG_CTRUNC;
}

/*
 * Reads what has arrived, until there are `wanted` bytes or none has come for `timeout_ms`, unless that is 0. It checks at intervals,
 * because the kernel would wake it only for a whole SO_RCVLOWAT or VMIN of further bytes.
 */
static long gather(const Transfer *transfer, long done, long wanted, long timeout_ms) {
  enum { INTERVAL_MS = 10 };
  long idle_ms = 0, ready = 0;
  for (struct iovec rest; done < wanted && (rest = rest_at(transfer, done)).iov_len;) {
    size_t unread = unread_bytes(transfer->fd);
    if (unread == 0) {
      /* A descriptor that is ready without bytes has ended or failed. */
      if (ready || (timeout_ms && idle_ms >= timeout_ms)) break;
      ready = KERNEL(ppoll, (long)&(struct pollfd){.fd = transfer->fd, .events = POLLIN}, 1, (long)&(struct timespec){0, INTERVAL_MS * 1000000});
      if (ready < 0) break;
      idle_ms += INTERVAL_MS;
      continue;
    }
    if (rest.iov_len > unread) rest.iov_len = unread;
    if (transfer->has_control && comes_with_control(transfer->fd, rest)) break;
    long count = transfer_piece(transfer, rest);
    if (count <= 0) break;
    done += count;
    idle_ms = ready = 0;
  }
  return done;
}

OWN_FRAME long finish_receiving(const Transfer *transfer, long done) {
  int minimum = socket_option(transfer->fd, SO_RCVLOWAT);
  long wanted = transfer->flags & MSG_WAITALL ? INT64_MAX : minimum;
  if (done >= wanted) return done;
  if (transfer->flags & MSG_PEEK) return peek_again(transfer, done);
  if (minimum == 1 && !transfer->has_control) return transfer_rest(transfer, done);
  struct timeval timeout = socket_timeout(transfer->fd, true);
  return gather(transfer, done, wanted, timeout.tv_sec * 1000 + (timeout.tv_usec + 999) / 1000);
}

/* Of a socket, a terminal or a memory device (`may_read_more` in ../host/waits.c). */
OWN_FRAME long finish_reading(const Transfer *transfer, long done) {
  struct termios modes;
  if (is_stream(transfer->fd)) return finish_receiving(transfer, done);
  if (socket_option(transfer->fd, SO_TYPE)) return done;
  if (KERNEL(ioctl, transfer->fd, TCGETS, (long)&modes) < 0) return transfer_rest(transfer, done);
  return modes.c_lflag & ICANON ? done : gather(transfer, done, modes.c_cc[VMIN], 100 * modes.c_cc[VTIME]);
}

static long finish_pieces(Transfer *transfer, long done) {
  if (transfer->flags & (MSG_DONTWAIT | MSG_ERRQUEUE) || !is_blocking(transfer->fd)) return done;
  if (transfer->number == SYS_read) return finish_reading(transfer, done);
  if (transfer->number != SYS_write && !is_stream(transfer->fd)) return done;
  if (transfer->number == SYS_recvfrom) return transfer->flags & MSG_OOB ? done : finish_receiving(transfer, done);
  /* The first part has connected the socket, and has caused the call's one notification. */
  transfer->flags &= ~(MSG_FASTOPEN | MSG_ZEROCOPY);
  return transfer_rest(transfer, done);
}

static Transfer transfer_of_message(int fd, const struct msghdr *message, int flags, bool is_receiving) {
  return (Transfer){fd, flags, is_receiving ? SYS_recvfrom : SYS_sendto, is_receiving && message->msg_control, message->msg_iov, (unsigned)message->msg_iovlen};
}

/* sendmmsg and recvmmsg count messages, of which the last may be incomplete. The kernel has reduced recvmmsg's timeout. */
OWN_FRAME long finish_messages(long done, const long arguments[6], long number) {
  bool is_receiving = number == SYS_recvmmsg;
  struct mmsghdr *messages = (struct mmsghdr *)arguments[1];
  const struct timespec *timeout = is_receiving ? (struct timespec *)arguments[4] : NULL;
  int fd = arguments[0], flags = arguments[3];
  long wanted = !is_receiving && (unsigned)arguments[2] > UIO_MAXIOV ? UIO_MAXIOV : (unsigned)arguments[2];
  if (flags & (MSG_DONTWAIT | MSG_ERRQUEUE) || !is_blocking(fd) || (flags & MSG_WAITFORONE && done > 1)) return done;
  for (bool is_stopped = true; is_stopped;) {
    struct mmsghdr *last = messages + done - 1;
    Transfer transfer = transfer_of_message(fd, &last->msg_hdr, flags & ~MSG_WAITFORONE, is_receiving);
    last->msg_len = finish_pieces(&transfer, last->msg_len);
    if (!is_receiving && rest_at(&transfer, last->msg_len).iov_len) break;
    if (done == wanted || flags & MSG_WAITFORONE || (timeout && !timeout->tv_sec && !timeout->tv_nsec) || !await_ready(fd, is_receiving)) break;
    uint32_t before = read_counter(&table.short_transfers);
    long count = call_kernel(number, (long[6]){fd, (long)(messages + done), wanted - done, flags, (long)timeout});
    if (count <= 0) break;
    done += count;
    is_stopped = is_ended_by_stop(before);
  }
  return done;
}

long finish_transfer(long done, const long arguments[6], long number) {
  const struct iovec whole = {(void *)arguments[1], arguments[2]};
  Transfer transfer = {.fd = arguments[0], .number = number, .pieces = &whole, .piece_count = 1};
  switch (number) {
    case SYS_getrandom: return finish_random(done, arguments);
    case SYS_io_getevents: case SYS_io_pgetevents: return finish_events(done, arguments, number);
    case SYS_sendfile: case SYS_splice: case SYS_copy_file_range: return finish_copy(done, arguments, number);
    case SYS_sendmmsg: case SYS_recvmmsg: return finish_messages(done, arguments, number);
    case SYS_sendmsg: case SYS_recvmsg:
      transfer = transfer_of_message(arguments[0], (struct msghdr *)arguments[1], arguments[2], number == SYS_recvmsg);
      break;
    case SYS_sendto: case SYS_recvfrom:
      transfer.flags = arguments[3];
      break;
    /* Of the files whose reads a stop ends, only memory devices accept an offset, and they ignore it. */
    case SYS_pread64:
      transfer.number = SYS_read;
      break;
    case SYS_readv: case SYS_preadv: case SYS_preadv2: case SYS_writev: case SYS_pwritev2:
      transfer.number = number == SYS_writev || number == SYS_pwritev2 ? SYS_write : SYS_read;
      transfer.pieces = (struct iovec *)arguments[1], transfer.piece_count = (unsigned)arguments[2];
  }
  return finish_pieces(&transfer, done);
}
