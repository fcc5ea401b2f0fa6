/*
 * Enforces a step's `--mem`, by sampling and by the kernel's peak of each process. A task has one control group, which holds the job's limit.
 *
 * A rank takes the limit as its soft RLIMIT_RSS, which Linux ignores and all descendants inherit, also in containers and through moves.
 * The bytes below 1 KiB hold a tag that tells the running steps apart. The task's init adds up the processes of each tag.
 *
 * The kernel's peak includes mapped files, which do not count. So init notes the most that a process of the step has mapped, in the soft
 * RLIMIT_LOCKS of all of them, which Linux ignores too.
 */
#include "init.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>

/* A slow sample is followed by a longer rest. The rest is bounded, since a freeze or a move also makes a sample slow. */
enum { TAGS = 1024, MIN_SAMPLE_MS = 20, MAX_SAMPLE_MS = 250, REST_FACTOR = 20, MAX_REST_MS = 30000 };
/* About how fast a process can take memory. The next sample is due when a step could have reached its limit. */
enum { GROWTH_KIB_PER_MS = 4096 };
/* For the program and the libraries of a process that no sample has seen. */
enum { MIN_MAPPED_KIB = 16384 };

typedef struct {
  pid_t pid;
  rlim_t limit;
} Member;

/* 0: no step has a limit. */
static int64_t next_sample_ms;
/* By tag. One sample is not enough, as the child of a vfork shows its parent's memory for a moment. */
static bool was_over[TAGS];

static bool has_tag(rlim_t limit) { return limit != RLIM_INFINITY && limit % TAGS != 0; }

