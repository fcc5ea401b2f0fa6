/* CPU time, peak memory and the other counters of struct rusage. */
#include "library.h"

#include <sys/resource.h>
#include <sys/times.h>
#include <sys/wait.h>
#include <time.h>

/* A negative clock id holds the complement of a pid, a flag for threads, and a kind (include/linux/posix-timers_types.h). */
enum { CLOCK_ID_SHIFT = 3, CLOCK_OF_THREAD = 4, CLOCK_KIND_MASK = 3, CLOCK_OF_USER_TIME = 1, CLOCK_OF_DEVICE = 3 };
enum { TICK_US = TICK_NS / 1000 };

bool is_gone(const Row *row) { return KERNEL(kill, row_id(row)) == -ESRCH || is_reused(row); }

/* `id` is 0 for the caller. */
typedef const Row *RowFinder(int id, bool is_thread);

static int own_id(bool is_thread) { return is_thread ? KERNEL(gettid, 0) : KERNEL(getpid, 0); }

/* The check for a reused pid reads /proc, so each thread remembers its latest results. */
static const Row *current_row(int id, bool is_thread) {
  PER_THREAD uint64_t confirmed[2];
  if (id == 0) id = own_id(is_thread);
  uint64_t key = (uint64_t)generation() << 32 | id;
  const Row *row = find_row(&table, id, is_thread);
  if (!row || (confirmed[is_thread] != key && is_reused(row))) return NULL;
  confirmed[is_thread] = key;
  return row;
}

static bool counts_cpu(clockid_t clock) {
  return clock < 0 ? (clock & CLOCK_KIND_MASK) != CLOCK_OF_DEVICE : clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
}

static int64_t added_ns(clockid_t clock, RowFinder *find) {
  bool is_thread = clock < 0 ? clock & CLOCK_OF_THREAD : clock == CLOCK_THREAD_CPUTIME_ID;
  const Row *row = find(clock < 0 ? ~(clock >> CLOCK_ID_SHIFT) : 0, is_thread);
  if (!row) return 0;
  return clock < 0 && (clock & CLOCK_KIND_MASK) == CLOCK_OF_USER_TIME ? row->ticks[USER] * TICK_NS : row->cpu_ns;
}

static void correct_clock(clockid_t clock, struct timespec *time, RowFinder *find) {
  int64_t ns = time->tv_sec * SECOND_NS + time->tv_nsec + added_ns(clock, find);
  *time = (struct timespec){ns / SECOND_NS, ns % SECOND_NS};
}

/* Before 2.17, glibc has this function only in librt. */
static int ask_kernel(clockid_t clock, struct timespec *time) { return with_errno(KERNEL(clock_gettime, clock, (long)time)); }

WRAPPER(int, clock_gettime, clockid_t clock, struct timespec *time) {
  __typeof__(&ask_kernel) next = NEXT(clock_gettime) ?: ask_kernel;
  if (!counts_cpu(clock)) return next(clock, time);
  return CORRECTED(next(clock, time), correct_clock(clock, time, current_row));
}

/* Without a version, since foreign-function interfaces look it up with dlsym. */
WRAPPER(clock_t, clock, void) { return CORRECTED(NEXT(clock)(), result += added_ns(CLOCK_PROCESS_CPUTIME_ID, current_row) / (SECOND_NS / CLOCKS_PER_SEC)); }

static void add_us(struct timeval *time, int64_t more) {
  int64_t us = time->tv_sec * 1000000 + time->tv_usec + more;
  *time = us > 0 ? (struct timeval){us / 1000000, us % 1000000} : (struct timeval){0};
}

/* `kind` is USER or CHILDREN_USER. */
static void correct_usage(struct rusage *usage, const Row *row, int kind) {
  if (!row) return;
  add_us(&usage->ru_utime, added_ticks(&table, row, kind, is_gone) * TICK_US);
  add_us(&usage->ru_stime, added_ticks(&table, row, kind + SYSTEM, is_gone) * TICK_US);
  if (kind == USER && usage->ru_maxrss < row->peak_kib) usage->ru_maxrss = row->peak_kib;
  add_earlier_usage(&table, row, kind == USER ? OWN : REAPED, is_gone, usage);
}

static void correct_own_usage(int who, struct rusage *usage, RowFinder *find) {
  correct_usage(usage, find(0, who == RUSAGE_THREAD), who == RUSAGE_CHILDREN ? CHILDREN_USER : USER);
}

WRAPPER(int, getrusage, int who, struct rusage *usage) {
  return CORRECTED(NEXT(getrusage)(who, usage), correct_own_usage(who, usage, current_row));
}

