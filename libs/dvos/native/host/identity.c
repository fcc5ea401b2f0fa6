#include "identity.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/sysmacros.h>

#define USAGE_IMAGE "images/identity-usage.img"

static const struct {
  const char *image;
  IdentityPart *save, *restore;
  bool needs_table;
} PARTS[] = {
    {"images/identity-change-times.img", save_change_times, restore_change_times, true},
    {"images/identity-devices.img", save_devices, restore_devices, true},
    {"images/identity-times.img", save_times, restore_times, true},
    {USAGE_IMAGE, NULL, restore_usage, true},
    {"images/identity-libraries.img", save_libraries, restore_libraries, false},
};

static FILE *facts;
static bool is_restoring, is_done;

/* A node of release 0.4.0 writes no images, even for a task that has the library. */
static void run_parts(void) {
  Table *table = map_table(processes[0].host_pid, IDENTITY_LIBRARY);
  bool has_used_table = false;
  is_done = true;
  for (size_t at = 0; is_done && at < sizeof PARTS / sizeof *PARTS; at++) {
    if ((PARTS[at].needs_table && !table) || (!is_restoring && !PARTS[at].save)) continue;
    FILE *image = fopen(in_checkpoint(PARTS[at].image), is_restoring ? "re" : "we");
    if (!image && is_restoring && errno == ENOENT) continue;
    is_done = image && (is_restoring ? PARTS[at].restore : PARTS[at].save)(table, image, facts) && !ferror(image) && fclose(image) == 0;
    has_used_table |= PARTS[at].needs_table;
  }
  if (has_used_table) fprintf(facts, "#restores\t%u\n", is_restoring ? ++table->generation : table->generation);
  if (table) unmap_table(table);
}

/* /proc shows start times by the reader's boot clock. */
static bool run_on_task_clock(FILE *into, bool restores) {
  facts = into;
  is_restoring = restores;
  return in_namespace("time", run_parts) && is_done;
}

bool save_identity(FILE *into) { return run_on_task_clock(into, false); }
bool restore_identity(FILE *into) { return run_on_task_clock(into, true); }

bool save_late_identity(void) {
  Table *table = map_table(processes[0].host_pid, IDENTITY_LIBRARY);
  if (!table) return true;
  FILE *image = fopen(in_checkpoint(USAGE_IMAGE), "we");
  bool is_saved = image && save_usage(table, image, NULL) && !ferror(image) && fclose(image) == 0;
  unmap_table(table);
  return is_saved;
}

bool identify_file(pid_t process, const char *link, struct stat *status) {
  char path[2 * PATH_MAX];
  struct statx found;
  snprintf(path, sizeof path, "/proc/%d/%s", process, link);
  if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_INO | STATX_NLINK, &found) < 0) return false;
  *status = (struct stat){.st_dev = makedev(found.stx_dev_major, found.stx_dev_minor), .st_ino = found.stx_ino, .st_nlink = found.stx_nlink};
  return true;
}

int64_t now_ns(clockid_t clock) {
  struct timespec now = {0};
  clock_gettime(clock, &now);
  return now.tv_sec * SECOND_NS + now.tv_nsec;
}
