/* Measures a container's command, and credits it to `apptainer` and its ancestors (identity/container-times.h). */
#include "job.h"

#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>

static bool has_pid(pid_t pid) { return pid > 0 && kill(pid, 0) == 0; }
static bool is_gone(const Row *row) { return !has_pid(row_id(row)); }

/* A static program of DRVS gets the use from before a move only by reading the table itself. */
static void add_earlier_use(pid_t command, ContainerTime *used) {
  int fd = open(IDENTITY_LIBRARY, O_RDONLY | O_CLOEXEC);
  off_t size = lseek(fd, 0, SEEK_END);
  const char *library = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
  for (off_t at = 0; library != MAP_FAILED && at < size; at += TABLE_ALIGNMENT) {
    const Table *table = (const Table *)(library + at);
    if (strcmp(table->magic, TABLE_MAGIC) != 0) continue;
    const Row *row = find_row(table, command, false);
    if (!row || row->parent != getpid()) return;
    ContainerTime earlier = {.peak_kib = row->peak_kib};
    for (int kind = USER; kind <= SYSTEM; kind++) earlier.us[kind] = (row->ticks[kind] + added_ticks(table, row, CHILDREN_USER + kind, is_gone)) * (TICK_NS / 1000);
    return add_container_time(used, &earlier);
  }
}

ContainerTime container_time_of(pid_t command, const struct rusage *usage) {
  ContainerTime used = {.us = {usage->ru_utime.tv_sec * 1000000 + usage->ru_utime.tv_usec, usage->ru_stime.tv_sec * 1000000 + usage->ru_stime.tv_usec},
                        .peak_kib = usage->ru_maxrss};
  add_earlier_use(command, &used);
  return used;
}

/* The file is searched from a place that the pid decides, so the entry of an ended process lasts until its parent has read it. */
void container_time_credit(const ContainerTime *used) {
  static ContainerTime entries[MAX_CONTAINER_TIMES];
  int fd = open(CONTAINER_TIMES, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (flock(fd, LOCK_EX) < 0 || read(fd, entries, sizeof entries) < 0) return;
  for (pid_t pid = getpid(), parent; pid > 1; pid = parent) {
    parent = parent_of(pid);
    ContainerTime *found = NULL;
    for (int step = 0; step < MAX_CONTAINER_TIMES; step++) {
      ContainerTime *entry = entries + (pid + step) % MAX_CONTAINER_TIMES;
      if (is_entry_of(entry, pid, parent) || (!found && !has_pid(entry->pid))) found = entry;
    }
    if (!found) break;
    if (found->pid != pid) *found = (ContainerTime){.pid = pid, .parent = parent};
    add_container_time(found, used);
    if (pwrite(fd, found, sizeof *found, (found - entries) * sizeof *found) < 0) break;
  }
  close(fd);
}
