/*
 * Start times, CPU time, counters and peak memory in /proc/PID/stat, schedstat, status and io. A descriptor of such a file is replaced by a memfd with the
 * corrected text, which is renewed whenever the program reads it from its beginning. The memfd's name holds the path.
 */
#include "library.h"

#include <fcntl.h>
#include <linux/memfd.h>
#include <stdio.h>
#include <sys/mman.h>

#define COPY_PREFIX "/memfd:"

enum { MAX_PATH_BYTES = 80, MAX_NUMBER_BYTES = 20, TRACKED_DESCRIPTORS = 1024 };

/* Only a hint, as `close` is not wrapped. */
static bool may_be_stat[TRACKED_DESCRIPTORS];

static bool is_tracked(int fd) { return (unsigned)fd < TRACKED_DESCRIPTORS && may_be_stat[fd]; }

static void track(int fd, bool is_stat) {
  if ((unsigned)fd < TRACKED_DESCRIPTORS) may_be_stat[fd] = is_stat;
}

/* Both terminate the text, and return its new end. */
static char *append(char *end, const char *text) {
  while ((*end = *text++)) end++;
  return end;
}

static char *append_number(char *end, uint64_t number) {
  for (uint64_t rest = number; rest >= 10; rest /= 10) end++;
  char *digit = ++end;
  do *--digit = '0' + number % 10;
  while (number /= 10);
  *end = 0;
  return end;
}

static const char *after_digits(const char *text) {
  while (*text >= '0' && *text <= '9') text++;
  return text;
}

/* Returns the length, or a negative error number. */
static long read_stat(const char *path, char text[MAX_STATUS_BYTES]) {
  long fd = KERNEL(openat, AT_FDCWD, (long)path, O_RDONLY | O_CLOEXEC);
  long length = fd < 0 ? fd : KERNEL(read, fd, (long)text, MAX_STATUS_BYTES - 1);
  if (fd >= 0) KERNEL(close, fd);
  text[length < 0 ? 0 : length] = 0;
  return length;
}

static bool describes(const char *text, const Row *row) { return number_at(stat_field(text, STAT_START)) == row->real_start; }

/* It reads in small pieces, for the sake of entries.h. A parenthesis in the name starts the count of fields again. */
bool is_reused(const Row *row) {
  char piece[32];
  append(append_number(append(piece, "/proc/"), row_id(row)), "/stat");
  long fd = KERNEL(openat, AT_FDCWD, (long)piece, O_RDONLY | O_CLOEXEC), length;
  if (fd < 0) return false;
  int field = 0;
  int64_t start = 0;
  while (field <= STAT_START && (length = KERNEL(read, fd, (long)piece, sizeof piece)) > 0) {
    for (const char *each = piece; each < piece + length; each++) {
      if (*each == ')') field = 2;
      else if (*each == ' ') field++;
      else if (field == STAT_START) start = 10 * start + (*each - '0');
    }
  }
  KERNEL(close, fd);
  return field > STAT_START && start != row->real_start;
}

/* The page faults and the ticks are adjacent fields. The last corrected one is the start time. */
enum { FAULT_FIELDS = STAT_TICKS - STAT_FAULTS, CORRECTED_FIELDS = FAULT_FIELDS + TICK_KINDS + 1 };

static char *append_corrected(char *end, const char *text, const int64_t shown[CORRECTED_FIELDS]) {
  const char *rest = text;
  for (int at = 0; at < CORRECTED_FIELDS; at++) {
    const char *field = stat_field(text, at == CORRECTED_FIELDS - 1 ? STAT_START : STAT_FAULTS + at);
    while (rest < field) *end++ = *rest++;
    end = append_number(end, shown[at] < 0 ? 0 : shown[at]);
    rest = after_digits(field);
  }
  return append(end, rest);
}

typedef enum { STAT, SCHEDSTAT, STATUS, IO, FILE_KINDS } FileKind;
/* Not pointers, which the entries of entries.h would find unrelocated. */
static const char FILE_NAMES[FILE_KINDS][10] = {"stat", "schedstat", "status", "io"};

