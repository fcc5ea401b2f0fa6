/*
 * The C library's tree walks call the kernel directly. What they report is corrected here. They also compare real device numbers
 * among themselves, so the process maps a marker file during such a walk, which keeps the task in place (identity-risks.ts).
 */
#include "library.h"

#include <fcntl.h>
#include <fts.h>
#include <ftw.h>
#include <sys/mman.h>

#if defined(__aarch64__) && __GNUC__ >= 10
#pragma GCC target("no-outline-atomics")
#endif

enum { MAX_MARKERS = 64 };
/* Addresses of the mappings, or 0. Any of them stands for any walk. */
static long markers[MAX_MARKERS];

static void begin_walk(void) {
  long fd = KERNEL(openat, AT_FDCWD, (long)(IDENTITY_FOLDER "/walking"), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return;
  long address = KERNEL(mmap, 0, 1, PROT_NONE, MAP_PRIVATE, fd);
  KERNEL(close, fd);
  for (int at = 0; address > 0 && at < MAX_MARKERS; at++) address = __atomic_exchange_n(markers + at, address, __ATOMIC_RELAXED);
  if (address > 0) KERNEL(munmap, address, 1);
}

static void end_walk(void) {
  long address = 0;
  for (int at = 0; !address && at < MAX_MARKERS; at++) address = __atomic_exchange_n(markers + at, 0, __ATOMIC_RELAXED);
  if (address) KERNEL(munmap, address, 1);
}

/* A visitor of ftw ignores the last argument. */
typedef int Visitor(const char *path, const struct stat *status, int kind, struct FTW *position);
PER_THREAD Visitor *current_visitor;

static int visit(const char *path, const struct stat *status, int kind, struct FTW *position) {
  Visitor *visitor = current_visitor;
  struct stat *changed = (struct stat *)status;
  dev_t device = status->st_dev;
  if (generation() && kind != FTW_NS) correct_status(changed);
  int result = visitor(path, status, kind, position);
  changed->st_dev = device;
  /* The visitor may have made a walk of its own. */
  current_visitor = visitor;
  return result;
}

/* With musl, fts is a separate library that calls our wrappers, and has other structures. */
static FTSENT *corrected_entry(const FTS *tree, FTSENT *entry) {
  if (!entry || !generation() || is_musl() || tree->fts_options & FTS_NOSTAT) return entry;
  /* A folder comes a second time with the status that was corrected before. */
  int kind = entry->fts_info;
  if (kind != FTS_DP && kind != FTS_DNR && kind != FTS_ERR && kind != FTS_NS && kind != FTS_NSOK) correct_status(entry->fts_statp);
  return entry;
}

#define WALK_WRAPPERS(bits)                                                                  \
  WRAPPER(int, ftw##bits, const char *path, Visitor *visitor, int descriptors) {             \
    current_visitor = visitor;                                                               \
    return NEXT(ftw##bits)(path, visit, descriptors);                                        \
  }                                                                                          \
  WRAPPER(int, nftw##bits, const char *path, Visitor *visitor, int descriptors, int flags) { \
    current_visitor = visitor;                                                               \
    if (flags & FTW_MOUNT) begin_walk();                                                     \
    int result = NEXT(nftw##bits)(path, visit, descriptors, flags);                          \
    if (flags & FTW_MOUNT) end_walk();                                                       \
    return result;                                                                           \
  }                                                                                          \
  WRAPPER(FTS *, fts##bits##_open, char *const *paths, int options, void *compare) {         \
    begin_walk();                                                                            \
    FTS *tree = NEXT(fts##bits##_open)(paths, options, compare);                             \
    if (!tree) end_walk();                                                                   \
    return tree;                                                                             \
  }                                                                                          \
  WRAPPER(int, fts##bits##_close, FTS *tree) {                                               \
    end_walk();                                                                              \
    return NEXT(fts##bits##_close)(tree);                                                    \
  }                                                                                          \
  WRAPPER(FTSENT *, fts##bits##_read, FTS *tree) { return corrected_entry(tree, NEXT(fts##bits##_read)(tree)); }
WALK_WRAPPERS()
WALK_WRAPPERS(64)
