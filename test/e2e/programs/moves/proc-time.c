/* Reads its CPU time from /proc before and after the file `go` appears. Prints `same` unless it has gone back. */
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum { WORK_TICKS = 30 };
static char path[32];

static long used_ticks(void) {
  long user, system;
  FILE *file = fopen(path, "r");
  assert(fscanf(file, "%*d %*s %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %ld %ld", &user, &system) == 2 && fclose(file) == 0);
  return user + system;
}

int main(int count, char **arguments) {
#ifdef FROM_PARTS
  snprintf(path, sizeof path, "/proc/%d/%s", getpid(), arguments[count - 1]);
#else
  (void)count, (void)arguments;
  snprintf(path, sizeof path, "/proc/self/stat");
#endif
  while (used_ticks() < WORK_TICKS) continue;
  close(creat("ready", 0600));
  while (access("go", F_OK) < 0) usleep(20000);
  return puts(used_ticks() >= WORK_TICKS ? "same" : "reset") < 0;
}
