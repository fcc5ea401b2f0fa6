/* A task cannot change its /dev or its mounts, so the table is as trustworthy as its checkpoint. */
#include "identity.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

static off_t table_offset(int library) {
  char magic[sizeof TABLE_MAGIC];
  for (off_t offset = 0; pread(library, magic, sizeof magic, offset) == sizeof magic; offset += TABLE_ALIGNMENT) {
    if (memcmp(magic, TABLE_MAGIC, sizeof magic) == 0) return offset;
  }
  return -1;
}

/* In a library of release 0.5.0, other data follows the shorter table. */
static off_t table_bytes(int library, off_t offset) {
  char magic[sizeof USAGE_MAGIC] = "";
  bool is_read = pread(library, magic, sizeof magic, offset + offsetof(Table, usage_magic)) > 0;
  return is_read && memcmp(magic, USAGE_MAGIC, sizeof magic) == 0 ? sizeof(Table) : offsetof(Table, usage_magic);
}

/* Holes are skipped, since they would take memory. */
void copy_table(const char *from, const char *to) {
  int target = open(to, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
  if (target < 0) return;
  int source = open(from, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
  off_t start = table_offset(source), target_start = table_offset(target);
  off_t end = start + MIN(table_bytes(source, start), table_bytes(target, target_start));
  char page[TABLE_ALIGNMENT];
  for (off_t at = start; start >= 0 && target_start >= 0 && (at = lseek(source, at, SEEK_DATA)) >= 0 && at < end; at += sizeof page) {
    ssize_t count = pread(source, page, end - at < TABLE_ALIGNMENT ? end - at : TABLE_ALIGNMENT, at);
    if (count <= 0 || pwrite(target, page, count, target_start + at - start) != count) break;
  }
  close(source);
  close(target);
}

static pid_t mapped_process;

Table *map_table(pid_t process, const char *name) {
  char path[64];
  mapped_process = process;
  snprintf(path, sizeof path, "/proc/%d/root%s", process, name);
  int library = open(path, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
  if (library < 0) return NULL;
  off_t offset = table_offset(library), lead = offset % getpagesize();
  char *start = offset < 0 ? MAP_FAILED : mmap(NULL, lead + sizeof(Table), PROT_READ | PROT_WRITE, MAP_SHARED, library, offset - lead);
  close(library);
  return start == MAP_FAILED ? NULL : (Table *)(start + lead);
}

void unmap_table(Table *table) {
  size_t lead = (uintptr_t)table % getpagesize();
  munmap((char *)table - lead, lead + sizeof *table);
  char from[64], to[64];
  snprintf(from, sizeof from, "/proc/%d/root" IDENTITY_LIBRARY, mapped_process);
  for (int is_musl = 0; is_musl <= 1; is_musl++) {
    snprintf(to, sizeof to, "/proc/%d/root%s", mapped_process, is_musl ? MUSL_CONTAINER_LIBRARY : GLIBC_CONTAINER_LIBRARY);
    copy_table(from, to);
  }
}
