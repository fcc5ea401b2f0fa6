/*
 * Enforces a step's `--mem` by sampling, as Slurm does without control groups. A task has one control group, which holds the job's limit.
 *
 * A rank takes the limit as its soft RLIMIT_RSS, which Linux ignores and all descendants inherit, also in containers and through moves.
 * The bytes below 1 KiB hold a tag that tells the running steps apart. The task's init adds up the processes of each tag.
 */
#include "init.h"

#include <dirent.h>
#include <sys/resource.h>

/* A slow sample is followed by a longer rest. The rest is bounded, since a freeze or a move also makes a sample slow. */
enum { TAGS = 1024, SAMPLE_MS = 250, REST_FACTOR = 20, MAX_REST_MS = 30000 };

typedef struct {
  pid_t pid;
  rlim_t limit;
} Member;

/* 0: no step has a limit. */
static int64_t next_sample_ms;
/* By tag. One sample is not enough, as the child of a vfork shows its parent's memory for a moment. */
static bool was_over[TAGS];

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

bool step_memory_is_marked(void) {
  struct rlimit limit;
  return getrlimit(RLIMIT_LOCKS, &limit) == 0 && limit.rlim_cur == MARK;
}

void step_memory_start(void) {
  if (!next_sample_ms) next_sample_ms = now_ms() + SAMPLE_MS;
}

static void find_members(Buffer *members) {
  DIR *processes = opendir("/proc");
  for (struct dirent *entry; processes && (entry = readdir(processes));) {
    pid_t pid = atoi(entry->d_name);
    struct rlimit limit;
    if (pid <= 1 || prlimit(pid, RLIMIT_RSS, NULL, &limit) < 0) continue;
    if (limit.rlim_cur != RLIM_INFINITY && limit.rlim_cur % TAGS != 0) buffer_append(members, &(Member){pid, limit.rlim_cur}, sizeof(Member));
  }
  if (processes) closedir(processes);
}

/* The sum of two fields of a file in /proc, in KiB. */
static uint64_t read_kib(pid_t pid, const char *file, const char *const fields[2]) {
  char text[4096];
  snprintf(text, sizeof text, "/proc/%d/%s", pid, file);
  int fd = open(text, O_RDONLY | O_CLOEXEC);
  ssize_t length = read(fd, text, sizeof text - 1);
  close_fd(&fd);
  text[length > 0 ? length : 0] = 0;
  uint64_t sum = 0;
  for (int index = 0; index < 2; index++) {
    const char *found = strstr(text, fields[index]);
    if (found) sum += strtoull(found + strlen(fields[index]), NULL, 10);
  }
  return sum;
}

/* Without the file cache. The exact sum counts a shared page once, and costs a walk of the page tables. */
static uint64_t used_kib(const Member *members, size_t count, rlim_t limit, bool is_exact) {
  static const char *const RESIDENT[] = {"\nRssAnon:", "\nRssShmem:"}, *const SHARES[] = {"\nPss_Anon:", "\nPss_Shmem:"};
  uint64_t sum = 0;
  for (const Member *member = members; member < members + count; member++) {
    if (member->limit == limit) sum += is_exact ? read_kib(member->pid, "smaps_rollup", SHARES) : read_kib(member->pid, "status", RESIDENT);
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
  for (const Member *member = members; member < members + count; member++) {
    if (member->limit == members->limit) step_memory_mark(parent_of(member->pid));
  }
  for (const Member *member = members; member < members + count; member++) {
    if (member->limit == members->limit) kill(member->pid, SIGKILL);
  }
}

/* Returns whether any process has a limit. */
static bool sample(void) {
  Buffer found = {0};
  find_members(&found);
  const Member *members = (Member *)buffer_data(&found);
  size_t count = found.length / sizeof *members;
  bool is_seen[TAGS] = {0}, is_over[TAGS] = {0};
  for (size_t first = 0; first < count; first++) {
    rlim_t limit = members[first].limit, tag = limit % TAGS;
    if (is_seen[tag]) continue;
    is_seen[tag] = true;
    if (used_kib(members + first, count - first, limit, false) <= limit / 1024) continue;
    uint64_t kib = used_kib(members + first, count - first, limit, true);
    is_over[tag] = kib > limit / 1024;
    if (is_over[tag] && was_over[tag]) kill_step(members + first, count - first, kib);
    is_over[tag] &= !was_over[tag];
  }
  memcpy(was_over, is_over, sizeof was_over);
  buffer_free(&found);
  return count > 0;
}

void step_memory_watch(void) {
  int64_t start_ms = now_ms();
  if (next_sample_ms && start_ms >= next_sample_ms) {
    bool has_members = sample();
    next_sample_ms = has_members ? start_ms + SAMPLE_MS + REST_FACTOR * (now_ms() - start_ms) : 0;
    if (next_sample_ms > now_ms() + MAX_REST_MS) next_sample_ms = now_ms() + MAX_REST_MS;
  }
  if (next_sample_ms) loop_wake_at(next_sample_ms);
}
