/* Makes the unusual call that its argument names until the file `go` exists. Prints `same` if nothing shows that it was stopped or moved. */
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { WORK_MS = 100, RANDOM_BYTES = 1 << 24 };
typedef int Clock(clockid_t clock, struct timespec *time);
static int ends[2];

static void mark(const char *name) { assert(mknod(name, 0600, 0) == 0); }
static bool has(const char *name) { return access(name, F_OK) == 0; }

static void await(const char *name) {
  while (!has(name)) usleep(20000);
}

static long cpu_ms(Clock *clock) {
  struct timespec time;
  assert(clock(CLOCK_PROCESS_CPUTIME_ID, &time) == 0);
  return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static void work(void) {
  while (cpu_ms(clock_gettime) < WORK_MS) continue;
}

static void keep_time(Clock *clock) {
  work();
  mark("ready");
  await("go");
  assert(cpu_ms(clock) >= WORK_MS);
}

/* Puts x86-64 code in memory without a file. */
static void *generated(const unsigned char *code, size_t bytes, int protection) {
  void *page = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  assert(mprotect(memcpy(page, code, bytes), 4096, PROT_READ | PROT_EXEC | protection) == 0);
  return page;
}

static Clock *generated_clock(int protection) {
  static const unsigned char CODE[] = {0xb8, SYS_clock_gettime, 0, 0, 0, 0x0f, 0x05, 0xc3};
  return generated(CODE, sizeof CODE, protection);
}

/* Has the instructions with which glibc 2.41 calls wait4, whatever its own C library: xor r9d, push, xor r8d, call. */
static void wait_for_child(void) {
  static const unsigned char CODE[] = {0x45, 0x31, 0xc9, 0x6a, SYS_wait4, 0x45, 0x31, 0xc0, 0xe8, 0, 0, 0, 0};
  generated(CODE, sizeof CODE, 0);
  int status;
  if (fork() == 0) keep_time(clock_gettime), _exit(0);
  assert(wait(&status) > 0 && status == 0);
}

/* The code appears after the first move. */
static void load_late(void) {
  work();
  mark("ready");
  await("moved");
  Clock *clock = generated_clock(0);
  mark("loaded");
  await("go");
  assert(cpu_ms(clock) >= WORK_MS);
}

/* The test makes the next pid that of the first child. */
static void reuse_pid(void) {
  pid_t first = fork();
  if (first == 0) work(), mark("ready"), await("moved"), _exit(0);
  assert(waitpid(first, NULL, 0) == first);
  FILE *pid = fopen("pid", "w");
  assert(fprintf(pid, "%d", first) > 0 && fclose(pid) == 0);
  mark("reaped");
  await("go");
  int status;
  pid_t second = fork();
  if (second == 0) _exit(cpu_ms(clock_gettime) >= WORK_MS / 2);
  struct rusage usage;
  assert(second == first && getrusage(RUSAGE_CHILDREN, &usage) == 0);
  assert((usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000 >= WORK_MS - 20);
  assert(wait4(-1, &status, 0, &usage) == second && status == 0);
  assert((usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000 < WORK_MS / 2);
}

/* Leaves room for CRIU's own code, but not for the library. */
static void use_all_addresses(void) {
  rlim_t pages;
  FILE *sizes = fopen("/proc/self/statm", "r");
  assert(fscanf(sizes, "%lu", &pages) == 1 && fclose(sizes) == 0);
  assert(setrlimit(RLIMIT_AS, &(struct rlimit){4096 * pages + (1 << 20), RLIM_INFINITY}) == 0);
  keep_time(clock_gettime);
}

static void read_random(const char *name) {
  static char bytes[RANDOM_BYTES];
  int device = open("/dev/urandom", O_RDONLY);
  mark("ready");
  while (!has("go")) {
    if (strcmp(name, "random-call") == 0) assert(getrandom(bytes, sizeof bytes, 0) == sizeof bytes);
    else if (strcmp(name, "random-read") == 0) assert(read(device, bytes, sizeof bytes) == sizeof bytes);
    else if (strcmp(name, "random-pread") == 0) assert(pread(device, bytes, sizeof bytes, 0) == sizeof bytes);
    else assert(preadv(device, &(struct iovec){bytes, sizeof bytes}, 1, 0) == sizeof bytes);
  }
}

static void *send_twice(void *unused) {
  assert(write(ends[0], "1", 1) == 1);
  /* The first byte has been read when the receiver waits for the second. */
  while (recv(ends[1], &(char){0}, 1, MSG_PEEK | MSG_DONTWAIT) == 1) usleep(1000);
  mark("ready");
  await("go");
  assert(write(ends[0], "2", 1) == 1);
  return unused;
}

static void receive_with_control(void) {
  char bytes[2], control[64];
  struct msghdr message = {.msg_iov = &(struct iovec){bytes, 2}, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
  assert(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  pthread_create(&(pthread_t){0}, NULL, send_twice, NULL);
  assert(recvmsg(ends[1], &message, MSG_WAITALL) == 2);
}

static void receive_without_descriptor(void) {
  assert(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 && setrlimit(RLIMIT_NOFILE, &(struct rlimit){16, 128}) == 0);
  while (dup(1) >= 0) continue;
  pthread_create(&(pthread_t){0}, NULL, send_twice, NULL);
  assert(recv(ends[1], (char[2]){0}, 2, MSG_WAITALL) == 2 && dup(1) < 0);
}

static void *exit_at_end(void *unused) {
  await("go");
  assert(write(1, "same\n", 5) == 5);
  _exit(0);
  return unused;
}

static void wait_for_events(void) {
  aio_context_t context = 0;
  struct io_event events[2];
  assert(syscall(SYS_io_setup, 2, &context) == 0);
  pthread_create(&(pthread_t){0}, NULL, exit_at_end, NULL);
  mark("ready");
  assert(syscall(SYS_io_getevents, context, 2, 2, events, NULL) == 2);
}

int main(int count, char **arguments) {
  assert(count == 2);
  const char *name = arguments[1];
  if (strcmp(name, "late-code") == 0) load_late();
  else if (strcmp(name, "writable-code") == 0) keep_time(generated_clock(PROT_WRITE));
  else if (strcmp(name, "wait4") == 0) wait_for_child();
  else if (strcmp(name, "reused-pid") == 0) reuse_pid();
  else if (strcmp(name, "no-descriptor") == 0) receive_without_descriptor();
  else if (strcmp(name, "no-addresses") == 0) use_all_addresses();
  else if (strstr(name, "random-")) read_random(name);
  else if (strcmp(name, "events") == 0) wait_for_events();
  else receive_with_control();
  return puts("same") < 0;
}
