/* Part of posix.c: mappings and shared memory objects. When a store is seen by others: docs/webassembly/coordination.md. */
#include <sys/mman.h>

/* Mappings keep their descriptors from here on, clear of those that programs choose for dup2. */
#define MAPPING_FD_LEAST 64

static struct mapping {
  struct mapping *next;
  char *memory;
  /* `memory` itself where nothing is ever written back. */
  char *twin;
  size_t length;
  /* -1: it is private. */
  int fd;
  off_t offset;
} *mappings;

static size_t whole_pages(size_t length) { return (length + PAGESIZE - 1) & -PAGESIZE; }

static int synchronize(const struct mapping *mapping, size_t at, size_t length, int flags) {
  if (mapping->fd < 0 || at >= mapping->length) return 0;
  if (length > mapping->length - at) length = mapping->length - at;
  return result(dvos_msync(mapping->fd, mapping->offset + at, mapping->memory + at, mapping->twin + at, (int)length, flags));
}

/* Before exec; and before fork, lest parent and child both publish the same store, one of them late. */
static int publish_mappings(void) {
  int status = 0;
  for (struct mapping *each = mappings; each != NULL; each = each->next) status |= synchronize(each, 0, each->length, DVOS_PUBLISH);
  return status;
}

__attribute__((destructor)) static void publish_at_exit(void) {
  if (publish_mappings() < 0) perror("a shared mapping could not be written back at exit");
}

/* These run no destructors. The C library has both in one object, so both are replaced. */
_Noreturn void _Exit(int code) {
  publish_mappings();
  __wasi_proc_exit(code);
}

_Noreturn void _exit(int code) { _Exit(code); }

/* The link to the mapping that has all of these bytes; it points to NULL when there is none. */
static struct mapping **find_mapping(const void *address, size_t length) {
  struct mapping **link = &mappings;
  for (; *link != NULL; link = &(*link)->next) {
    size_t at = (uintptr_t)address - (uintptr_t)(*link)->memory, size = whole_pages((*link)->length);
    if (at < size && length <= size - at) break;
  }
  return link;
}

static void free_mapping(struct mapping *mapping) {
  if (mapping->fd >= 0) close(mapping->fd);
  if (mapping->twin != mapping->memory) free(mapping->twin);
  free(mapping->memory);
  free(mapping);
}

static int fill_mapping(struct mapping *mapping, int fd, int is_shared) {
  int access = fcntl(fd, F_GETFL);
  if (access < 0) return -1;
  int is_written = mapping->twin != mapping->memory;
  if (!(access & O_RDONLY) || (is_written && (access & (O_WRONLY | O_APPEND)) != O_WRONLY)) return result(DVOS_EACCES);
  if (is_shared && (mapping->fd = fcntl(fd, F_DUPFD_CLOEXEC, MAPPING_FD_LEAST)) < 0) return -1;
  return result(dvos_msync(fd, mapping->offset, mapping->memory, mapping->twin, (int)mapping->length, DVOS_REFRESH));
}

/* What is shared with children alone is an object without a name. */
static void *map_nameless_object(size_t length, int protection) {
  char path[] = DVOS_SHM_FOLDER "/XXXXXX";
  mode_t mask = umask(077);
  int fd = mkstemp(path);
  umask(mask);
  if (fd < 0) return MAP_FAILED;
  unlink(path);
  void *memory = ftruncate(fd, length) < 0 ? MAP_FAILED : mmap(NULL, length, protection, MAP_SHARED, fd, 0);
  close(fd);
  return memory;
}

void *mmap(void *hint, size_t length, int protection, int flags, int fd, off_t offset) {
  (void)hint;
  int is_shared = flags & MAP_SHARED;
  if (length == 0 || offset < 0 || (flags & MAP_TYPE) == 0) return errno = EINVAL, MAP_FAILED;
  if (flags & (MAP_FIXED | MAP_FIXED_NOREPLACE) || protection & PROT_EXEC) return errno = ENOTSUP, MAP_FAILED;
  if (length > PTRDIFF_MAX) return errno = ENOMEM, MAP_FAILED;
  if (is_shared && flags & MAP_ANONYMOUS) return map_nameless_object(length, protection);
  struct mapping *mapping = malloc(sizeof *mapping);
  if (mapping == NULL) return MAP_FAILED;
  char *memory = aligned_alloc(PAGESIZE, whole_pages(length));
  char *twin = is_shared && protection & PROT_WRITE ? calloc(1, length) : memory;
  *mapping = (struct mapping){mappings, memory, twin, length, -1, offset};
  if (memory != NULL) memset(memory, 0, whole_pages(length));
  if (memory == NULL || twin == NULL || (!(flags & MAP_ANONYMOUS) && fill_mapping(mapping, fd, is_shared) < 0)) {
    free_mapping(mapping);
    return MAP_FAILED;
  }
  mappings = mapping;
  return memory;
}

int msync(void *address, size_t length, int flags) {
  if (flags & ~(MS_ASYNC | MS_SYNC | MS_INVALIDATE) || (flags & MS_ASYNC && flags & MS_SYNC)) return result(DVOS_EINVAL);
  struct mapping *mapping = *find_mapping(address, length);
  if (mapping == NULL) return result(DVOS_ENOMEM);
  int directions = DVOS_PUBLISH | (flags & MS_INVALIDATE ? DVOS_REFRESH : 0);
  if (synchronize(mapping, (size_t)((char *)address - mapping->memory), length, directions) < 0) return -1;
  return flags & MS_SYNC && mapping->twin != mapping->memory ? fdatasync(mapping->fd) : 0;
}

/* Only whole mappings: they are blocks of the heap. */
int munmap(void *address, size_t length) {
  struct mapping **link = find_mapping(address, length), *mapping = *link;
  if (mapping == NULL || mapping->memory != address || whole_pages(length) < mapping->length) return result(DVOS_EINVAL);
  if (synchronize(mapping, 0, mapping->length, DVOS_PUBLISH) < 0) return -1;
  *link = mapping->next;
  free_mapping(mapping);
  return 0;
}

static int object_path(const char *name, char path[PATH_MAX]) {
  name = dvos_below_root(name);
  if (name[0] == '\0' || strchr(name, '/') != NULL || strcmp(name, ".") == 0 || strcmp(name, "..") == 0) return result(DVOS_EINVAL);
  return snprintf(path, PATH_MAX, DVOS_SHM_FOLDER "/%s", name) < PATH_MAX ? 0 : result(DVOS_ENAMETOOLONG);
}

int shm_open(const char *name, int flags, mode_t mode) {
  char path[PATH_MAX];
  if (object_path(name, path) < 0) return -1;
  /* WASI's open has no mode. */
  mode_t mask = umask(0777);
  umask(mask | (~mode & 0777));
  int fd = open(path, flags | O_NOFOLLOW);
  umask(mask);
  if (fd >= 0) dvos_cloexec(fd, 1);
  return fd;
}

int shm_unlink(const char *name) {
  char path[PATH_MAX];
  return object_path(name, path) < 0 ? -1 : unlink(path);
}
