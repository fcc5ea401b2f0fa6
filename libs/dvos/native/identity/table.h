/*
 * What the preloaded library adds to the kernel's values, so that a restored task sees those that it had before.
 *
 * The table is read-only data of the library's own file, of which each task has a copy in its /dev. CRIU's plugin writes it there
 * while the task is stopped (host/identity.c), and all processes see the change through the page cache. Checkpoints contain the
 * file, so this layout is a stored format: a change needs another magic, and a plugin that still writes this one.
 * The table of release 0.5.0 ends before `usage_magic`.
 */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>

#define IDENTITY_FOLDER "/dev/.drvs"
#define IDENTITY_LIBRARY IDENTITY_FOLDER "/identity.so"
/* For the programs of its containers. Their tables are copies of the task's. */
#define GLIBC_CONTAINER_LIBRARY IDENTITY_FOLDER "/identity-glibc.so"
#define MUSL_CONTAINER_LIBRARY IDENTITY_FOLDER "/identity-musl.so"
/* Only in a task whose own library has no entries (entries.h). It finishes transfers, by a table of its own. */
#define TRANSFERS_LIBRARY IDENTITY_FOLDER "/transfers.so"
/* Whether a tracer finishes short transfers (entries.h); otherwise only wrappers do. A test builds that way for x86-64 too. */
#if defined __x86_64__ && !defined AS_ARM64
#define TRACER_FINISHES_TRANSFERS
#endif
#define TABLE_MAGIC "DRVS identity 1"
#define USAGE_MAGIC "DRVS usage 1"

enum { TABLE_ALIGNMENT = 4096, MAX_DEVICES = 256, MAX_ROWS = 16384, MAX_CHANGE_TIMES = 65536, PRIVATE_FOLDERS = 2, SIGNALLED_SLOTS = 256 };
/* USER_HZ is 100 on x86-64 and arm64. */
enum { SECOND_NS = 1000000000, TICK_NS = 10000000 };
/* In the order of /proc/PID/stat and of struct tms. */
enum { USER, SYSTEM, CHILDREN_USER, CHILDREN_SYSTEM, TICK_KINDS };
/* Fields of /proc/PID/stat, numbered as in proc(5). */
enum { STAT_PARENT = 4, STAT_FAULTS = 10, STAT_CHILDREN_FAULTS = 11, STAT_TICKS = 14, STAT_START = 22 };
/* /proc/PID/status lists all of an account's groups. */
enum { MAX_STATUS_BYTES = 8192 };
enum { NO_ROW = -1 };

/* A process or a thread that has existed since before the latest restore. */
typedef struct {
  int32_t key, parent;
  /* Indexes of rows, or NO_ROW. */
  int32_t first_child, next_sibling;
  /* In ticks since boot. `real_start` tells it from a later process with the same pid. */
  int64_t real_start, start;
  /* These are added to the kernel's counters. */
  int64_t cpu_ns, ticks[TICK_KINDS];
  int64_t peak_kib;
} Row;

/* The counters of struct rusage that Linux maintains, other than CPU time. The first two are the minor and major page faults. */
enum { VOLUNTARY_SWITCHES = 4, INVOLUNTARY_SWITCHES, COUNTERS };
static inline long *counter_in(struct rusage *usage, int counter) {
#define AT(name) offsetof(struct rusage, name)
  static const uint8_t OFFSETS[COUNTERS] = {AT(ru_minflt), AT(ru_majflt), AT(ru_inblock), AT(ru_oublock), AT(ru_nvcsw), AT(ru_nivcsw)};
#undef AT
  return (long *)((char *)usage + OFFSETS[counter]);
}

typedef struct {
  int64_t counts[COUNTERS], peak_kib;
} Usage;

/* A row's own usage, and that of the children which it has reaped. */
enum { OWN, REAPED, USAGE_KINDS };

/* The values that only /proc has. */
enum { IO_COUNTERS = 7 };
typedef struct {
  /* Added to the lines of /proc/PID/io. */
  int64_t io[IO_COUNTERS];
  /* VmPeak before the restore, and right after it, when it includes CRIU's own mappings. */
  int64_t virtual_peak_kib, restored_virtual_peak_kib;
} ProcCounters;

typedef struct {
  uint64_t real, shown;
} Device;

/* Of a file in /tmp or /dev/shm. */
typedef struct {
  uint64_t key;
  int64_t ns;
} ChangeTime;

typedef struct {
  char magic[16];
  /* The number of restores. Nothing is translated while it is 0, and a call during which it changes is repeated. */
  uint32_t generation;
  /* Raised when a stop of the task may have ended a transfer early (host/waits.c). */
  uint32_t short_transfers;
  /* The threads whose transfer a signal would have ended meanwhile, each at its id modulo the size. Negated: `finish_transfer` has the call. */
  int32_t signalled[SIGNALLED_SLOTS];
  uint32_t device_count, row_count, change_time_count;
  /* Added to the result of times(2), which time namespaces do not cover. */
  int64_t elapsed_ticks;
  /* A file on one of `private_devices` whose change time is not later than this has not changed since the restore. */
  int64_t restored_ns;
  uint64_t private_devices[PRIVATE_FOLDERS];
  /* A permutation, so that two file systems never show one number. */
  Device devices[MAX_DEVICES];
  /* Both are sorted by key. */
  Row rows[MAX_ROWS];
  ChangeTime change_times[MAX_CHANGE_TIMES];
  char usage_magic[16];
  /* The rest is valid only while this equals `generation`, since a node of release 0.5.0 does not write it. */
  uint32_t usage_generation;
  /* Added to the kernel's values, at the indexes of `rows`. */
  Usage usages[MAX_ROWS][USAGE_KINDS];
  ProcCounters proc_counters[MAX_ROWS];
} Table;

