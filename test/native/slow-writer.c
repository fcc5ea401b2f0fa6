/*
 * slow-writer WAY FILE: begins to overwrite the first 64 KiB of FILE, prints a line, and finishes when its input ends.
 *
 *     open       has only opened the file
 *     mapping    has written to each page of a shared mapping, and closed the descriptor
 *     write      is in the middle of one write(2), whose second half waits for a page fault
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SIZE = 65536 };

static void pause_until_input_ends(void) {
  puts("begun");
  fflush(stdout);
  while (getchar() != EOF) continue;
}

/* Closing the descriptor resolves the fault with zeros. */
static void *hold_fault(void *faults) {
  struct uffd_msg fault;
  if (read(*(int *)faults, &fault, sizeof fault) < 0) err(1, "userfaultfd");
  pause_until_input_ends();
  close(*(int *)faults);
  return NULL;
}

int main(int count, char **arguments) {
  int file = count == 3 ? open(arguments[2], O_RDWR) : -1;
  if (file < 0) err(2, "usage: slow-writer WAY FILE");
  if (!strcmp(arguments[1], "open")) {
    pause_until_input_ends();
  } else if (!strcmp(arguments[1], "mapping")) {
    char *bytes = mmap(NULL, SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    close(file);
    memset(bytes, 'a', SIZE);
    pause_until_input_ends();
    memset(bytes, 'b', SIZE);
  } else {
    char *bytes = mmap(NULL, SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    memset(bytes, 'a', SIZE / 2);
    int faults = syscall(SYS_userfaultfd, 0);
    struct uffdio_register half = {.range = {(unsigned long)bytes + SIZE / 2, SIZE / 2}, .mode = UFFDIO_REGISTER_MODE_MISSING};
    if (ioctl(faults, UFFDIO_API, &(struct uffdio_api){.api = UFFD_API}) < 0 || ioctl(faults, UFFDIO_REGISTER, &half) < 0) err(1, "userfaultfd");
    pthread_t holder;
    pthread_create(&holder, NULL, hold_fault, &faults);
    return write(file, bytes, SIZE) != SIZE;
  }
  return 0;
}
