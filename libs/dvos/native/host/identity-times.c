/*
 * Start times, CPU time and the other counters of struct rusage. The image of times is one int64_t for the clock of times(2), and then
 * Rows with absolute values. The image of usage has USAGE_KINDS of Usage for each of those rows, and then ProcCounters for each.
 */
#include "identity.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/times.h>
#include <sys/wait.h>
#include <unistd.h>

typedef struct {
  /* With the kernel's values. Ticks are rounded down. */
  Row row;
  ProcCounters counters;
  int64_t virtual_kib;
  pid_t host_id;
  bool is_thread, has_reaped, has_exact_ns;
} Reading;

static Reading *readings;
static size_t reading_count;

static const char *read_proc(const Reading *reading, const char *name) {
  static char text[MAX_STATUS_BYTES];
  if (reading->is_thread) snprintf(text, sizeof text, "/proc/%d/task/%d/%s", reading->host_id, reading->host_id, name);
  else snprintf(text, sizeof text, "/proc/%d/%s", reading->host_id, name);
  int fd = open(text, O_RDONLY | O_CLOEXEC);
  ssize_t length = read(fd, text, sizeof text - 1);
  close(fd);
  text[length < 0 ? 0 : length] = 0;
  return text;
}

/* The number after the last tab of a line. */
static int64_t status_number(const char *status, const char *name) {
  const char *line = strstr(status, name);
  return line ? atoll(memrchr(line, '\t', 1 + strcspn(line + 1, "\n"))) : 0;
}

static pid_t inner_pid_of(pid_t host_pid) {
  for (size_t at = 0; at < process_count; at++) {
    if (processes[at].host_pid == host_pid) return processes[at].pid;
  }
  return 0;
}

static void add_reading(pid_t host_id, bool is_thread) {
  if (reading_count++ >= MAX_ROWS) return;
  Reading *reading = readings + reading_count - 1;
  *reading = (Reading){.host_id = host_id, .is_thread = is_thread, .row = {.first_child = NO_ROW, .next_sibling = NO_ROW}};
  Row *row = &reading->row;
  const char *text = read_proc(reading, "status");
  row->key = row_key(status_number(text, "\nNSpid:\t"), is_thread);
  row->peak_kib = status_number(text, "\nVmHWM:\t");
  reading->counters.virtual_peak_kib = status_number(text, "\nVmPeak:\t");
  reading->virtual_kib = status_number(text, "\nVmSize:\t");
  text = read_proc(reading, "io");
  for (int counter = 0; counter < IO_COUNTERS && (text = strchr(text, ' ')); counter++) reading->counters.io[counter] = number_at(++text);
  text = read_proc(reading, "stat");
  row->parent = is_thread ? 0 : inner_pid_of(number_at(stat_field(text, STAT_PARENT)));
  row->start = row->real_start = number_at(stat_field(text, STAT_START));
  for (int kind = 0; kind < TICK_KINDS; kind++) row->ticks[kind] = number_at(stat_field(text, STAT_TICKS + kind));
  reading->has_reaped = number_at(stat_field(text, STAT_CHILDREN_FAULTS)) > 0;
  /* Only a process itself may read the clocks of its threads, and not every kernel has schedstat. */
  clockid_t clock;
  row->cpu_ns = is_thread ? number_at(read_proc(reading, "schedstat")) : clock_getcpuclockid(host_id, &clock) == 0 ? now_ns(clock) : 0;
  reading->has_exact_ns = row->cpu_ns > 0;
  if (!reading->has_exact_ns) row->cpu_ns = (row->ticks[USER] + row->ticks[SYSTEM]) * TICK_NS;
}

static void add_thread(pid_t thread) { add_reading(thread, true); }

static int by_key(const void *left, const void *right) { return ((const Reading *)left)->row.key - ((const Reading *)right)->row.key; }

