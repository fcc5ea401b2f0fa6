/* A callback may run after an earlier one of the same round has closed its descriptor, so each checks its own state. */
#include "base.h"

#include <time.h>

/* Four for each rank of a step, and some more. */
enum { MAX_WATCHES = 4500 };

static struct pollfd watched[MAX_WATCHES];
static struct {
  Callback *callback;
  void *context;
} handlers[MAX_WATCHES];
static size_t count;
static int64_t wake_ms = INT64_MAX;

int64_t now_ms(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

void loop_watch(int fd, short events, Callback *callback, void *context) {
  if (fd < 0 || count == MAX_WATCHES) return;
  watched[count] = (struct pollfd){.fd = fd, .events = events};
  handlers[count].callback = callback;
  handlers[count++].context = context;
}

void loop_wake_at(int64_t time_ms) {
  if (time_ms < wake_ms) wake_ms = time_ms;
}

void loop_wait(void) {
  int64_t now = now_ms();
  int timeout_ms = wake_ms == INT64_MAX ? -1 : wake_ms > now ? (int)(wake_ms - now) : 0;
  if (poll(watched, count, timeout_ms) > 0) {
    for (size_t index = 0; index < count; index++) {
      if (watched[index].revents) handlers[index].callback(handlers[index].context);
    }
  }
  loop_reset();
}

/* Also for the child of a fork in a callback. */
void loop_reset(void) {
  count = 0;
  wake_ms = INT64_MAX;
}
