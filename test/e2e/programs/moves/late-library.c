/* A static program that loads a second C library once the file `go` exists. Prints `same` if that library sees all its CPU time. */
#include <assert.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/times.h>
#include <time.h>
#include <unistd.h>

enum { WORK_MS = 300, TICK_MS = 10 };
#define LATE(name) ((__typeof__(&name))dlsym(library, #name))

int main(void) {
  while (clock() < WORK_MS * 1000) continue;
  close(creat("ready", 0600));
  while (access("go", F_OK) < 0) usleep(20000);
  void *library = dlopen("libc.so.6", RTLD_NOW);
  struct rusage usage;
  struct tms ticks;
  assert(library && LATE(getrusage)(RUSAGE_SELF, &usage) == 0 && LATE(times)(&ticks) != -1);
  long ms = (usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000;
  assert(ms >= WORK_MS - TICK_MS && (ticks.tms_utime + ticks.tms_stime + 2) * TICK_MS >= WORK_MS && LATE(clock)() >= WORK_MS * 1000);
  return puts("same") < 0;
}
