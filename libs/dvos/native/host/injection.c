#include "injection.h"

#ifdef __x86_64__
#include "../identity/table.h"

#include <elf.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Older headers lack this. */
enum { FIXED_IF_FREE = 0x100000 };
/* A stub page is a private copy of this part of the library's file, by which it is recognized later. */
enum { STUB_OFFSET = PAGE_BYTES };
/* The signals that Go's runtime catches, as in task-processes.ts. */
static const uint64_t GO_SIGNALS = 0xfffffffc04400000;

static unsigned kind_of(const char *access, uint64_t offset, const char *name) {
  bool is_code = strcmp(access, "r-xp") == 0;
  if (strstr(name, IDENTITY_FOLDER "/identity") == name) return !is_code ? LIBRARY_DATA : offset == STUB_OFFSET ? STUB_PAGE : LIBRARY_CODE;
  if (strcmp(name, TRANSFERS_LIBRARY) == 0) return ADDED_CODE;
  if (strcmp(name, "[stack]") == 0 || strcmp(name, "[heap]") == 0) return GROWING_REGION;
  if (strcmp(name, "[vdso]") == 0) return VDSO_CODE;
  return is_code ? PROGRAM_CODE : access[0] == 'r' && access[2] == 'x' ? CHANGING_CODE : OTHER_REGION;
}

AddressSpace read_address_space(pid_t thread) {
  char path[32], access[5], *line = NULL, *list = NULL;
  size_t room = 0, bytes = 0;
  snprintf(path, sizeof path, "/proc/%d/maps", thread);
  FILE *maps = fopen(path, "re"), *found = open_memstream(&list, &bytes);
  uint64_t code_end = 0;
  while (maps && found && getline(&line, &room, maps) > 0) {
    Region region;
    uint64_t offset;
    int name = 0;
    line[strcspn(line, "\n")] = 0;
    if (sscanf(line, "%lx-%lx %4s %lx %*s %*s %n", &region.start, &region.end, access, &offset, &name) < 4) continue;
    region.kind = kind_of(access, offset, line + name);
    if (region.kind == OTHER_REGION && region.start == code_end && offset > 0 && strcmp(access, "r--p") == 0) region.kind = CONSTANTS;
    if (region.kind == PROGRAM_CODE) code_end = region.end;
    fwrite(&region, sizeof region, 1, found);
  }
  if (maps) fclose(maps);
  if (found) fclose(found);
  free(line);
  return (AddressSpace){thread, (Region *)list, bytes / sizeof(Region)};
}

const Region *find_region(const AddressSpace *space, unsigned kind) {
  for (size_t at = 0; at < space->count; at++) {
    if (space->regions[at].kind == kind) return space->regions + at;
  }
  return NULL;
}

bool bypasses_wrappers(const AddressSpace *space) {
  return !find_region(space, LIBRARY_DATA) || (proc_number(space->thread, "status", "SigCgt: %llx") & GO_SIGNALS) == GO_SIGNALS;
}

/* Returns the address, or 0. */
static uint64_t map_library(pid_t thread, const char *name, uint64_t address, size_t bytes, off_t offset) {
  long fd = remote_call(thread, SYS_openat, AT_FDCWD, DATA_ADDRESS, O_RDONLY | O_CLOEXEC, name, strlen(name) + 1);
  if (fd < 0) return 0;
  const long arguments[] = {address, bytes, PROT_READ | PROT_EXEC, MAP_PRIVATE | (address ? FIXED_IF_FREE : 0), fd, offset};
  long mapped = remote_call_with(thread, SYS_mmap, arguments, NULL, 0, NULL);
  remote_call(thread, SYS_close, fd, 0, 0, NULL, 0);
  return mapped < 0 ? 0 : mapped;
}

uint64_t library_entry(const AddressSpace *space, unsigned kind, int entry) {
  const char *name = kind == ADDED_CODE ? TRANSFERS_LIBRARY : IDENTITY_LIBRARY;
  char path[64], magic[sizeof ENTRIES_MAGIC];
  Elf64_Ehdr header;
  Elf64_Phdr code;
  /* A process in a container may have loaded another build than the task's, whose entries lie elsewhere. */
  const Region *mapped = find_region(space, kind);
  uint64_t base = mapped ? mapped->start : 0;
  snprintf(path, sizeof path, "/proc/%d/%s%s", space->thread, mapped ? "mem" : "root", mapped ? "" : name);
  int library = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (library < 0) return 0;
  bool has_entries = pread(library, &header, sizeof header, base) == sizeof header && pread(library, &code, sizeof code, base + header.e_phoff) == sizeof code &&
                     pread(library, magic, sizeof magic, base + header.e_entry) == sizeof magic && memcmp(magic, ENTRIES_MAGIC, sizeof magic) == 0;
  close(library);
  if (!has_entries) return 0;
  if (!mapped) base = map_library(space->thread, name, 0, code.p_filesz, 0);
  return base ? base + header.e_entry + entry : 0;
}

bool map_stub_page(pid_t thread, uint64_t address) { return map_library(thread, IDENTITY_LIBRARY, address, PAGE_BYTES, STUB_OFFSET) == address; }
#endif