/* FILE_KINDS for any other name. The name of a memfd is followed by a space. */
static FileKind kind_named(const char *name) {
  FileKind kind = 0;
  for (const char *end; kind < FILE_KINDS && !((end = after(name, FILE_NAMES[kind])) && (*end == 0 || *end == ' '));) kind++;
  return kind;
}

typedef struct {
  char own[MAX_PATH_BYTES], link[MAX_PATH_BYTES];
  char text[MAX_STATUS_BYTES], corrected[MAX_STATUS_BYTES + CORRECTED_FIELDS * MAX_NUMBER_BYTES];
  struct rusage usage;
  int64_t shown[CORRECTED_FIELDS];
  const char *path;
  int id;
  FileKind kind;
  bool is_copy, is_thread;
} StatFile;

static const char *next_line(const char *text) {
  while (*text && *text++ != '\n') continue;
  return text;
}

/* The start of the number in a line of status or io. */
static const char *value_in(const char *line) {
  while (*line && *line != '\n' && after_digits(line) == line) line++;
  return line;
}

/* The row is a thread's, since /proc/PID/status has the switches of the first thread alone. VmSize follows VmPeak. */
__attribute__((noinline)) static int64_t shown_in_status(const char *line, const Row *row, int64_t real) {
  if (after(line, "VmHWM:")) return real > row->peak_kib ? real : row->peak_kib;
  if (after(line, "VmPeak:")) return shown_virtual_peak(table.proc_counters + (row - table.rows), real, number_at(value_in(next_line(line))));
  int counter = after(line, "voluntary_ctxt") ? VOLUNTARY_SWITCHES : after(line, "nonvoluntary_ctxt") ? INVOLUNTARY_SWITCHES : 0;
  return counter ? real + table.usages[row - table.rows][OWN].counts[counter] : real;
}

/* For status and io, which have one value in each line. `shown` has what the lines of io lack. Inlining would enlarge the stack frames of entries.h. */
__attribute__((noinline)) static char *correct_lines(StatFile *file, const Row *row) {
  char *end = file->corrected;
  const char *rest = file->text;
  int at = 0;
  for (const char *line = rest; *line; line = next_line(line), at++) {
    const char *value = value_in(line);
    int64_t real = number_at(value), shown = real;
    if (file->kind == STATUS) shown = shown_in_status(line, row, real);
    else if (at < IO_COUNTERS) shown += file->shown[at];
    if (shown == real) continue;
    while (rest < value) *end++ = *rest++;
    end = append_number(end, shown < 0 ? 0 : shown);
    rest = after_digits(value);
  }
  return append(end, rest);
}

/* Fills `corrected`, and returns its end. The first number of schedstat is a thread's CPU time in nanoseconds. */
static char *correct_text(StatFile *file, const Row *row) {
  if (!row) return append(file->corrected, file->text);
  for (int counter = 0; file->kind == IO && counter < IO_COUNTERS; counter++) file->shown[counter] = added_io(&table, row, counter, is_gone);
  if (file->kind >= STATUS) return correct_lines(file, row);
  if (file->kind == SCHEDSTAT) return append(append_number(file->corrected, number_at(file->text) + row->cpu_ns), after_digits(file->text));
  int64_t *shown = file->shown;
  for (int at = 0; at < CORRECTED_FIELDS - 1; at++) shown[at] = number_at(stat_field(file->text, STAT_FAULTS + at));
  for (int kind = 0; kind < USAGE_KINDS; kind++) {
    /* A compiler may turn an initializer into a call of memset. */
    for (int counter = 0; counter < COUNTERS; counter++) *counter_in(&file->usage, counter) = 0;
    file->usage.ru_maxrss = 0, file->usage.ru_minflt = shown[kind], file->usage.ru_majflt = shown[USAGE_KINDS + kind];
    add_earlier_usage(&table, row, kind, is_gone, &file->usage);
    shown[kind] = file->usage.ru_minflt, shown[USAGE_KINDS + kind] = file->usage.ru_majflt;
  }
  for (int kind = 0; kind < TICK_KINDS; kind++) shown[FAULT_FIELDS + kind] += added_ticks(&table, row, kind, is_gone);
  shown[CORRECTED_FIELDS - 1] = row->start;
  return append_corrected(file->corrected, file->text, shown);
}

