/*
 * The loaders of glibc and musl recognize a loaded library by its real device and inode. After a restore, dlopen would load a second
 * copy of one, or return the library whose former numbers another file now has. So the numbers in the loader's records are renewed.
 * Their place is private to the loader, and a dump finds it by their values. A process that misleads this changes only its own memory.
 */
#include "identity.h"

#include <link.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>

/* glibc's record has about 1,200 bytes. */
enum { MAX_RECORD_BYTES = 1536, MAX_LIBRARIES = 8192, MAX_HEADERS = 64, MAX_DYNAMIC_ENTRIES = 512 };

typedef struct {
  int64_t pid;
  /* The address of the two numbers, and one at which the library's file is mapped. */
  uint64_t numbers, mapped;
} Library;

typedef struct {
  uint64_t start, end;
} Mapping;

/* Returns the number of bytes up to the first unmapped page. */
static size_t peek(pid_t process, uint64_t address, void *into, size_t bytes) {
  ssize_t count = process_vm_readv(process, &(struct iovec){into, bytes}, 1, &(struct iovec){(void *)address, bytes}, 1, 0);
  return count < 0 ? 0 : count;
}

static int by_address(const void *address, const void *mapping) {
  return (*(const uint64_t *)address >= ((const Mapping *)mapping)->end) - (*(const uint64_t *)address < ((const Mapping *)mapping)->start);
}

static const Mapping *mapping_at(pid_t process, uint64_t address) {
  static pid_t listed;
  static char *list;
  static size_t bytes;
  if (listed != process) {
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/maps", listed = process);
    free(list);
    list = NULL, bytes = 0;
    FILE *maps = fopen(path, "re"), *found = open_memstream(&list, &bytes);
    for (Mapping each; maps && found && fscanf(maps, "%lx-%lx%*[^\n]", &each.start, &each.end) == 2;) fwrite(&each, sizeof each, 1, found);
    if (maps) fclose(maps);
    if (found) fclose(found);
  }
  return list ? bsearch(&address, list, bytes / sizeof(Mapping), sizeof(Mapping), by_address) : NULL;
}

static bool read_numbers(pid_t process, uint64_t mapped, uint64_t numbers[2]) {
  const Mapping *mapping = mapping_at(process, mapped);
  if (!mapping) return false;
  char link[64];
  struct stat status;
  snprintf(link, sizeof link, "map_files/%lx-%lx", mapping->start, mapping->end);
  if (!identify_file(process, link, &status)) return false;
  numbers[0] = status.st_dev, numbers[1] = status.st_ino;
  return true;
}

/* Finds the loader's list as a debugger does. Returns 0 for a static program. */
static uint64_t first_record(pid_t process) {
  ElfW(Phdr) headers[MAX_HEADERS];
  uint64_t address = auxiliary_value(process, AT_PHDR), count = auxiliary_value(process, AT_PHNUM), base = 0, dynamic = 0;
  for (size_t at = 0, known = peek(process, address, headers, sizeof headers) / sizeof *headers; at < count && at < known; at++) {
    if (headers[at].p_type == PT_PHDR) base = address - headers[at].p_vaddr;
    if (headers[at].p_type == PT_DYNAMIC) dynamic = base + headers[at].p_vaddr;
  }
  ElfW(Dyn) entry;
  for (int at = 0; at < MAX_DYNAMIC_ENTRIES && peek(process, dynamic + at * sizeof entry, &entry, sizeof entry) && entry.d_tag != DT_NULL; at++) {
    struct r_debug debug;
    if (entry.d_tag == DT_DEBUG && peek(process, entry.d_un.d_ptr, &debug, sizeof debug) == sizeof debug) return (uint64_t)debug.r_map;
  }
  return 0;
}

bool save_libraries(Table *table, FILE *image, FILE *facts) {
  (void)table, (void)facts;
  for (const Process *process = processes; process < processes + process_count; process++) {
    union {
      struct link_map head;
      char bytes[MAX_RECORD_BYTES];
    } record;
    uint64_t address = first_record(process->host_pid), numbers[2];
    for (int count = 0; address && count < MAX_LIBRARIES; count++, address = (uint64_t)record.head.l_next) {
      size_t bytes = peek(process->host_pid, address, &record, sizeof record);
      if (bytes < sizeof record.head) break;
      uint64_t mapped = (uint64_t)record.head.l_ld;
      const char *found = read_numbers(process->host_pid, mapped, numbers) ? memmem(&record, bytes, numbers, sizeof numbers) : NULL;
      if (found) fwrite(&(Library){process->pid, address + (found - record.bytes), mapped}, sizeof(Library), 1, image);
    }
  }
  return true;
}

bool restore_libraries(Table *table, FILE *image, FILE *facts) {
  (void)table, (void)facts;
  for (Library library; fread(&library, sizeof library, 1, image) == 1;) {
    pid_t process = host_pid_of(library.pid);
    uint64_t numbers[2];
    if (!read_numbers(process, library.mapped, numbers)) continue;
    /* This fails for a record that the loader has made read-only, which then keeps its numbers. */
    process_vm_writev(process, &(struct iovec){numbers, sizeof numbers}, 1, &(struct iovec){(void *)library.numbers, sizeof numbers}, 1, 0);
  }
  return true;
}
