#include "stopped-task.h"

#include <dirent.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Since Linux 5.6, with these numbers on x86-64 and arm64. Older headers lack them. */
enum { SYS_PIDFD_OPEN = 434, SYS_PIDFD_GETFD = 438 };

Process *processes;
size_t process_count;
static bool is_list_complete;

static void add_process(pid_t host_pid) {
  char line[256];
  pid_t pid = 0;
  snprintf(line, sizeof line, "/proc/%d/status", host_pid);
  FILE *status = fopen(line, "re");
  while (status && !pid && fgets(line, sizeof line, status)) {
    if (strncmp(line, "NSpid:\t", 7) == 0) pid = atoi(strrchr(line, '\t'));
  }
  if (status) fclose(status);
  Process *longer = pid ? realloc(processes, (process_count + 1) * sizeof *processes) : NULL;
  if (longer) (processes = longer)[process_count++] = (Process){host_pid, pid};
  else is_list_complete = false;
}

static void add_children(pid_t thread) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/task/%d/children", thread, thread);
  FILE *children = fopen(path, "re");
  for (pid_t child; children && fscanf(children, "%d", &child) == 1;) add_process(child);
  if (children) fclose(children);
  else is_list_complete = false;
}

bool list_processes(pid_t init) {
  process_count = 0;
  is_list_complete = true;
  add_process(init);
  for (size_t at = 0; at < process_count; at++) for_each_thread(processes[at].host_pid, add_children);
  return is_list_complete;
}

pid_t host_pid_of(pid_t pid) {
  for (size_t at = 0; at < process_count; at++) {
    if (processes[at].pid == pid) return processes[at].host_pid;
  }
  return 0;
}

void for_each_thread(pid_t process, void (*work)(pid_t thread)) {
  char path[32];
  snprintf(path, sizeof path, "/proc/%d/task", process);
  DIR *threads = opendir(path);
  if (!threads) return;
  for (struct dirent *entry; (entry = readdir(threads));) {
    if (entry->d_name[0] != '.') work(atoi(entry->d_name));
  }
  closedir(threads);
}

void for_each_descriptor(void (*work)(const Process *process, int fd, const char *target)) {
  for (const Process *process = processes; process < processes + process_count; process++) {
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/fd", process->host_pid);
    DIR *descriptors = opendir(path);
    if (!descriptors) continue;
    for (struct dirent *entry; (entry = readdir(descriptors));) {
      char target[64] = "";
      if (readlinkat(dirfd(descriptors), entry->d_name, target, sizeof target - 1) > 0) work(process, atoi(entry->d_name), target);
    }
    closedir(descriptors);
  }
}

int copy_descriptor(const Process *process, int fd) {
  int handle = syscall(SYS_PIDFD_OPEN, process->host_pid, 0);
  int copy = syscall(SYS_PIDFD_GETFD, handle, fd, 0);
  close(handle);
  return copy;
}

unsigned long auxiliary_value(pid_t process, unsigned long type) {
  char path[32];
  snprintf(path, sizeof path, "/proc/%d/auxv", process);
  FILE *vector = fopen(path, "re");
  if (!vector) return 0;
  unsigned long entry[2] = {0};
  while (entry[0] != type && fread(entry, sizeof entry, 1, vector) == 1) continue;
  fclose(vector);
  return entry[0] == type ? entry[1] : 0;
}

long long proc_number(pid_t thread, const char *file, const char *format) {
  char line[256];
  long long number = 0;
  snprintf(line, sizeof line, "/proc/%d/%s", thread, file);
  FILE *stream = fopen(line, "re");
  if (!stream) return 0;
  while (fgets(line, sizeof line, stream) && sscanf(line, format, &number) < 1) continue;
  fclose(stream);
  return number;
}

const char *in_checkpoint(const char *name) {
  static char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/%s", getenv("DRVS_CHECKPOINT"), name);
  return path;
}

unsigned add_to_hash(unsigned hash, const void *bytes, size_t count) {
  for (size_t at = 0; at < count; at++) hash = (hash ^ ((const unsigned char *)bytes)[at]) * 16777619;
  return hash;
}
