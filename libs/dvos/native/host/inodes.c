/*
 * Keeps the inode numbers of the files, folders and symbolic links in a tmpfs that CRIU copies with tar. SQLite and others check them.
 *
 *     drvs-inodes list FOLDER >> ARCHIVE              appends the numbers after the archive's end, where tar ignores them
 *     drvs-inodes create FOLDER MAX USED < ARCHIVE    creates the files empty, for `tar --overwrite` to fill; those above MAX get new numbers
 *     drvs-inodes link FOLDER < ARCHIVE               puts its own symbolic links in place of those that tar has made
 *
 * Since Linux 5.9 each tmpfs numbers its inodes in sequence, so the files are created in that order, and the gaps are used up.
 * So are the numbers up to USED: a program may remember that of a deleted file, and would take a new file for that one.
 * The list has an entry `NUMBER TYPE PATH\0` for each name, parents first, then `TARGET\0` for each link, and then a Trailer.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <fts.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC "DRVSINO1"

typedef struct {
  uint64_t bytes, count;
  char magic[8];
} Trailer;

typedef struct {
  unsigned long inode;
  char type;
  const char *path, *target;
} Entry;

static int list(void) {
  Trailer trailer = {0};
  memcpy(trailer.magic, MAGIC, sizeof trailer.magic);
  FTS *tree = fts_open((char *[]){".", NULL}, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
  FTSENT *file = tree ? fts_read(tree) : NULL;
  char *targets, target[PATH_MAX];
  size_t target_bytes;
  FILE *links = open_memstream(&targets, &target_bytes);
  if (!file || !links) err(1, "cannot list the folder");
  for (dev_t device = file->fts_statp->st_dev; (file = fts_read(tree));) {
    int length = file->fts_info == FTS_SL ? readlink(file->fts_path, target, sizeof target) : 0;
    char type = file->fts_info == FTS_F ? 'f' : file->fts_info == FTS_D ? 'd' : length > 0 ? 'l' : 0;
    if (!type || file->fts_statp->st_dev != device) continue;
    if (type == 'l') fprintf(links, "%.*s%c", length, target, 0);
    trailer.bytes += printf("%lu %c %s%c", (unsigned long)file->fts_statp->st_ino, type, file->fts_path, 0);
    trailer.count++;
  }
  if (fclose(links) != 0) err(1, "cannot list the links");
  trailer.bytes += fwrite(targets, 1, target_bytes, stdout);
  fwrite(&trailer, sizeof trailer, 1, stdout);
  return ferror(stdout) || fclose(stdout) != 0;
}

/* Returns their number, which is 0 for the archive of an earlier release. */
static size_t read_entries(Entry **entries) {
  struct stat archive;
  Trailer trailer;
  if (fstat(STDIN_FILENO, &archive) < 0) err(1, "cannot read the archive");
  off_t end = archive.st_size - sizeof trailer;
  if (pread(STDIN_FILENO, &trailer, sizeof trailer, end) != sizeof trailer || memcmp(trailer.magic, MAGIC, sizeof trailer.magic)) return 0;
  if (trailer.bytes > (uint64_t)end || trailer.count > trailer.bytes) errx(1, "the list of inodes is damaged");
  char *text = calloc(trailer.bytes + 1, 1), *next = text;
  *entries = calloc(trailer.count + 1, sizeof **entries);
  if (!text || !*entries || pread(STDIN_FILENO, text, trailer.bytes, end - trailer.bytes) != (ssize_t)trailer.bytes) err(1, "cannot read the list of inodes");
  for (Entry *entry = *entries; entry < *entries + trailer.count; entry++, next += strlen(next) + 1) {
    int length = 0;
    if (next >= text + trailer.bytes || sscanf(next, "%lu %c %n", &entry->inode, &entry->type, &length) != 2) errx(1, "the list of inodes is damaged");
    entry->path = next + length;
  }
  for (Entry *entry = *entries; entry < *entries + trailer.count; entry++) {
    if (entry->type != 'l') continue;
    if (next >= text + trailer.bytes) errx(1, "the list of inodes is damaged");
    entry->target = next;
    next += strlen(next) + 1;
  }
  return trailer.count;
}

