/* same-file [FILE]: uses the calls that the identity library wraps. With FILE, it first waits until that exists. */
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#ifdef __GLIBC__
#include <fts.h>
#endif

static long start_time(void) {
  long start = 0;
  FILE *file = fopen("/proc/self/stat", "r");
  for (int field = 1; field < 22;) field += fgetc(file) == ' ';
  assert(fscanf(file, "%ld", &start) == 1 && fclose(file) == 0);
  return start;
}

static void *wait_for_input(void *pipe) { return (void *)read(*(int *)pipe, (char[1]){0}, 1); }

int main(int count, char **arguments) {
  char path[] = "/tmp/same-file-XXXXXX";
  struct stat before, after;
  long start = start_time();
  assert(fstat(mkstemp(path), &before) == 0);
  while (clock() < CLOCKS_PER_SEC / 10) continue;
  if (count > 1) close(open("ready", O_CREAT, 0600));
  while (count > 1 && access(arguments[1], F_OK) < 0) usleep(100000);
  assert(stat(path, &after) == 0 && before.st_dev == after.st_dev && before.st_ino == after.st_ino);
  assert(start_time() == start && clock() >= CLOCKS_PER_SEC / 10);
#ifdef __GLIBC__
  FTS *tree = fts_open((char *[]){path, NULL}, FTS_PHYSICAL, NULL);
  assert(fts_read(tree)->fts_statp->st_dev == before.st_dev && fts_close(tree) == 0);
#endif
#ifndef __SANITIZE_ADDRESS__
  int ends[2];
  pthread_t reader;
  assert(pipe(ends) == 0 && pthread_create(&reader, NULL, wait_for_input, ends) == 0);
  assert(pthread_cancel(reader) == 0 && pthread_join(reader, NULL) == 0);
#endif
  return puts("same") < 0;
}
