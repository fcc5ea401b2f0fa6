/*
 * Files as processes on three nodes see them. They tell each other of their writes by messages, which pass no server, so a
 * stale cache or follower shows. Goes on until /stop is there; the exit code is the line of what was wrong.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../../sdk/dvos.h"

#define MUST(condition) ((condition) ? (void)0 : exit(__LINE__))
#define NUMBERS 40000

static int next(int fd) {
  int number = -1;
  MUST(read(fd, &number, sizeof number) == sizeof number);
  return number;
}

static int first(int fd) {
  int number = -1;
  MUST(pread(fd, &number, sizeof number, 0) == sizeof number);
  return number;
}

static void reap(int child) {
  int32_t status;
  MUST(dvos_wait(child, 0, &status) == child);
  if (status != 0) exit(DVOS_WEXITSTATUS(status) ?: 255);
}

/* A position that has moved in the cache goes along to another node, and is shared with a child. */
static void positions(void) {
  static int numbers[NUMBERS];
  for (int i = 0; i < NUMBERS; i++) numbers[i] = i;
  int fd = open("/numbers", O_CREAT | O_WRONLY, 0644), i = 0, node = dvos_node_index();
  MUST(write(fd, numbers, sizeof numbers) == sizeof numbers);
  fd = open("/numbers", O_RDONLY);
  for (int step = 1; step <= 4; step++) {
    MUST(dvos_migrate((node + step) % 3) >= 0);
    for (int count = 0; count < 100; count++) MUST(next(fd) == i++);
    i += 8000;
    MUST(lseek(fd, 8000 * sizeof i, SEEK_CUR) == i * sizeof i);
  }
  int child = dvos_fork();
  if (child == 0) exit(next(fd) == i ? 0 : __LINE__);
  reap(child);
  MUST(next(fd) == i + 1);
  MUST(dvos_migrate(node) >= 0);
}

/* Each round has a new file, as one that was just recalled is not cached for a while. */
static void reader(int writer) {
  dvos_message message = {0};
  for (int round = 1;; round++) {
    MUST(dvos_sendrec(writer, &message) == 0);
    if (message.type == 0) exit(0);
    int cached = open("/data", O_RDONLY), uncached = open("/data", O_RDWR);
    MUST(first(uncached) == -round && first(cached) == -round);
    MUST(dvos_sendrec(writer, &message) == 0);
    MUST(first(cached) == round && first(uncached) == round);
    close(cached);
    close(uncached);
  }
}

/* Writes the number once the reader waits, and tells it. */
static void publish(int number, int is_new) {
  static int fd = -1;
  dvos_message message;
  MUST(dvos_receive(DVOS_ANY, &message) == 0);
  if (is_new) {
    close(fd);
    unlink("/data");
    fd = open("/data", O_CREAT | O_WRONLY, 0644);
  }
  MUST(pwrite(fd, &number, sizeof number, 0) == sizeof number);
  message.type = number != 0;
  MUST(dvos_send(message.source, &message) == 0);
}

/* Stops itself; when it is continued, it writes and exits. */
static void last_write(void) {
  int fd = open("/last", O_CREAT | O_WRONLY, 0644);
  MUST(dvos_kill(dvos_getpid(), DVOS_SIGSTOP) == 0);
  MUST(write(fd, "last", 4) == 4);
  exit(0);
}

/* @param argv the index of the reader's node; without it, last_write */
int main(int argc, char **argv) {
  if (argc == 1) last_write();
  positions();
  /* The parent reads, so that its verdict is the program's. */
  int32_t ends[2];
  MUST(dvos_pipe(ends, 0) == 0);
  if (dvos_fork() != 0) {
    MUST(dvos_migrate(atoi(argv[1])) >= 0);
    reader(next(ends[0]));
  }
  int self = dvos_endpoint();
  MUST(write(ends[1], &self, sizeof self) == sizeof self);
  for (int round = 1; access("/stop", F_OK) != 0; round++) {
    publish(-round, 1);
    publish(round, 0);
    MUST(write(1, ".", 1) == 1);
  }
  publish(0, 0);
}