static rlim_t soft_limit(pid_t pid, int resource) {
  struct rlimit limit;
  return prlimit(pid, resource, NULL, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

static void note_mapped(pid_t pid, uint64_t kib) {
  struct rlimit limit;
  if (prlimit(pid, RLIMIT_LOCKS, NULL, &limit) < 0 || (limit.rlim_cur != RLIM_INFINITY && limit.rlim_cur >= kib)) return;
  limit.rlim_cur = kib;
  prlimit(pid, RLIMIT_LOCKS, &limit, NULL);
}

/* A process's peak without its mapped files. */
static uint64_t own_peak_kib(pid_t pid, uint64_t peak_kib) {
  rlim_t mapped = soft_limit(pid, RLIMIT_LOCKS);
  return mapped >= MIN_MAPPED_KIB && peak_kib > mapped ? peak_kib - mapped : 0;
}

/* A file may have been mapped only between two samples. One fault maps many of its pages, but only one page of memory. */
static bool explain_limit(uint64_t faults, rlim_t limit) { return faults * getpagesize() > limit; }

void step_memory_take_limit(void) {
  const char *text = getenv("DRVS_STEP_MEMORY");
  struct rlimit limit;
  if (!text || getrlimit(RLIMIT_RSS, &limit) < 0) return;
  limit.rlim_cur = strtoull(text, NULL, 10);
  unsetenv("DRVS_STEP_MEMORY");
  if (setrlimit(RLIMIT_RSS, &limit) < 0) fail(1, "error: the step's memory exceeds the hard limit of `ulimit -m`. Raise that, or ask for less");
  note_mapped(0, MIN_MAPPED_KIB);
  sigqueue(1, SIGSTEP_MEMORY, (union sigval){0});
}

/* The mark is another value of RLIMIT_LOCKS. Unlike a signal, it harms no process that does not expect it. */
enum { MARK = 125 };

void step_memory_mark(pid_t parent) {
  if (parent > 1) prlimit(parent, RLIMIT_LOCKS, &(struct rlimit){MARK, MARK}, NULL);
}

bool step_memory_is_marked(void) { return soft_limit(0, RLIMIT_LOCKS) == MARK; }

pid_t step_memory_waitpid(pid_t pid, int *status, int options) {
  siginfo_t child = {0};
  struct rusage usage;
  /* The limits of a child can be read until it is reaped. Its usage includes the descendants that it has waited for. */
  if (syscall(SYS_waitid, pid < 0 ? P_ALL : P_PID, pid, &child, options | WEXITED | WNOWAIT, &usage) < 0) return -1;
  if (child.si_pid == 0) return 0;
  rlim_t limit = soft_limit(child.si_pid, RLIMIT_RSS);
  bool is_over = has_tag(limit) && own_peak_kib(child.si_pid, usage.ru_maxrss) > limit / 1024 && explain_limit(usage.ru_minflt, limit);
  pid = waitpid(child.si_pid, status, options);
  if (pid <= 0 || !is_over || WIFSTOPPED(*status) || WIFCONTINUED(*status)) return pid;
  step_memory_mark(getpid());
  *status = SIGKILL;
  return pid;
}

void step_memory_start(void) {
  int64_t due_ms = now_ms() + MIN_SAMPLE_MS;
  if (!next_sample_ms || next_sample_ms > due_ms) next_sample_ms = due_ms;
}

static void find_members(Buffer *members) {
  DIR *processes = opendir("/proc");
  for (struct dirent *entry; processes && (entry = readdir(processes));) {
    pid_t pid = atoi(entry->d_name);
    rlim_t limit = pid > 1 ? soft_limit(pid, RLIMIT_RSS) : RLIM_INFINITY;
    if (has_tag(limit)) buffer_append(members, &(Member){pid, limit}, sizeof(Member));
  }
  if (processes) closedir(processes);
}

static uint64_t field_kib(const char *text, const char *name) {
  const char *found = strstr(text, name);
  return found ? strtoull(found + strlen(name), NULL, 10) : 0;
}

static uint64_t faults_of(pid_t pid) {
  unsigned long long faults = 0;
  sscanf(stat_fields(pid), " %*c %*d %*d %*d %*d %*d %*u %llu", &faults);
  return faults;
}

/* In KiB, without the file cache: the sum of the step's processes, and the highest peak of one that is above the limit, or 0. */
typedef struct {
  uint64_t resident, peak;
} Usage;

#define EACH(member) (const Member *member = members; member < members + count; member++) if (member->limit == members->limit)

/* Of the first member's step, as in the next two functions. */
static Usage usage_of(const Member *members, size_t count) {
  Usage usage = {0};
  uint64_t most_mapped = MIN_MAPPED_KIB;
  for EACH(member) {
    const char *status = read_proc(member->pid, "status");
    usage.resident += field_kib(status, "\nRssAnon:") + field_kib(status, "\nRssShmem:");
    uint64_t size = field_kib(status, "\nVmSize:"), data = field_kib(status, "\nVmData:");
    if (size > data + most_mapped) most_mapped = size - data;
    note_mapped(member->pid, most_mapped);
    uint64_t peak = own_peak_kib(member->pid, field_kib(status, "\nVmHWM:"));
    if (peak > member->limit / 1024 && peak > usage.peak && explain_limit(faults_of(member->pid), member->limit)) usage.peak = peak;
  }
  for EACH(member) note_mapped(member->pid, most_mapped);
  return usage;
}

/* It counts a shared page once, and costs a walk of the page tables. */
static uint64_t exact_kib(const Member *members, size_t count) {
  uint64_t sum = 0;
  for EACH(member) {
    const char *shares = read_proc(member->pid, "smaps_rollup");
    sum += field_kib(shares, "\nPss_Anon:") + field_kib(shares, "\nPss_Shmem:");
  }
  return sum;
}

/* The first member is usually a rank, whose standard error is the step's. */
static void kill_step(const Member *members, size_t count, uint64_t kib) {
  char path[32];
  snprintf(path, sizeof path, "/proc/%d/fd/2", members->pid);
  int fd = open(path, O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  dprintf(fd, "srun: error: the step exceeded its memory limit (%lluM > %lluM), and is killed. Give srun more with --mem.\n",
          (unsigned long long)(kib + 1023) / 1024, (unsigned long long)members->limit >> 20);
  close_fd(&fd);
  for EACH(member) step_memory_mark(parent_of(member->pid));
  for EACH(member) kill(member->pid, SIGKILL);
}

/* Returns the time until the next sample, or 0 if no process has a limit. */
static int64_t sample(void) {
  Buffer found = {0};
  find_members(&found);
  const Member *members = (Member *)buffer_data(&found);
  size_t count = found.length / sizeof *members;
  bool is_seen[TAGS] = {0}, is_over[TAGS] = {0};
  int64_t wait_ms = MAX_SAMPLE_MS;
  for (size_t first = 0; first < count; first++) {
    rlim_t limit = members[first].limit, tag = limit % TAGS;
    if (is_seen[tag]) continue;
    is_seen[tag] = true;
    Usage usage = usage_of(members + first, count - first);
    uint64_t kib = usage.resident > limit / 1024 ? exact_kib(members + first, count - first) : usage.resident;
    is_over[tag] = kib > limit / 1024;
    int64_t room_ms = is_over[tag] ? 0 : (limit / 1024 - kib) / GROWTH_KIB_PER_MS;
    if (room_ms < wait_ms) wait_ms = room_ms;
    if (usage.peak == 0 && !(is_over[tag] && was_over[tag])) continue;
    kill_step(members + first, count - first, kib > usage.peak ? kib : usage.peak);
    is_over[tag] = false;
  }
  memcpy(was_over, is_over, sizeof was_over);
  buffer_free(&found);
  return count == 0 ? 0 : wait_ms < MIN_SAMPLE_MS ? MIN_SAMPLE_MS : wait_ms;
}

void step_memory_watch(void) {
  int64_t start_ms = now_ms();
  if (next_sample_ms && start_ms >= next_sample_ms) {
    int64_t wait_ms = sample();
    next_sample_ms = wait_ms ? start_ms + wait_ms + REST_FACTOR * (now_ms() - start_ms) : 0;
    if (next_sample_ms > now_ms() + MAX_REST_MS) next_sample_ms = now_ms() + MAX_REST_MS;
  }
  if (next_sample_ms) loop_wake_at(next_sample_ms);
}
