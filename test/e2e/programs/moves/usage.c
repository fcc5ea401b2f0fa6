/* Works in itself and in children, and waits for the file `go`. Prints `same` if every call still reports that work, and only once. */
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PAGES = 8192, PAGE_BYTES = 4096, SLEEPS = 2000, WRITTEN_BYTES = 1 << 20 };
enum { ENDED, ZOMBIE, RUNNING, RUNNING_FOR_WAITID, CHILDREN };

static void await(const char *name) {
  while (access(name, F_OK) < 0) usleep(500000);
}

static void work(void) {
  char *memory = mmap(NULL, PAGES * PAGE_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), name[] = "data-XXXXXX";
  madvise(memory, PAGES * PAGE_BYTES, MADV_NOHUGEPAGE);
  memset(memory, 1, PAGES * PAGE_BYTES);
  int fd = mkstemp(name);
  assert(write(fd, memory, WRITTEN_BYTES) == WRITTEN_BYTES && close(fd) == 0 && munmap(memory, PAGES * PAGE_BYTES) == 0);
  for (int count = 0; count < SLEEPS; count++) usleep(100);
}

/* A file system in memory counts no blocks, so `blocks` is what one `work` has caused before any move. */
static void expect_works(const char *source, const struct rusage *usage, int works, long blocks) {
  int wrong = 0;
  wrong |= usage->ru_minflt < works * PAGES || usage->ru_minflt >= (works + 1) * PAGES;
  wrong |= usage->ru_nvcsw < works * SLEEPS * 9 / 10 || usage->ru_nvcsw >= (works + 1) * SLEEPS + works * SLEEPS / 2;
  wrong |= usage->ru_oublock < works * blocks / 2 || usage->ru_oublock > works * blocks * 3 / 2 + 64;
  wrong |= usage->ru_maxrss < PAGES * PAGE_BYTES / 1024 * 9 / 10;
  if (wrong) printf("%s: %ld faults, %ld switches, %ld blocks, %ld KiB\n", source, usage->ru_minflt, usage->ru_nvcsw, usage->ru_oublock, usage->ru_maxrss);
}

/* A number of the file `name` beside the process's `stat`. */
static long number_in(const char *stat, const char *name, const char *label) {
  char text[8192] = "", *path;
  assert(asprintf(&path, "%.*s%s", (int)(strrchr(stat, '/') + 1 - stat), stat, name) > 0 && read(open(path, O_RDONLY), text, sizeof text - 1) > 0);
  return atol(strstr(text, label) + strlen(label));
}

/* The argument is the path of its `stat` in /proc, which must not be in the code of a static program that is to move. */
int main(int count, char **arguments) {
  assert(count == 2);
  pid_t children[CHILDREN];
  struct rusage usage;
  siginfo_t event;
  for (int kind = 0; kind < CHILDREN; kind++) {
    if ((children[kind] = fork()) == 0) {
      work();
      if (kind >= RUNNING) close(creat(kind == RUNNING ? "first" : "second", 0600)), await("go");
      _exit(0);
    }
  }
  work();
  assert(wait4(children[ENDED], NULL, 0, &usage) > 0 && waitid(P_PID, children[ZOMBIE], &event, WEXITED | WNOWAIT) == 0);
  long blocks = usage.ru_oublock, faults, reaped_faults;
  await("first");
  await("second");
  long virtual_peak = number_in(arguments[1], "status", "VmPeak:");
  close(creat("ready", 0600));
  await("go");
  long peaks[] = {number_in(arguments[1], "status", "VmPeak:"), number_in(arguments[1], "status", "VmHWM:")};
  long switches = number_in(arguments[1], "status", "\nvoluntary_ctxt_switches:");
  if (peaks[0] != virtual_peak || peaks[1] < PAGES * PAGE_BYTES / 1024 * 9 / 10 || switches < SLEEPS * 9 / 10 || switches >= 2 * SLEEPS)
    printf("status: %ld of %ld KiB, %ld KiB, %ld switches\n", peaks[0], virtual_peak, peaks[1], switches);
  assert(getrusage(RUSAGE_SELF, &usage) == 0);
  expect_works("self", &usage, 1, blocks);
  assert(getrusage(RUSAGE_THREAD, &usage) == 0);
  expect_works("thread", &usage, 1, blocks);
  assert(getrusage(RUSAGE_CHILDREN, &usage) == 0);
  expect_works("ended child", &usage, 1, blocks);
  assert(wait4(children[ZOMBIE], NULL, 0, &usage) > 0);
  expect_works("zombie", &usage, 1, blocks);
  assert(wait4(children[RUNNING], NULL, 0, &usage) > 0);
  expect_works("wait4", &usage, 1, blocks);
#ifdef STATIC
  /* As Go waits since 1.23. */
  assert(syscall(SYS_waitid, P_PID, children[RUNNING_FOR_WAITID], &event, WEXITED, &usage) == 0);
#else
  assert(wait3(NULL, 0, &usage) == children[RUNNING_FOR_WAITID]);
#endif
  expect_works("last child", &usage, 1, blocks);
  assert(getrusage(RUSAGE_CHILDREN, &usage) == 0);
  expect_works("all children", &usage, CHILDREN, blocks);
  assert(fscanf(fopen(arguments[1], "r"), "%*d %*s %*c %*d %*d %*d %*d %*d %*u %ld %ld", &faults, &reaped_faults) == 2);
  if (faults / PAGES != 1 || reaped_faults != usage.ru_minflt) printf("stat: %ld and %ld faults\n", faults, reaped_faults);
  long written = number_in(arguments[1], "io", "wchar:");
  if (written / WRITTEN_BYTES != 1 + CHILDREN) printf("io: %ld bytes\n", written);
  return puts("same") < 0;
}