/* Whether the descriptor is one of FILE_NAMES in /proc/PID or /proc/PID/task/TID, or a copy of one. */
static bool identify(int fd, StatFile *file) {
  append_number(append(file->own, "/proc/thread-self/fd/"), fd);
  long length = KERNEL(readlinkat, AT_FDCWD, (long)file->own, (long)file->link, sizeof file->link - 1);
  file->link[length < 0 ? 0 : length] = 0;
  file->path = after(file->link, COPY_PREFIX) ?: file->link;
  file->is_copy = file->path != file->link;
  const char *pid = after(file->path, "/proc/"), *tid = pid ? after(after_digits(pid), "/task/") : NULL;
  const char *name = pid ? after_digits(tid ?: pid) : "";
  file->id = pid ? number_at(tid ?: pid) : 0;
  file->kind = *name == '/' ? kind_named(++name) : FILE_KINDS;
  file->is_thread = tid || file->kind == SCHEDSTAT || file->kind == STATUS;
  if (file->kind == FILE_KINDS) return false;
  file->link[after(name, FILE_NAMES[file->kind]) - file->link] = 0;
  return true;
}

static void replace(int fd, const char *path, const char *text, long length) {
  long copy = KERNEL(memfd_create, (long)path, MFD_CLOEXEC);
  if (copy < 0) return;
  if (KERNEL(pwrite64, copy, (long)text, length) == length) KERNEL(dup3, copy, fd, KERNEL(fcntl, fd, F_GETFD) & FD_CLOEXEC ? O_CLOEXEC : 0);
  KERNEL(close, copy);
}

typedef enum { OTHER_FILE, CURRENT, PROCESS_ENDED } Renewal;

static Renewal renew_with(int fd, StatFile *file) {
  if (!identify(fd, file)) return OTHER_FILE;
  const Row *row;
  char *end;
  long length;
  uint32_t before;
  do {
    before = generation();
    length = read_stat(file->path, file->text);
    row = length > 0 ? find_row(&table, file->id, file->is_thread) : NULL;
    if (row && (file->kind == STAT ? !describes(file->text, row) : is_reused(row))) row = NULL;
    if (file->kind >= STATUS && (table.usage_generation != before || length == MAX_STATUS_BYTES - 1)) row = NULL;
    end = correct_text(file, row);
  } while (before != generation());
  bool has_ended = length == -ENOENT || length == -ESRCH;
  if (row || (file->is_copy && (length > 0 || has_ended))) replace(fd, file->path, file->corrected, end - file->corrected);
  return has_ended ? PROCESS_ENDED : CURRENT;
}

/* Signal handlers and the entries of entries.h have too little stack for the buffers. */
static Renewal renew_untracked(int fd) {
  long file = KERNEL(mmap, 0, sizeof(StatFile), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);
  if (file < 0) return OTHER_FILE;
  Renewal renewal = renew_with(fd, (StatFile *)file);
  KERNEL(munmap, file, sizeof(StatFile));
  return renewal;
}

static Renewal renew(int fd) {
  Renewal renewal = renew_untracked(fd);
  track(fd, renewal != OTHER_FILE);
  return renewal;
}

static bool is_named_stat(const char *path) {
  const char *name = path;
  while (*path) {
    if (*path++ == '/') name = path;
  }
  return kind_named(name) != FILE_KINDS;
}

static int opened(int fd, const char *path) {
  if (fd < 0 || !is_named_stat(path)) return fd;
  track(fd, true);
  if (generation()) renew(fd);
  return fd;
}

