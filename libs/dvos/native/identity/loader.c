/*
 * Finds the functions that this library wraps, in the loader's list of objects. dlsym would take a lock, call the allocator that is
 * just initializing itself, and need libdl before glibc 2.34.
 */
#include "library.h"

#include <link.h>

#pragma weak _r_debug
/* musl's counterpart of glibc's _r_debug. */
extern struct r_debug *_dl_debug_addr __attribute__((weak));
extern void __asan_init(void) __attribute__((weak));

enum { OLD_VERSION = 0x8000, MAX_NAME_BYTES = 32 };

bool is_musl(void) { return &_dl_debug_addr != NULL; }

static const struct link_map *first_object(void) { return (is_musl() ? _dl_debug_addr : &_r_debug)->r_map; }

/* An object's dynamic section follows its code. */
bool is_in_library(const void *code, const char *name) {
  const struct link_map *object = first_object();
  while (object && !(object->l_addr <= (ElfW(Addr))code && code < (void *)object->l_ld)) object = object->l_next;
  for (const char *path = object ? object->l_name : NULL, *rest; path && *path; path++) {
    if (*path == '/' && (rest = after(path + 1, name)) && !*rest) return true;
  }
  return false;
}

static const struct link_map *own_object(void) {
  const struct link_map *object = first_object();
  while (object && object->l_ld != _DYNAMIC) object = object->l_next;
  return object;
}

/* glibc relocates these addresses, and musl does not. */
static const void *section_of(const struct link_map *object, ElfW(Sxword) tag) {
  for (const ElfW(Dyn) *entry = object->l_ld; entry && entry->d_tag != DT_NULL; entry++) {
    if (entry->d_tag == tag) return (void *)(entry->d_un.d_ptr + (entry->d_un.d_ptr < object->l_addr ? object->l_addr : 0));
  }
  return NULL;
}

typedef struct {
  uint32_t first, end;
} Range;

/* The symbols that may have this name: one chain of a GNU hash table, or else all. */
static Range candidates_in(const struct link_map *object, const char *name) {
  const struct {
    uint32_t bucket_count, first_symbol, filter_words, filter_shift;
    ElfW(Addr) filter[];
  } *index = section_of(object, DT_GNU_HASH);
  if (!index || !index->bucket_count) {
    const uint32_t *counts = section_of(object, DT_HASH);
    return (Range){0, counts ? counts[1] : 0};
  }
  uint32_t hash = 5381;
  while (*name) hash = 33 * hash + *name++;
  const uint32_t *buckets = (const uint32_t *)(index->filter + index->filter_words), *chains = buckets + index->bucket_count;
  uint32_t first = buckets[hash % index->bucket_count], last = first;
  if (first == 0) return (Range){0, 0};
  while (!(chains[last - index->first_symbol] & 1)) last++;
  return (Range){first, last + 1};
}

static void *find_in(const struct link_map *object, const char *name) {
  const ElfW(Sym) *symbols = section_of(object, DT_SYMTAB), *found = NULL;
  const ElfW(Versym) *versions = section_of(object, DT_VERSYM);
  const char *names = section_of(object, DT_STRTAB);
  Range range = candidates_in(object, name);
  for (uint32_t at = range.first; at < range.end; at++) {
    const char *rest = after(names + symbols[at].st_name, name);
    if (!rest || *rest || symbols[at].st_shndx == SHN_UNDEF) continue;
    if (!found || !versions || !(versions[at] & OLD_VERSION)) found = symbols + at;
  }
  if (!found) return NULL;
  void *address = (void *)(object->l_addr + found->st_value);
  return ELF64_ST_TYPE(found->st_info) == STT_GNU_IFUNC ? ((void *(*)(long))address)(0) : address;
}

static void *find_after_own(const char *name) {
  void *found = NULL;
  for (const struct link_map *object = own_object(); !found && object && (object = object->l_next);) found = find_in(object, name);
  return found;
}

/* Since 1.2.4, musl's loader gives a program that asks for `open64` the function `open`. */
void *find_next(const char *name) {
  char plain[MAX_NAME_BYTES], *end = plain;
  for (const char *each = name; (*end = *each); each++) end += *each != '6' && *each != '4';
  return find_after_own(name) ?: find_after_own(plain);
}

typedef int Visitor(struct dl_phdr_info *object, size_t bytes, void *data);
typedef struct {
  Visitor *visitor;
  void *data;
} Visit;

static int visit_as_vdso(struct dl_phdr_info *object, size_t bytes, void *data) {
  const Visit *visit = data;
  if (object->dlpi_addr == own_object()->l_addr) object->dlpi_name = "linux-drvs-identity.so";
  return visit->visitor(object, bytes, visit->data);
}

/* AddressSanitizer aborts unless it is the first library, but ignores one that is named like the vDSO. All our wrappers call its own. */
WRAPPER(int, dl_iterate_phdr, Visitor *visitor, void *data) {
  __typeof__(&wrap_dl_iterate_phdr) next = NEXT(dl_iterate_phdr);
  return __asan_init ? next(visit_as_vdso, &(Visit){visitor, data}) : next(visitor, data);
}
