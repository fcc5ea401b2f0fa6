/*
 * Waits for the file `go` in blocked transfers and in wait4, and compares its CPU clocks with their values from before.
 * Prints `same` if nothing shows that it was stopped or moved meanwhile.
 */
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/times.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { BYTES = 1 << 20, FIRST_PIECE = 1000, WORK_MS = 150, MPTCP = 262 };
enum { WRITE, WRITEV, SENDMSG, SENDTO, SENDFILE, SPLICE, RECV, RECVMSG, TRANSFERS };
static char sent[BYTES];
static int ends[TRANSFERS][2];

static bool is_over(void) { return access("go", F_OK) == 0; }

static long clock_ms(clockid_t clock) {
  struct timespec time;
  assert(clock_gettime(clock, &time) == 0);
  return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static long ms_of(struct rusage usage) {
  return (usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000;
}

static long usage_ms(int who) {
  struct rusage usage;
  assert(getrusage(who, &usage) == 0);
  return ms_of(usage);
}

/* The wrappers of a dynamic program do not cover `syscall`. */
static long raw_usage_ms(void) {
  struct rusage usage;
  assert((getauxval(AT_BASE) ? getrusage(RUSAGE_SELF, &usage) : syscall(SYS_getrusage, RUSAGE_SELF, &usage)) == 0);
  return ms_of(usage);
}

static void work(void) {
  while (clock_ms(CLOCK_THREAD_CPUTIME_ID) < WORK_MS) continue;
}

static void watch_clocks(void) {
  long before[8] = {0};
  for (bool is_last = false; !is_last; usleep(5000)) {
    is_last = is_over();
    struct tms ticks;
    long elapsed = times(&ticks);
    long now[] = {clock() / 1000, clock_ms(CLOCK_THREAD_CPUTIME_ID), usage_ms(RUSAGE_SELF), usage_ms(RUSAGE_THREAD),
                  usage_ms(RUSAGE_CHILDREN), 10 * (ticks.tms_utime + ticks.tms_stime), elapsed, raw_usage_ms()};
    for (int at = 0; at < 8; at++) assert(now[at] >= before[at] && now[at] >= WORK_MS - 20);
    memcpy(before, now, sizeof now);
  }
}

static int filled(int fd) {
  assert(write(fd, sent, BYTES) == BYTES);
  return fd;
}

static int filled_pipe(void) {
  int pipe_ends[2];
  assert(pipe(pipe_ends) == 0 && fcntl(pipe_ends[1], F_SETPIPE_SZ, BYTES) == BYTES);
  filled(pipe_ends[1]);
  return pipe_ends[0];
}

static void *transfer(void *which) {
  static char buffers[TRANSFERS][BYTES];
  long kind = (long)which;
  char *received = buffers[kind];
  int fd = ends[kind][1];
  struct iovec pieces[] = {{sent, FIRST_PIECE}, {sent + FIRST_PIECE, BYTES - 2 * FIRST_PIECE}, {sent, 0}, {sent + BYTES - FIRST_PIECE, FIRST_PIECE}};
  if (kind == WRITE) assert(write(fd, sent, BYTES) == BYTES);
  if (kind == WRITEV) assert(writev(fd, pieces, 4) == BYTES);
  if (kind == SENDMSG) assert(sendmsg(fd, &(struct msghdr){.msg_iov = pieces, .msg_iovlen = 4}, 0) == BYTES);
  if (kind == SENDTO) assert(sendto(fd, sent, BYTES, 0, NULL, 0) == BYTES);
  if (kind == SENDFILE) assert(sendfile(fd, filled(memfd_create("sent", 0)), &(off_t){0}, BYTES) == BYTES);
  if (kind == SPLICE) assert(splice(filled_pipe(), NULL, fd, NULL, 2 * BYTES, 0) == BYTES);
  if (kind == RECVMSG) {
    struct iovec halves[] = {{received, BYTES / 2}, {received + BYTES / 2, BYTES / 2}};
    assert(recvmsg(fd, &(struct msghdr){.msg_iov = halves, .msg_iovlen = 2}, MSG_WAITALL) == BYTES && memcmp(received, sent, BYTES) == 0);
  }
  if (kind == RECV) assert(recv(fd, received, BYTES, MSG_WAITALL) == BYTES && memcmp(received, sent, BYTES) == 0);
  close(fd);
  return NULL;
}

/* Reads a little during the wait, so that each stop finds a transfer that has advanced. */
static void *receive(void *which) {
  char piece[4096];
  size_t done = 0;
  for (ssize_t count; (count = read(ends[(long)which][0], piece, sizeof piece)) > 0; done += count) {
    assert(done + count <= BYTES && memcmp(piece, sent + done, count) == 0);
    if (!is_over()) usleep(300000);
  }
  assert(done == BYTES);
  return NULL;
}

static void *reap(void *child) {
  struct rusage usage;
  assert(wait4((long)child, NULL, 0, &usage) == (long)child && ms_of(usage) >= WORK_MS - 20);
  return NULL;
}

static long start_worker(bool waits) {
  pid_t child = fork();
  if (child) return child;
  assert(usage_ms(RUSAGE_SELF) < WORK_MS / 2);
  work();
  if (waits) close(creat("ready", 0600));
  while (waits && !is_over()) usleep(100000);
  _exit(0);
}

int main(void) {
  pthread_t threads[2 * TRANSFERS];
  for (int at = 0; at < BYTES; at++) sent[at] = at % 251;
  /* As Go does. */
  int listener = socket(AF_INET, SOCK_STREAM, MPTCP), status;
  assert(listen(listener >= 0 ? listener : socket(AF_INET, SOCK_STREAM, 0), 1) == 0);
  reap((void *)start_worker(false));
  work();
  long child = start_worker(true);
  for (long kind = 0; kind < TRANSFERS; kind++) {
    assert((kind < SENDMSG ? pipe(ends[kind]) : socketpair(AF_UNIX, SOCK_STREAM, 0, ends[kind])) == 0);
    pthread_create(threads + kind, NULL, transfer, (void *)kind);
    if (kind < RECV) pthread_create(threads + TRANSFERS + kind, NULL, receive, (void *)kind);
    else assert(write(ends[kind][0], sent, FIRST_PIECE) == FIRST_PIECE);
  }
  pthread_create(threads + TRANSFERS + RECV, NULL, reap, (void *)child);
  watch_clocks();
  for (int kind = RECV; kind < TRANSFERS; kind++) assert(write(ends[kind][0], sent + FIRST_PIECE, BYTES - FIRST_PIECE) == BYTES - FIRST_PIECE);
  for (int at = 0; at <= TRANSFERS + RECV; at++) pthread_join(threads[at], NULL);
  assert(usage_ms(RUSAGE_CHILDREN) >= 2 * (WORK_MS - 20));
  /* A later child has none of its parent's time. */
  assert(waitpid(start_worker(false), &status, 0) > 0 && status == 0);
  return puts("same") < 0;
}
