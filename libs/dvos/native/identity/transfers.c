/*
 * When a task is stopped, a blocked transfer returns the bytes that it has moved so far. Programs without signal handlers do not
 * expect that: `python -u` drops the rest of its line. These wrappers transfer the rest.
 */
#include "library.h"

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
