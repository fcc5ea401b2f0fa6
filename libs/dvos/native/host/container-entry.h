/* What enter-container.c and container-entry.c share. */
#pragma once
#include <err.h>

static inline long must(long result, const char *action) {
  if (result < 0) err(1, "cannot %s", action);
  return result;
}

/* Opens a file of /proc/PID. */
int open_of(int process, const char *name, int flags);
/* Has the process of the task that listens on the abstract socket `name` enter these namespaces. The first is a user namespace. */
void pass_namespaces(int init, const char *name, const int *namespaces, int count);
