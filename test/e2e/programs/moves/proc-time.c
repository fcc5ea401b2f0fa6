/*
 * Reads its CPU time from /proc before and after the file `go` appears. Prints `same` unless it has gone back or stood still.
 * With RELATIVE, its code has no path that DRVS recognizes.
 */
#include <assert.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

enum { WORK_TICKS = 30 };
static char path[32];
#ifdef AS_BUSYBOX
const char banner[] = "BusyBox v1";
#endif

static long ticks_in(const char *text) {
  long user, system;
  assert(sscanf(text, "%*d %*s %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %ld %ld", &user, &system) == 2);
  return user + system;
}

static long used_ticks(void) {
  char text[512];
  FILE *file = fopen(path, "r");
  assert(fgets(text, sizeof text, file) && fclose(file) == 0);
  return ticks_in(text);
}

/* Each way of reading an open file again must show the time that has been used meanwhile. */
static bool advances(int fd, bool seeks) {
  char text[512] = "";
  long wanted = used_ticks() + 2;
  while (used_ticks() < wanted) continue;
  assert(seeks ? lseek(fd, 0, SEEK_SET) == 0 && read(fd, text, sizeof text - 1) > 0 : pread(fd, text, sizeof text - 1, 0) > 0);
  return ticks_in(text) >= wanted;
}

int main(int count, char **arguments) {
  (void)count, (void)arguments;
#if defined FROM_PARTS
  snprintf(path, sizeof path, "/proc/%d/%s", getpid(), arguments[count - 1]);
#elif defined FROM_ROOT
  snprintf(path, sizeof path, "%s/%d/stat", count > 1 ? arguments[1] : "/proc", getpid());
#elif defined RELATIVE
  snprintf(path, sizeof path, "%s/self/%s", arguments[1], arguments[2]);
#else
  snprintf(path, sizeof path, "/proc/self/stat");
#endif
  while (used_ticks() < WORK_TICKS) continue;
  close(creat("ready", 0600));
  while (access("go", F_OK) < 0) usleep(20000);
  int fd = open(path, O_RDONLY);
  return puts(used_ticks() >= WORK_TICKS && advances(fd, true) && advances(fd, false) ? "same" : "reset") < 0;
}
