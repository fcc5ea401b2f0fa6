/* Reads arbitrary bytes as the list of inodes that ends a checkpoint's archive. The first byte of an input is the number of entries. */
#define _GNU_SOURCE
#include <err.h>
#include <setjmp.h>
#include <stdlib.h>
#include <sys/mman.h>

/* The program ends after one list, so it frees nothing. */
static void *allocations[2];
static size_t allocation_count;
static jmp_buf refusal;
#define calloc(count, size) (allocations[allocation_count++] = calloc(count, size))
#define errx(...) longjmp(refusal, 1)
#define main inodes_main
#include "host/inodes.c"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
  static int archive;
  if (!archive) assert(dup2(archive = memfd_create("archive", 0), STDIN_FILENO) == STDIN_FILENO);
  if (length == 0) return 0;
  Trailer trailer = {.bytes = length - 1, .count = bytes[0]};
  memcpy(trailer.magic, MAGIC, sizeof trailer.magic);
  assert(ftruncate(archive, 0) == 0 && pwrite(archive, bytes + 1, length - 1, 0) == (ssize_t)length - 1);
  assert(pwrite(archive, &trailer, sizeof trailer, length - 1) == sizeof trailer);
  Entry *entries = NULL;
  if (!setjmp(refusal)) {
    for (size_t at = read_entries(&entries); at-- > 0;) {
      assert(strlen(entries[at].path) < length);
      assert(entries[at].type != 'l' || strlen(entries[at].target) < length);
    }
  }
  while (allocation_count > 0) free(allocations[--allocation_count]);
  return 0;
}