static bool read_all(void) {
  if (!(readings = malloc(MAX_ROWS * sizeof *readings))) return false;
  for (size_t at = 0; at < process_count; at++) {
    add_reading(processes[at].host_pid, false);
    for_each_thread(processes[at].host_pid, add_thread);
  }
  if (reading_count > MAX_ROWS) return errno = E2BIG, false;
  qsort(readings, reading_count, sizeof *readings, by_key);
  return true;
}

static bool is_gone(const Row *row) {
  const Reading *now = bsearch(&(Reading){.row = *row}, readings, reading_count, sizeof *readings, by_key);
  return !now || now->row.real_start != row->real_start;
}

/* What the task sees. Counters that /proc gives only in ticks are rounded up, so that no clock goes backwards. */
static Row shown_values(const Table *table, const Reading *reading) {
  Row row = reading->row;
  for (int kind = 0; kind < TICK_KINDS; kind++) row.ticks[kind] += kind < CHILDREN_USER || reading->has_reaped;
  if (!reading->has_exact_ns) row.cpu_ns += 2 * TICK_NS;
  const Row *added = find_row(table, row_id(&row), reading->is_thread);
  if (!added || added->real_start != row.real_start) return row;
  row.start = added->start;
  row.cpu_ns += added->cpu_ns;
  if (row.peak_kib < added->peak_kib) row.peak_kib = added->peak_kib;
  for (int kind = 0; kind < TICK_KINDS; kind++) row.ticks[kind] += added_ticks(table, added, kind, is_gone);
  return row;
}

static int64_t elapsed_at_boot(void) { return times(&(struct tms){0}) - now_ns(CLOCK_BOOTTIME) / TICK_NS; }

bool save_times(Table *table, FILE *image, FILE *facts) {
  fprintf(facts, "#booted\t%ld\n", now_ns(CLOCK_REALTIME) - now_ns(CLOCK_BOOTTIME));
  fwrite(&(int64_t){elapsed_at_boot() + table->elapsed_ticks}, sizeof(int64_t), 1, image);
  if (!read_all()) return errno == E2BIG && fprintf(facts, "#too many threads\t%d\n", MAX_ROWS) > 0;
  for (size_t at = 0; at < reading_count; at++) {
    Row row = shown_values(table, readings + at);
    fwrite(&row, sizeof row, 1, image);
  }
  return true;
}

static void link_children(Table *table) {
  for (int at = table->row_count; at-- > 0;) {
    Row *parent = (Row *)find_row(table, table->rows[at].parent, false);
    if (!parent) continue;
    table->rows[at].next_sibling = parent->first_child;
    parent->first_child = at;
  }
}

/* A restored process began as a fork of CRIU, whose memory would count for its peak. */
static void reset_peak(pid_t process) {
  char path[32];
  snprintf(path, sizeof path, "/proc/%d/clear_refs", process);
  int fd = open(path, O_WRONLY | O_CLOEXEC);
  dprintf(fd, "5");
  close(fd);
}

/* The time that the restore itself has used in each process is not counted. */
bool restore_times(Table *table, FILE *image, FILE *facts) {
  if (fread(&table->elapsed_ticks, sizeof(int64_t), 1, image) != 1 || !read_all()) return false;
  table->elapsed_ticks -= elapsed_at_boot();
  table->row_count = fread(table->rows, sizeof(Row), MAX_ROWS, image);
  for (const Reading *now = readings; now < readings + reading_count; now++) {
    Row *row = (Row *)find_row(table, row_id(&now->row), now->is_thread);
    if (!row) continue;
    row->real_start = now->row.real_start;
    row->cpu_ns -= now->row.cpu_ns;
    for (int kind = 0; kind < TICK_KINDS; kind++) row->ticks[kind] -= now->row.ticks[kind];
    if (now->is_thread) continue;
    reset_peak(now->host_id);
    fprintf(facts, "#earlier ms of %d\t%ld\n", now->host_id, row->cpu_ns / 1000000);
  }
  link_children(table);
  return true;
}

