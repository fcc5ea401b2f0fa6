/*
 * drvs-backup-probe: what a backup must know about files, and Node cannot find out.
 *
 *     drvs-backup-probe writers < PIDS   prints the inode number of each file that one of the processes has open or mapped for writing
 *     drvs-backup-probe data FILE SIZE   prints the ranges of FILE that are not holes, as the map of GNU tar's sparse format 1.0
 */
#define _GNU_SOURCE
#define _FILE_OFFSET_BITS 64
#include <ctype.h>
#include <dirent.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/kcmp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* tar reads each range in whole blocks. */
enum { BLOCK_BYTES = 512, MAX_RANGES = 1 << 18 };

/* A process may end at any time. Any other failure could hide a writer. */
static void require_gone(const char *path) {
  if (errno != ENOENT && errno != ESRCH) err(1, "%s", path);
}

/* The mode of a link in /proc shows how its file was opened. No request goes to a file server, which may hang. */
static void print_if_written(const char *link) {
  struct stat own;
  struct statx file;
  if (lstat(link, &own) < 0) return require_gone(link);
  if (!(own.st_mode & S_IWUSR)) return;
  if (statx(AT_FDCWD, link, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, &file) == 0) {
    if (S_ISREG(file.stx_mode)) printf("%llu\n", (unsigned long long)file.stx_ino);
  } else if (readlink(link, &(char){0}, 1) < 0) require_gone(link);
  /* Otherwise only its file system has refused, as a user's own FUSE mount does. */
}

/* Calls `visit` with each entry of the folder that is a number. */
static void for_each_number(const char *folder, void (*visit)(const char *folder, int number)) {
  DIR *entries = opendir(folder);
  if (!entries) return require_gone(folder);
  for (struct dirent *entry; (entry = readdir(entries));) {
    if (isdigit(entry->d_name[0])) visit(folder, atoi(entry->d_name));
  }
  closedir(entries);
}

static void visit_descriptor(const char *folder, int fd) {
  char link[96];
  snprintf(link, sizeof link, "%s/%d", folder, fd);
  print_if_written(link);
}

static void visit_mappings(int thread) {
  static char *line;
  static size_t size;
  char path[96], permissions[5];
  unsigned long from, to;
  snprintf(path, sizeof path, "/proc/%d/maps", thread);
  FILE *maps = fopen(path, "r");
  if (!maps) return require_gone(path);
  while (getline(&line, &size, maps) > 0) {
    if (sscanf(line, "%lx-%lx %4s", &from, &to, permissions) != 3 || permissions[3] != 's') continue;
    snprintf(path, sizeof path, "/proc/%d/map_files/%lx-%lx", thread, from, to);
    print_if_written(path);
  }
  fclose(maps);
}

static int previous_thread;

/* Threads usually share their descriptors and their memory, but the first thread of a process may have ended. */
static bool is_shared(int thread, int resource) {
  return previous_thread && syscall(SYS_kcmp, previous_thread, thread, resource, 0, 0) == 0;
}

static void visit_thread(const char *folder, int thread) {
  char path[96];
  snprintf(path, sizeof path, "%s/%d/fd", folder, thread);
  if (!is_shared(thread, KCMP_FILES)) for_each_number(path, visit_descriptor);
  if (!is_shared(thread, KCMP_VM)) visit_mappings(thread);
  previous_thread = thread;
}

static void print_written_files(void) {
  char path[64];
  for (int pid; scanf("%d", &pid) == 1; previous_thread = 0) {
    snprintf(path, sizeof path, "/proc/%d/task", pid);
    for_each_number(path, visit_thread);
  }
}

static struct {
  off_t from, to;
} ranges[MAX_RANGES + 1];

/* Holes below `min_hole` count as data. Returns the number of ranges, or -1 if there are too many. */
static int find_ranges(int fd, off_t size, off_t min_hole) {
  int count = 0;
  for (off_t at = 0; at < size;) {
    off_t from = lseek(fd, at, SEEK_DATA), to = from < 0 ? -1 : lseek(fd, from, SEEK_HOLE);
    if (to < 0 && errno != ENXIO) err(1, "cannot find the holes");
    if (to < 0 || from >= size) break;
    /* A program may have punched a hole between the two calls. */
    if (to == from) to++;
    from -= from % BLOCK_BYTES;
    at = (to + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
    if (count == 0 || from - ranges[count - 1].to >= min_hole) {
      if (count == MAX_RANGES) return -1;
      ranges[count++].from = from;
    }
    ranges[count - 1].to = at < size ? at : size;
  }
  return count;
}

static void print_ranges(const char *path, off_t size) {
  int count = -1, fd = open(path, O_RDONLY | O_NONBLOCK);
  if (fd < 0) err(1, "%s", path);
  for (off_t min_hole = BLOCK_BYTES; count < 0; min_hole *= 16) count = find_ranges(fd, size, min_hole);
  /* An empty range at the end gives the file its length. */
  ranges[count].from = ranges[count].to = size;
  printf("%d\n", count + 1);
  for (int at = 0; at <= count; at++) printf("%lld\n%lld\n", (long long)ranges[at].from, (long long)(ranges[at].to - ranges[at].from));
}

int main(int count, char **arguments) {
  if (count == 2 && !strcmp(arguments[1], "writers")) print_written_files();
  else if (count == 4 && !strcmp(arguments[1], "data")) print_ranges(arguments[2], atoll(arguments[3]));
  else errx(2, "usage: drvs-backup-probe writers < PIDS | data FILE SIZE");
  return ferror(stdout) || fclose(stdout) != 0;
}
