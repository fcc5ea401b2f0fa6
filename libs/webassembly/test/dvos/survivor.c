/*
 * survivor JOURNAL STOP [STEPS]: prints the same lines in every run, until it has done STEPS or the file STOP exists.
 *
 * Each step uses what a second run could not repeat by itself (randomness, clocks, signals, timeouts) and what must not happen
 * twice (appends, a pipe, a connection, children). A lost or repeated effect changes the output.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition)                                                         \
  do {                                                                           \
    if (!(condition)) {                                                          \
      printf("line %d failed: %s (errno %d)\n", __LINE__, #condition, errno);    \
      exit(1);                                                                   \
    }                                                                            \
  } while (0)
#define CELLS 65536
#define BLOCKS 64

static volatile sig_atomic_t signals;
static void count(int signal) { signals += signal == SIGUSR1; }
static uint64_t mix(uint64_t sum, uint64_t value) { return (sum ^ value) * 0x100000001b3 + (sum >> 29); }

static uint64_t nanoseconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000000ull + now.tv_nsec;
}

/* Reads from the pipe how many signals it should have had, and answers over the connection how many it has had. */
static void partner(int requests, struct sockaddr_in *address) {
  int connection = socket(AF_INET, SOCK_STREAM, 0);
  CHECK(connect(connection, (struct sockaddr *)address, sizeof *address) == 0);
  for (int step = 0;; step++) {
    int expected, got;
    while ((got = read(requests, &expected, sizeof expected)) < 0 && errno == EINTR) {}
    if (got == 0) exit(7);
    while (signals < expected) usleep(1000);
    int answer[2] = {step, signals};
    CHECK(send(connection, answer, sizeof answer, 0) == sizeof answer);
  }
}

static void run_child(int step) {
  char text[32];
  snprintf(text, sizeof text, "child %d", step);
  int status, child = fork();
  if (child == 0) execv("/bin/echo", (char *[]){"echo", text, NULL});
  CHECK(child > 0 && waitpid(child, &status, 0) == child && status == 0);
}

int main(int argc, char **argv) {
  setvbuf(stdout, NULL, _IONBF, 0);
  int steps = argc > 3 ? atoi(argv[3]) : INT32_MAX, pid = getpid(), requests[2];
  int journal = open(argv[1], O_RDWR | O_CREAT | O_TRUNC | O_APPEND, 0644);
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t length = sizeof address;
  CHECK(journal >= 0 && pipe(requests) == 0);
  CHECK(bind(listener, (struct sockaddr *)&address, length) == 0 && listen(listener, 1) == 0);
  CHECK(getsockname(listener, (struct sockaddr *)&address, &length) == 0);
  CHECK(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = count}, NULL) == 0);
  int child = fork();
  if (child == 0) {
    close(requests[1]);
    partner(requests[0], &address);
  }
  int connection = accept(listener, NULL, NULL);
  CHECK(child > 0 && connection >= 0);

  static uint64_t *blocks[BLOCKS];
  uint64_t state = 1, written = 0, before = 0;
  int step = 0, sent = 0;
  for (; step < steps && access(argv[2], F_OK) != 0; step++) {
    uint64_t record[2] = {0, nanoseconds()};
    CHECK(record[1] >= before && getentropy(record, sizeof *record) == 0);
    before = record[1];
    written = mix(mix(written, record[0]), record[1]);
    CHECK(write(journal, record, sizeof record) == sizeof record);
    if (step % 50 == 0) CHECK(fsync(journal) == 0);

    uint64_t **block = &blocks[step / 16 % BLOCKS];
    if (*block == NULL) *block = calloc(CELLS, sizeof(uint32_t));
    for (int i = 0; i < 100000; i++) state = (*block)[state % (CELLS / 2)] = mix(state, (*block)[i % (CELLS / 2)] + i);

    if (step % 7 == 0) CHECK(kill(child, SIGUSR1) == 0 && ++sent);
    int answer[2];
    CHECK(write(requests[1], &sent, sizeof sent) == sizeof sent);
    while (poll(&(struct pollfd){connection, POLLIN}, 1, 2) == 0) {}
    CHECK(recv(connection, answer, sizeof answer, MSG_WAITALL) == sizeof answer);
    if (step % 10 == 0) run_child(step);
    printf("%d %016llx %d %d\n", step, (unsigned long long)state, answer[0], answer[1]);
  }

  int status;
  char rest;
  close(requests[1]);
  CHECK(waitpid(child, &status, 0) == child && WEXITSTATUS(status) == 7 && read(connection, &rest, 1) == 0);
  uint64_t found = 0, value;
  CHECK(lseek(journal, 0, SEEK_CUR) == 16 * step && lseek(journal, 0, SEEK_SET) == 0);
  FILE *records = fdopen(journal, "r");
  while (fread(&value, sizeof value, 1, records) == 1) found = mix(found, value);
  CHECK(found == written && getpid() == pid);
  printf("%d steps\n", step);
}