/* /proc lacks most of these values, so the thread itself asks the kernel. A zombie's parent asks for it, and gets the sum of both kinds. */
static bool read_usage(const Reading *reading, int kind, struct rusage *usage) {
  *usage = (struct rusage){0};
  long who = kind == REAPED ? RUSAGE_CHILDREN : reading->is_thread ? RUSAGE_THREAD : RUSAGE_SELF, result = 0;
  if (kind == OWN || !reading->is_thread) result = remote_call_with(reading->host_id, SYS_getrusage, (long[6]){who, DATA_ADDRESS}, usage, sizeof *usage, usage);
  if (result == -ESRCH && who == RUSAGE_SELF) {
    const long arguments[6] = {P_PID, row_id(&reading->row), 0, WEXITED | WNOHANG | WNOWAIT | __WALL, DATA_ADDRESS};
    result = remote_call_with(host_pid_of(reading->row.parent), SYS_waitid, arguments, usage, sizeof *usage, usage);
  }
  return result != -EFAULT;
}

static bool has_usages(const Table *table) { return memcmp(table->usage_magic, USAGE_MAGIC, sizeof USAGE_MAGIC) == 0; }

static ProcCounters shown_counters(const Table *table, const Reading *now) {
  ProcCounters shown = now->counters;
  const Row *row = find_row(table, row_id(&now->row), now->is_thread);
  if (!row || row->real_start != now->row.real_start || table->usage_generation != table->generation) return shown;
  for (int counter = 0; counter < IO_COUNTERS; counter++) shown.io[counter] += added_io(table, row, counter, is_gone);
  shown.virtual_peak_kib = shown_virtual_peak(table->proc_counters + (row - table->rows), shown.virtual_peak_kib, now->virtual_kib);
  return shown;
}

/* It uses the readings of `save_times`. */
bool save_usage(Table *table, FILE *image, FILE *facts) {
  (void)facts;
  if (!has_usages(table) || reading_count > MAX_ROWS) return true;
  for (const Reading *now = readings; now < readings + reading_count; now++) {
    const Row *row = find_row(table, row_id(&now->row), now->is_thread);
    for (int kind = 0; kind < USAGE_KINDS; kind++) {
      struct rusage usage;
      if (!read_usage(now, kind, &usage)) return false;
      if (row && row->real_start == now->row.real_start) add_earlier_usage(table, row, kind, is_gone, &usage);
      Usage saved = {.peak_kib = usage.ru_maxrss};
      for (int counter = 0; counter < COUNTERS; counter++) saved.counts[counter] = *counter_in(&usage, counter);
      fwrite(&saved, sizeof saved, 1, image);
    }
  }
  for (size_t at = 0; at < reading_count; at++) fwrite((ProcCounters[]){shown_counters(table, readings + at)}, sizeof(ProcCounters), 1, image);
  return true;
}

/* It follows `restore_times`. The page faults and reads of the restore itself are not counted. */
bool restore_usage(Table *table, FILE *image, FILE *facts) {
  (void)facts;
  if (!has_usages(table)) return true;
  if (fread(table->usages, sizeof *table->usages, table->row_count, image) != table->row_count) return false;
  if (fread(table->proc_counters, sizeof(ProcCounters), table->row_count, image) != table->row_count) return false;
  for (const Reading *now = readings; now < readings + reading_count; now++) {
    const Row *row = find_row(table, row_id(&now->row), now->is_thread);
    if (!row) continue;
    ProcCounters *earlier = table->proc_counters + (row - table->rows);
    for (int counter = 0; counter < IO_COUNTERS; counter++) earlier->io[counter] -= now->counters.io[counter];
    earlier->restored_virtual_peak_kib = now->counters.virtual_peak_kib;
    for (int kind = 0; kind < USAGE_KINDS; kind++) {
      struct rusage usage;
      if (!read_usage(now, kind, &usage)) return false;
      for (int counter = 0; counter < COUNTERS; counter++) table->usages[row - table->rows][kind].counts[counter] -= *counter_in(&usage, counter);
    }
  }
  table->usage_generation = table->generation + 1;
  return true;
}
