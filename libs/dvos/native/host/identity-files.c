/* Device numbers, and the change times in the task's own file systems. */
#include "identity.h"

#include <fts.h>
#include <linux/magic.h>
#include <mntent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statfs.h>
#include <unistd.h>

/* A file by which a restore finds a device again. The mount table alone would miss Btrfs subvolumes and the layers of an overlay. */
typedef struct {
  uint64_t shown;
  int32_t pid, is_writable;
  /* Below /proc/PID. */
  char link[1008];
} Sample;

static struct {
  const Table *table;
  FILE *image;
  uint64_t seen[MAX_DEVICES];
  size_t count;
} saving;

/* Mounts that share a device here may not do so on the target, so each gets a sample. A deleted file may return on another device. */
static void save_sample(const Process *process, const char *link, const struct mntent *mount) {
  struct stat status;
  if (!identify_file(process->host_pid, link, &status) || (!mount && status.st_nlink == 0)) return;
  size_t at = 0;
  while (at < saving.count && saving.seen[at] != status.st_dev) at++;
  if (at < saving.count && !mount) return;
  if (at == saving.count && at < MAX_DEVICES) saving.seen[saving.count++] = status.st_dev;
  Sample sample = {.shown = shown_device(saving.table, status.st_dev), .pid = process->pid, .is_writable = mount && hasmntopt(mount, MNTOPT_RW)};
  memcpy(sample.link, link, strnlen(link, sizeof sample.link - 1));
  fwrite(&sample, sizeof sample, 1, saving.image);
}

static bool save_mounts(const char *option) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "/proc/%d/mounts", processes[0].host_pid);
  FILE *mounts = setmntent(path, "re");
  for (struct mntent *mount; mounts && (mount = getmntent(mounts));) {
    snprintf(path, sizeof path, "root%s", mount->mnt_dir);
    if (hasmntopt(mount, option)) save_sample(processes, path, mount);
  }
  return mounts && endmntent(mounts);
}

static void save_descriptor(const Process *process, int fd, const char *target) {
  char link[16];
  snprintf(link, sizeof link, "fd/%d", fd);
  if (target[0] == '/') save_sample(process, link, NULL);
}

/* Where samples conflict, the earlier one wins, so writable mounts come first. */
bool save_devices(Table *table, FILE *image, FILE *facts) {
  (void)facts;
  saving.table = table;
  saving.image = image;
  if (!save_mounts(MNTOPT_RW) || !save_mounts(MNTOPT_RO)) return false;
  for_each_descriptor(save_descriptor);
  for (const Process *process = processes; process < processes + process_count; process++) {
    save_sample(process, "cwd", NULL);
    save_sample(process, "exe", NULL);
  }
  return true;
}

static const Device *with_real(const Table *table, uint64_t number) {
  for (size_t at = 0; at < table->device_count; at++) {
    if (table->devices[at].real == number) return table->devices + at;
  }
  return NULL;
}

static const Device *with_shown(const Table *table, uint64_t number) {
  for (size_t at = 0; at < table->device_count; at++) {
    if (table->devices[at].shown == number) return table->devices + at;
  }
  return NULL;
}

/* A device whose real number is now shown for another one gets a number that has become free. */
static void complete_permutation(Table *table) {
  for (size_t at = 0, count = table->device_count; at < count; at++) {
    uint64_t taken = table->devices[at].shown, unused = taken;
    if (with_real(table, taken)) continue;
    for (const Device *holder; (holder = with_shown(table, unused));) unused = holder->real;
    table->devices[table->device_count++] = (Device){taken, unused};
  }
}

bool restore_devices(Table *table, FILE *image, FILE *facts) {
  table->device_count = 0;
  for (Sample sample; fread(&sample, sizeof sample, 1, image) == 1;) {
    struct stat status;
    bool is_found = identify_file(host_pid_of(sample.pid), sample.link, &status);
    if (is_found && table->device_count < MAX_DEVICES / 2 && !with_real(table, status.st_dev) && !with_shown(table, sample.shown)) {
      table->devices[table->device_count++] = (Device){status.st_dev, sample.shown};
    }
    const Device *device = is_found ? with_real(table, status.st_dev) : NULL;
    if (sample.is_writable && (!device || device->shown != sample.shown)) fputs("#renumbered\tyes\n", facts);
  }
  complete_permutation(table);
  return true;
}

/* Returns 0 for a scratch disk, whose copy has the right times. */
static uint64_t private_device(int folder, char path[64]) {
  struct statfs system;
  struct stat status;
  snprintf(path, 64, "/proc/%d/root/%s", processes[0].host_pid, folder == 0 ? "tmp" : "dev/shm");
  return statfs(path, &system) == 0 && system.f_type == TMPFS_MAGIC && stat(path, &status) == 0 ? status.st_dev : 0;
}

/* Of the files, folders and symbolic links, whose inode numbers a restore keeps (inodes.c). */
bool save_change_times(Table *table, FILE *image, FILE *facts) {
  (void)facts;
  for (int folder = 0, count = 0; folder < PRIVATE_FOLDERS; folder++) {
    char path[64];
    if (!private_device(folder, path)) continue;
    FTS *tree = fts_open((char *[]){path, NULL}, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
    if (!tree) return false;
    for (FTSENT *file; count < MAX_CHANGE_TIMES && (file = fts_read(tree));) {
      if (file->fts_info != FTS_F && file->fts_info != FTS_D && file->fts_info != FTS_SL) continue;
      const struct stat *status = file->fts_statp;
      ChangeTime real = {file_key(status->st_ino, folder), status->st_ctim.tv_sec * SECOND_NS + status->st_ctim.tv_nsec};
      count += fwrite(find_change_time(table, status->st_dev, status->st_ino, real.ns) ?: &real, sizeof real, 1, image);
    }
    fts_close(tree);
  }
  return true;
}

static int by_key(const void *left, const void *right) {
  uint64_t a = ((const ChangeTime *)left)->key, b = ((const ChangeTime *)right)->key;
  return (a > b) - (a < b);
}

bool restore_change_times(Table *table, FILE *image, FILE *facts) {
  (void)facts;
  char path[64];
  for (int folder = 0; folder < PRIVATE_FOLDERS; folder++) table->private_devices[folder] = private_device(folder, path);
  table->change_time_count = fread(table->change_times, sizeof(ChangeTime), MAX_CHANGE_TIMES, image);
  qsort(table->change_times, table->change_time_count, sizeof(ChangeTime), by_key);
  /* The kernel stamps files with the coarse clock or later, so no change from here on has this time. tar has finished long before. */
  table->restored_ns = now_ns(CLOCK_REALTIME_COARSE) - 1;
  return true;
}
