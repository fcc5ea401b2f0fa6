/* A plugin of CRIU 4 (criu/plugin.c finds its hooks by name) that keeps a task's waits going through a checkpoint. */
#include "waits.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* The processes that CRIU has stopped for a dump. */
static pid_t *stopped;
static size_t count;

static void for_each_thread(pid_t process, void (*work)(pid_t thread)) {
  char path[32];
  snprintf(path, sizeof path, "/proc/%d/task", process);
  DIR *threads = opendir(path);
  if (!threads) return;
  for (struct dirent *entry; (entry = readdir(threads));) {
    if (entry->d_name[0] != '.') work(atoi(entry->d_name));
  }
  closedir(threads);
}

static void continue_wait(pid_t thread) { wait_continue(thread, false); }

/* Tells the agent that this plugin is loaded, and when the task stopped (checkpoint-folder.ts). */
static void mark_stop(void) {
  char path[4096];
  snprintf(path, sizeof path, "%s/dump.stopped", getenv("DRVS_CHECKPOINT"));
  close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
}

/* All processes are stopped, and their registers are not yet read. ENOTSUP lets CRIU go on. */
int cr_plugin_checkpoint_devices(int process) {
  if (count == 0) mark_stop();
  pid_t *longer = realloc(stopped, (count + 1) * sizeof *stopped);
  if (!longer) return -ENOMEM;
  stopped = longer;
  stopped[count++] = process;
  for_each_thread(process, continue_wait);
  return -ENOTSUP;
}

/* The last hook before restored threads run. */
int cr_plugin_resume_devices_late(int process) {
  for_each_thread(process, wait_admit_signals);
  return -ENOTSUP;
}

/* The last hook of a dump, before the threads run on or are killed. */
void cr_plugin_fini(void) {
  while (count > 0) for_each_thread(stopped[--count], wait_admit_signals);
}