static int by_inode(const void *left, const void *right) {
  unsigned long a = ((const Entry *)left)->inode, b = ((const Entry *)right)->inode;
  return (a > b) - (a < b);
}

/* A file may be older than its folder, so each is first created at the top. */
static const char *draft_of(const Entry *entry) {
  static char name[48];
  snprintf(name, sizeof name, ".drvs-inode-%lu", entry->inode);
  return name;
}

static int create_draft(const Entry *entry) {
  if (entry->target) return symlink(entry->target, draft_of(entry));
  return entry->type == 'd' ? mkdir(draft_of(entry), 0700) : mknod(draft_of(entry), S_IFREG | 0600, 0);
}

static int create(unsigned long max_inode, unsigned long used) {
  Entry *entries = NULL;
  size_t count = read_entries(&entries);
  struct stat top;
  Entry *sorted = malloc((count + 1) * sizeof *sorted);
  if (!sorted || stat(".", &top) < 0) err(1, "cannot begin");
  if (count > 0) qsort(memcpy(sorted, entries, count * sizeof *sorted), count, sizeof *sorted, by_inode);
  unsigned long next = top.st_ino + 1;
  for (const Entry *entry = sorted; entry < sorted + count; entry++) {
    if (entry > sorted && entry[-1].inode == entry->inode) continue;
    while (next++ < entry->inode && entry->inode <= max_inode) close(open(".", O_TMPFILE | O_WRONLY, 0600));
    if (create_draft(entry) < 0) err(1, "%s", entry->path);
  }
  while (next++ <= used && used <= max_inode) close(open(".", O_TMPFILE | O_WRONLY, 0600));
  for (const Entry *entry = entries; entry < entries + count; entry++) {
    if (!entry->target && (entry->type == 'd' ? rename : link)(draft_of(entry), entry->path) < 0) err(1, "%s", entry->path);
  }
  for (const Entry *entry = entries; entry < entries + count; entry++) {
    if (!entry->target) unlink(draft_of(entry));
  }
  return 0;
}

static int set_times(const char *path, const struct stat *status) {
  return utimensat(AT_FDCWD, path, (struct timespec[]){status->st_atim, status->st_mtim}, AT_SYMLINK_NOFOLLOW);
}

static bool replace_link(const Entry *entry) {
  const char *path = entry->path, *folder = dirname(strdupa(path));
  struct stat own, above;
  return lstat(path, &own) == 0 && lstat(folder, &above) == 0 && unlink(path) == 0 && link(draft_of(entry), path) == 0 &&
         lchown(path, own.st_uid, own.st_gid) == 0 && set_times(path, &own) == 0 && set_times(folder, &above) == 0;
}

/* tar never reuses a symbolic link. */
static int replace_links(void) {
  Entry *entries = NULL;
  size_t count = read_entries(&entries);
  struct stat top;
  if (stat(".", &top) < 0) err(1, "cannot begin");
  for (size_t at = 0; at < count; at++) {
    if (entries[at].target && !replace_link(entries + at)) err(1, "%s", entries[at].path);
  }
  for (size_t at = 0; at < count; at++) {
    if (entries[at].target) unlink(draft_of(entries + at));
  }
  return set_times(".", &top) < 0;
}

int main(int count, char **arguments) {
  bool is_listing = count == 3 && strcmp(arguments[1], "list") == 0, is_linking = count == 3 && strcmp(arguments[1], "link") == 0;
  if (!is_listing && !is_linking && count != 5) errx(2, "usage: drvs-inodes list FOLDER | create FOLDER MAX USED | link FOLDER");
  if (chdir(arguments[2]) < 0) err(1, "%s", arguments[2]);
  return is_listing ? list() : is_linking ? replace_links() : create(strtoul(arguments[3], NULL, 10), strtoul(arguments[4], NULL, 10));
}
