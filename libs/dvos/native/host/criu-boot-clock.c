/*
 * Preloaded into CRIU. Programs add the boot time to a start time, so it must not change: the task's boot clock has to count the
 * pause, as it counts a computer's sleep. CRIU sets the clock's offset to its saved value minus this node's (criu/timens.c).
 */
#define _GNU_SOURCE
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { SECOND_NS = 1000000000 };

int clock_gettime(clockid_t clock, struct timespec *time) {
  const char *saved_at = clock == CLOCK_BOOTTIME ? getenv("DRVS_CLOCKS_SAVED_NS") : NULL;
  struct timespec now;
  if (saved_at) syscall(SYS_clock_gettime, CLOCK_REALTIME, &now);
  int result = syscall(SYS_clock_gettime, clock, time);
  int64_t pause_ns = saved_at && result == 0 ? now.tv_sec * SECOND_NS + now.tv_nsec - strtoll(saved_at, NULL, 10) : 0;
  /* This node's wall clock may be behind the source's. CRIU normalizes the result. */
  if (pause_ns > 0) time->tv_sec -= pause_ns / SECOND_NS, time->tv_nsec -= pause_ns % SECOND_NS;
  return result;
}
