/* A task cannot change its /dev or its mounts, so the table is as trustworthy as its checkpoint. */
#include "identity.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static off_t table_offset(int library) {
  char magic[sizeof TABLE_MAGIC];
  for (off_t offset = 0; pread(library, magic, sizeof magic, offset) == sizeof magic; offset += TABLE_ALIGNMENT) {
    if (memcmp(magic, TABLE_MAGIC, sizeof magic) == 0) return offset;
  }
  return -1;
}

Table *map_table(pid_t process) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/root" IDENTITY_LIBRARY, process);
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
}