/* The variable argument of open and openat is passed in a register like a fixed one. */
#define OPEN_WRAPPERS(bits)                                                                                                                           \
  WRAPPER(int, open##bits, const char *path, int flags, int mode) { return opened(NEXT_AS(__typeof__(&open), open##bits)(path, flags, mode), path); } \
  WRAPPER(int, openat##bits, int folder, const char *path, int flags, int mode) {                                                                     \
    return opened(NEXT_AS(__typeof__(&openat), openat##bits)(folder, path, flags, mode), path);                                                       \
  }                                                                                                                                                   \
  WRAPPER(int, __open##bits##_2, const char *path, int flags) { return opened(NEXT(__open##bits##_2)(path, flags), path); }                           \
  WRAPPER(int, __openat##bits##_2, int folder, const char *path, int flags) { return opened(NEXT(__openat##bits##_2)(folder, path, flags), path); }
OPEN_WRAPPERS()
OPEN_WRAPPERS(64)

/* A stream in memory has none, which sets errno. */
static int descriptor_of(FILE *stream) {
  int error = errno, fd = NEXT_AS(__typeof__(&fileno), fileno)(stream);
  errno = error;
  return fd;
}

static FILE *opened_stream(FILE *stream, const char *path) {
  if (stream && is_named_stat(path)) opened(descriptor_of(stream), path);
  return stream;
}

WRAPPER(FILE *, fopen, const char *path, const char *mode) { return opened_stream(NEXT(fopen)(path, mode), path); }
WRAPPER(FILE *, fopen64, const char *path, const char *mode) { return opened_stream(NEXT(fopen64)(path, mode), path); }

static void renew_stream(FILE *stream) {
  int fd = generation() ? descriptor_of(stream) : -1;
  if (is_tracked(fd)) renew(fd);
}

VERSIONED_WRAPPER(void, rewind, FILE *stream) {
  renew_stream(stream);
  NEXT(rewind)(stream);
}

WRAPPER(int, fseek, FILE *stream, long offset, int whence) {
  if (offset == 0 && whence == SEEK_SET) renew_stream(stream);
  return NEXT(fseek)(stream, offset, whence);
}

/* After a read from the file's beginning, which is repeated with current text. That also covers a restore since the file was opened. */
static ssize_t read_again(int fd, void *buffer, size_t bytes, ssize_t count) {
  uint32_t before;
  do {
    before = generation();
    Renewal renewal = renew(fd);
    if (renewal == OTHER_FILE) return count;
    count = renewal == PROCESS_ENDED ? -ESRCH : KERNEL(pread64, fd, (long)buffer, bytes);
  } while (before != generation());
  return with_errno(count);
}

WRAPPER(ssize_t, read, int fd, void *buffer, size_t bytes) {
  __typeof__(&wrap_read) next = NEXT(read);
  if (!is_tracked(fd)) return FINISHED(next(fd, buffer, bytes), SYS_read, fd, (long)buffer, bytes);
  ssize_t count = next(fd, buffer, bytes);
  if (count < 0 || !generation() || KERNEL(lseek, fd, 0, SEEK_CUR) != count) return count;
  count = read_again(fd, buffer, bytes, count);
  if (count >= 0 && is_tracked(fd)) KERNEL(lseek, fd, count, SEEK_SET);
  return count;
}

static ssize_t read_at(int fd, void *buffer, size_t bytes, off_t offset, ssize_t (*next)(int, void *, size_t, off_t)) {
  if (offset != 0 || !is_tracked(fd)) return FINISHED(next(fd, buffer, bytes, offset), SYS_pread64, fd, (long)buffer, bytes);
  ssize_t count = next(fd, buffer, bytes, 0);
  return count >= 0 && generation() ? read_again(fd, buffer, bytes, count) : count;
}

WRAPPER(ssize_t, pread, int fd, void *buffer, size_t bytes, off_t offset) { return read_at(fd, buffer, bytes, offset, NEXT(pread)); }
WRAPPER(ssize_t, pread64, int fd, void *buffer, size_t bytes, off_t offset) { return read_at(fd, buffer, bytes, offset, NEXT(pread64)); }

#ifdef __x86_64__
/* The entries of entries.h have no writable data, so they track no descriptors. */
long call_with_stat_files(int number, const long arguments[6]) {
  bool is_open = number == SYS_open || number == SYS_openat;
  bool is_from_start = number == SYS_lseek ? arguments[1] == 0 && (int)arguments[2] == SEEK_SET : !is_open && arguments[3] == 0;
  /* Only a file in memory has seals. A process with the kernel's own file open is not moved. */
  if (is_from_start && KERNEL(fcntl, arguments[0], F_GET_SEALS) >= 0) renew_untracked(arguments[0]);
  long result = call_kernel(number, arguments);
  if (is_open && result >= 0 && is_named_stat((const char *)arguments[number == SYS_openat])) renew_untracked(result);
  return result;
}
#endif