static inline int32_t row_key(int id, bool is_thread) { return 2 * id + is_thread; }
static inline int row_id(const Row *row) { return row->key / 2; }
static inline uint64_t file_key(uint64_t inode, int folder) { return PRIVATE_FOLDERS * inode + folder; }

#define FIND_BY_KEY(entries, count, wanted)                               \
  ({                                                                      \
    size_t low = 0, high = (count), end = high;                           \
    while (low < high) {                                                  \
      size_t middle = (low + high) / 2;                                   \
      if ((entries)[middle].key < (wanted)) low = middle + 1;             \
      else high = middle;                                                 \
    }                                                                     \
    low < end && (entries)[low].key == (wanted) ? (entries) + low : NULL; \
  })

static inline const Row *find_row(const Table *table, int id, bool is_thread) {
  return FIND_BY_KEY(table->rows, table->row_count, row_key(id, is_thread));
}

static inline uint64_t shown_device(const Table *table, uint64_t real) {
  for (size_t at = 0; at < table->device_count; at++) {
    if (table->devices[at].real == real) return table->devices[at].shown;
  }
  return real;
}

/* NULL if the file's real change time, `ns`, is the right one. */
static inline const ChangeTime *find_change_time(const Table *table, uint64_t real_device, uint64_t inode, int64_t ns) {
  for (int folder = 0; folder < PRIVATE_FOLDERS; folder++) {
    if (table->private_devices[folder] == real_device && ns <= table->restored_ns) {
      return FIND_BY_KEY(table->change_times, table->change_time_count, file_key(inode, folder));
    }
  }
  return NULL;
}

typedef bool RowTest(const Row *row);

/*
 * When a child is reaped, the kernel credits its parent only with the use since the restore. So the earlier use of each child that is
 * gone is added too, and that of its own such children. Returns the one after `last`, which is `top` at first; NULL at the end.
 * It walks the tree without recursion, for the sake of entries.h.
 */
static inline const Row *next_gone(const Table *table, const Row *top, const Row *last, RowTest *is_gone) {
  for (int at = last->first_child;; at = NO_ROW) {
    for (; at == NO_ROW && last && last != top; last = find_row(table, last->parent, false)) at = last->next_sibling;
    if (at == NO_ROW) return NULL;
    if (is_gone(last = table->rows + at)) return last;
  }
}

/* What the kernel's counter of this kind lacks. */
static inline int64_t added_ticks(const Table *table, const Row *row, int kind, RowTest *is_gone) {
  int64_t ticks = row->ticks[kind];
  for (const Row *child = row; kind >= CHILDREN_USER && (child = next_gone(table, row, child, is_gone));) {
    ticks += child->ticks[kind - CHILDREN_USER] + child->ticks[kind];
  }
  return ticks;
}

static inline void add_usage(struct rusage *sum, const Usage *more) {
  for (int counter = 0; counter < COUNTERS; counter++) *counter_in(sum, counter) += more->counts[counter];
  if (sum->ru_maxrss < more->peak_kib) sum->ru_maxrss = more->peak_kib;
}

/* Adds what the kernel's counters and peak memory lack. `kind` is OWN or REAPED. Inlining would enlarge the stack frames of entries.h. */
__attribute__((noinline, unused)) static void add_earlier_usage(const Table *table, const Row *row, int kind, RowTest *is_gone, struct rusage *sum) {
  if (table->usage_generation != table->generation) return;
  add_usage(sum, &table->usages[row - table->rows][kind]);
  for (const Row *child = row; kind == REAPED && (child = next_gone(table, row, child, is_gone));) {
    for (int each = 0; each < USAGE_KINDS; each++) add_usage(sum, &table->usages[child - table->rows][each]);
  }
  for (int counter = 0; counter < COUNTERS; counter++) {
    if (*counter_in(sum, counter) < 0) *counter_in(sum, counter) = 0;
  }
}

/* What a line of /proc/PID/io lacks. That of a process includes the children which it has reaped. */
static inline int64_t added_io(const Table *table, const Row *row, int counter, RowTest *is_gone) {
  int64_t sum = 0;
  for (const Row *each = row; each; each = next_gone(table, row, each, is_gone)) sum += table->proc_counters[each - table->rows].io[counter];
  return sum;
}

static inline int64_t shown_virtual_peak(const ProcCounters *earlier, int64_t peak_kib, int64_t size_kib) {
  int64_t since = peak_kib > earlier->restored_virtual_peak_kib ? peak_kib : size_kib;
  return since > earlier->virtual_peak_kib ? since : earlier->virtual_peak_kib;
}

/* The start of a field after the name, which may itself contain spaces and parentheses. The text's end if there is no such field. */
static inline const char *stat_field(const char *text, int field) {
  for (const char *each = text; *each; each++) {
    if (*each == ')') text = each;
  }
  for (int at = 2; at < field && *text; text++) at += *text == ' ';
  return text;
}

static inline int64_t number_at(const char *text) {
  uint64_t number = 0;
  while (*text >= '0' && *text <= '9') number = 10 * number + (*text++ - '0');
  return number;
}
