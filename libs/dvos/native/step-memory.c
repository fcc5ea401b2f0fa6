/*
 * Enforces a step's `--mem`, by sampling. A task has one control group, which holds the job's limit.
 *
 * A rank takes the limit as its soft RLIMIT_RSS, which Linux ignores and all descendants inherit, also in containers and through moves.
 * The bytes below 1 KiB hold a tag that tells the running steps apart. The task's init adds up the processes of each tag.
 *
 * Only anonymous memory counts. The kernel's peak of a process includes the files that it has mapped, and its shared memory those that
 * others have written to /tmp or /dev/shm, so either could kill a step that is within its limit.
 */
#include "init.h"

#include <dirent.h>
#include <linux/kcmp.h>
#include <sys/resource.h>
#include <sys/syscall.h>

/* A slow sample is followed by a longer rest. The rest is bounded, since a freeze or a move also makes a sample slow. */
enum { TAGS = 1024, MIN_SAMPLE_MS = 10, MAX_SAMPLE_MS = 250, REST_FACTOR = 20, MAX_REST_MS = 30000 };
/* About how fast a process can take memory. The next sample is due when a step could have reached its limit. */
enum { GROWTH_KIB_PER_MS = 4096 };

typedef struct {
  pid_t pid;
  rlim_t limit;
} Member;

/* 0: no step has a limit. */
static int64_t next_sample_ms;

static bool has_tag(rlim_t limit) { return limit != RLIM_INFINITY && limit % TAGS != 0; }

static rlim_t soft_limit(pid_t pid, int resource) {
  struct rlimit limit;
  return prlimit(pid, resource, NULL, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

void step_memory_take_limit(void) {
  const char *text = getenv("DRVS_STEP_MEMORY");
  struct rlimit limit;
  if (!text || getrlimit(RLIMIT_RSS, &limit) < 0) return;
  limit.rlim_cur = strtoull(text, NULL, 10);
  unsetenv("DRVS_STEP_MEMORY");
  if (setrlimit(RLIMIT_RSS, &limit) < 0) fail(1, "error: the step's memory exceeds the hard limit of `ulimit -m`. Raise that, or ask for less");
  sigqueue(1, SIGSTEP_MEMORY, (union sigval){0});
}

/* The mark is a value of RLIMIT_LOCKS, which Linux ignores too. Unlike a signal, it harms no process that does not expect it. */
enum { MARK = 125 };

void step_memory_mark(pid_t parent) {
  if (parent > 1) prlimit(parent, RLIMIT_LOCKS, &(struct rlimit){MARK, MARK}, NULL);
}

bool step_memory_is_marked(void) { return soft_limit(0, RLIMIT_LOCKS) == MARK; }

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

#define EACH(member) (const Member *member = members; member < members + count; member++) if (member->limit == members->limit)

/* Of the first member's step, as in the next two functions. It counts a shared page in each process. */
static uint64_t resident_kib(const Member *members, size_t count) {
  uint64_t sum = 0;
  for EACH(member) sum += field_kib(read_proc(member->pid, "status"), "\nRssAnon:");
  return sum;
}

/* It costs a walk of the page tables. The child of a vfork shows its parent's memory until it executes. */
static uint64_t share_kib(pid_t pid) {
  if (syscall(SYS_kcmp, pid, parent_of(pid), KCMP_VM, 0, 0) == 0) return 0;
  return field_kib(read_proc(pid, "smaps_rollup"), "\nPss_Anon:");
}

/* A process that ends or frees memory during a round would add to those read after it, so each counts the less of two rounds. */
static uint64_t exact_kib(const Member *members, size_t count) {
  uint64_t sum = 0, first[count];
  for EACH(member) first[member - members] = share_kib(member->pid);
  for EACH(member) {
    uint64_t second = share_kib(member->pid);
    sum += second < first[member - members] ? second : first[member - members];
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
  bool is_seen[TAGS] = {0};
  int64_t wait_ms = MAX_SAMPLE_MS;
  for (size_t first = 0; first < count; first++) {
    rlim_t limit = members[first].limit, tag = limit % TAGS;
    if (is_seen[tag]) continue;
    is_seen[tag] = true;
    uint64_t limit_kib = limit / 1024, kib = resident_kib(members + first, count - first);
    if (kib > limit_kib) kib = exact_kib(members + first, count - first);
    if (kib > limit_kib) kill_step(members + first, count - first, kib);
    int64_t room_ms = kib > limit_kib ? 0 : (limit_kib - kib) / GROWTH_KIB_PER_MS;
    if (room_ms < wait_ms) wait_ms = room_ms;
  }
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