static void correct_times(struct tms *times, RowFinder *find) {
  const Row *row = times ? find(0, false) : NULL;
  if (!row) return;
  times->tms_utime += row->ticks[USER];
  times->tms_stime += row->ticks[SYSTEM];
  times->tms_cutime += added_ticks(&table, row, CHILDREN_USER, is_gone);
  times->tms_cstime += added_ticks(&table, row, CHILDREN_SYSTEM, is_gone);
}

VERSIONED_WRAPPER(clock_t, times, struct tms *times) {
  return CORRECTED(NEXT(times)(times), (correct_times(times, current_row), result += table.elapsed_ticks));
}

/* The start of a siginfo_t, which is all that waitid writes. The entries of entries.h have little stack. */
typedef struct {
  int signal, error, code, padding, pid, uid, status;
} ChildEvent;

static const Row *child_row(pid_t child) {
  const Row *row = child > 0 ? find_row(&table, child, false) : NULL;
  return row && row->parent == KERNEL(getpid, 0) ? row : NULL;
}

/*
 * Makes the call wait4 or waitid, and corrects the usage that it reports. A reaped child cannot be told from an earlier one with its
 * pid, so a first wait leaves the child in place for that check.
 */
static inline __attribute__((always_inline)) long wait_with_usage(int number, const long arguments[6], __typeof__(call_kernel) *call) {
  bool is_wait4 = number == SYS_wait4;
  struct rusage *usage = (struct rusage *)arguments[is_wait4 ? 3 : 4];
  uint32_t before = generation();
  const Row *own = usage && before ? find_row(&table, own_id(false), false) : NULL, *row;
  ChildEvent event = {0};
  if (own && own->first_child != NO_ROW) {
    int wanted = arguments[0], type = !is_wait4 ? wanted : wanted > 0 ? P_PID : wanted == -1 ? P_ALL : P_PGID;
    long id = is_wait4 ? __builtin_labs(wanted) : arguments[1], options = is_wait4 ? arguments[2] | WEXITED : arguments[3];
    long outcome = call(SYS_waitid, (long[6]){type, id, (long)&event, options | WNOWAIT});
    if (outcome < 0 || (is_wait4 && !event.pid)) return outcome;
    before = generation();
  }
  bool is_later_child = (row = child_row(event.pid)) && is_reused(row);
  long result = call(number, arguments);
  if (result < 0 || !usage) return result;
  pid_t child = is_wait4 ? result : arguments[2] ? ((ChildEvent *)arguments[2])->pid : event.pid;
  if (!(row = child_row(child)) || (is_later_child && child == event.pid && before == generation())) return result;
  correct_usage(usage, row, USER);
  correct_usage(usage, row, CHILDREN_USER);
  return result;
}

/* The C library's functions let another thread cancel the wait. */
static long wait_in_c_library(long number, const long arguments[6]) {
  typedef int Wait(long, long, long, long);
  return (number == SYS_wait4 ? NEXT_AS(Wait *, wait4) : NEXT_AS(Wait *, waitid))(arguments[0], arguments[1], arguments[2], arguments[3]);
}

WRAPPER(pid_t, wait4, pid_t wanted, int *status, int options, struct rusage *usage) {
  return wait_with_usage(SYS_wait4, (long[6]){wanted, (long)status, options, (long)usage}, wait_in_c_library);
}

WRAPPER(pid_t, wait3, int *status, int options, struct rusage *usage) { return wrap_wait4(-1, status, options, usage); }

/* Like `current_row`, without the thread-local variable that entries.h forbids. */
static const Row *checked_row(int id, bool is_thread) {
  const Row *row = find_row(&table, id ?: own_id(is_thread), is_thread);
  return row && !is_reused(row) ? row : NULL;
}

static long corrected_result(int number, const long arguments[6], long result) {
  if (result < 0) return result;
  if (number == SYS_getrusage) correct_own_usage(arguments[0], (struct rusage *)arguments[1], checked_row);
  if (number == SYS_clock_gettime && counts_cpu(arguments[0])) correct_clock(arguments[0], (struct timespec *)arguments[1], checked_row);
  if (number != SYS_times) return result;
  correct_times((struct tms *)arguments[0], checked_row);
  return result + table.elapsed_ticks;
}

long call_with_earlier_time(int number, const long arguments[6]) {
#ifdef __x86_64__
  if (number == SYS_mmap) return map_patched(arguments);
#endif
  if (number == SYS_wait4 || number == SYS_waitid) return wait_with_usage(number, arguments, call_kernel);
  return CORRECTED(call_kernel(number, arguments), result = corrected_result(number, arguments, result));
}
