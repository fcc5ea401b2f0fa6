/*
 * A container's command is no child of `apptainer`, so the kernel credits its use to none of that process's ancestors.
 * ../container-times.c records the use in this file, under an exclusive flock, and cpu-time.c adds it to the kernel's values.
 * Checkpoints contain the file, so another layout needs another name.
 */
#pragma once
#include "table.h"

#define CONTAINER_TIMES "/dev/shm/.drvs-container-times"
enum { MAX_CONTAINER_TIMES = 4096 };

/* What the containers below one process have used. */
typedef struct {
  int32_t pid, parent;
  /* By USER and SYSTEM. */
  int64_t us[2];
  int64_t peak_kib;
} ContainerTime;

/* An entry with another parent is of an earlier process with that pid, unless init has adopted this one. */
static inline bool is_entry_of(const ContainerTime *entry, int pid, int parent) { return entry->pid == pid && (entry->parent == parent || parent == 1); }

static inline void add_container_time(ContainerTime *sum, const ContainerTime *more) {
  for (int kind = USER; kind <= SYSTEM; kind++) sum->us[kind] += more->us[kind];
  if (sum->peak_kib < more->peak_kib) sum->peak_kib = more->peak_kib;
}
