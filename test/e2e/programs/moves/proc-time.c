/* Reads its CPU time from /proc before and after the file `go` appears. Prints `same` unless it has gone back. */
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum { WORK_TICKS = 30 };

static long used_ticks(void) {
  long user, system;
  FILE *file = fopen("/proc/self/stat", "r");
  assert(fscanf(file, "%*d %*s %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %ld %ld", &user, &system) == 2 && fclose(file) == 0);
  return user + system;
}

int main(void) {
  while (used_ticks() < WORK_TICKS) continue;
  close(creat("ready", 0600));
  while (access("go", F_OK) < 0) usleep(20000);
  return puts(used_ticks() >= WORK_TICKS ? "same" : "reset") < 0;
}
