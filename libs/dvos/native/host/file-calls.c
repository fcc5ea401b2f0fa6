/*
 * drvs-file-calls: the file operations that Node lacks, for supervisor/files/file-calls.ts.
 * A request is a line with a number, an operation, a path in /proc/PID/fd, and the arguments below. Its response is a
 * line with that number, errno and the result. Operations with IDS run concurrently, with only the rights of those ids.
 *
 *     list                     prints the names of the extended attributes in hexadecimal, each followed by a zero byte
 *     get NAME                 prints one in hexadecimal; %XX in NAME stands for a byte
 *     set NAME [xHEX]          sets or removes one
 *     attributes IDS TARGET    gives the file the group, mode and extended attributes of TARGET
 *     contents IDS TARGET      writes the file's bytes over those of TARGET
 *     share IDS                gives the group the owner's permissions in the whole directory
 */
#define _GNU_SOURCE
#include "become.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <linux/limits.h>
#include <linux/magic.h>
#include <linux/posix_acl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <sys/xattr.h>

enum { ACL_HEADER_BYTES = 4, ACL_ENTRY_BYTES = 8, ACL_PERMISSIONS_AT = 2 };
static unsigned char value[XATTR_SIZE_MAX], other_value[XATTR_SIZE_MAX];
static char names[XATTR_LIST_MAX];

/* In the process of one operation, whose exit status is its errno. */
static ssize_t must(ssize_t result) {
  if (result < 0) _exit(errno);
  return result;
}

static char *list_names(const char *path) {
  ssize_t length = listxattr(path, names, sizeof names);
  return names + (length < 0 && errno == ENOTSUP ? 0 : must(length));
}

static void copy_attribute(const char *from, const char *to, const char *name) {
  ssize_t length = must(getxattr(from, name, value, sizeof value));
  if (getxattr(to, name, other_value, sizeof other_value) == length && !memcmp(value, other_value, length)) return;
  must(setxattr(to, name, value, length, 0));
}

/* As a write does, it drops the bits that make a program setuid or setgid. */
static void take_attributes(const char *draft, const char *target) {
  struct stat wanted, present;
  must(stat(target, &wanted));
  must(chmod(draft, 0600));
  must(chown(draft, -1, wanted.st_gid));
  for (char *name = names, *end = list_names(draft); name < end; name += strlen(name) + 1) {
    if (getxattr(target, name, NULL, 0) < 0) must(removexattr(draft, name));
  }
  for (char *name = names, *end = list_names(target); name < end; name += strlen(name) + 1) copy_attribute(target, draft, name);
  mode_t mode = wanted.st_mode & ~S_ISUID & ~(wanted.st_mode & S_IXGRP ? S_ISGID : 0);
  must(stat(draft, &present));
  /* A needless chmod would rewrite an NFSv4 ACL. */
  if (present.st_mode != mode) must(chmod(draft, mode & 07777));
}

static int copy_range(int from, int to, off_t offset, off_t end) {
  static char bytes[1 << 20];
  while (offset < end) {
    ssize_t count = pread(from, bytes, end - offset < (off_t)sizeof bytes ? (size_t)(end - offset) : sizeof bytes, offset);
    if (count == 0) errno = EIO;
    if (count <= 0 || (count = pwrite(to, bytes, count, offset)) < 0) return -1;
    offset += count;
  }
  return fdatasync(to);
}

/* Fills the target's holes. A file system that may copy on write must also have room for a second copy of the draft. */
static void require_room(int draft, off_t draft_size, int target, off_t length) {
  struct statfs system;
  if (length == 0) return;
  if (fallocate(target, 0, 0, length) < 0 && errno != EOPNOTSUPP) _exit(errno);
  must(fstatfs(target, &system));
  if (system.f_type == EXT4_SUPER_MAGIC || system.f_type == TMPFS_MAGIC) return;
  int error = posix_fallocate(draft, draft_size, draft_size) ?: fdatasync(draft) < 0 ? errno : 0;
  must(ftruncate(draft, draft_size));
  if (error) _exit(error);
}

/* Whatever needs space comes first, and can be undone. After the first former byte has changed, errno is ENOTRECOVERABLE. */
static void overwrite(const char *draft, const char *target) {
  struct stat new, old;
  must(chmod(draft, 0600));
  int from = must(open(draft, O_RDWR | O_NONBLOCK)), to = must(open(target, O_WRONLY | O_NONBLOCK));
  must(fstat(from, &new));
  must(fstat(to, &old));
  off_t common = new.st_size < old.st_size ? new.st_size : old.st_size;
  require_room(from, new.st_size, to, common);
  if (copy_range(from, to, common, new.st_size) < 0) {
    int error = errno;
    _exit(ftruncate(to, old.st_size) < 0 ? ENOTRECOVERABLE : error);
  }
  if (copy_range(from, to, 0, common) < 0 || ftruncate(to, new.st_size) < 0 || fsync(to) < 0) _exit(ENOTRECOVERABLE);
}

/* With an ACL, the group bits of the mode are only its mask. The owner's entry is the first. */
static int share_acl(const char *path) {
  const char *name = "system.posix_acl_access";
  ssize_t length = lgetxattr(path, name, value, sizeof value);
  if (length < 0) return errno == ENODATA || errno == ENOTSUP ? 0 : -1;
  unsigned char *owner = value + ACL_HEADER_BYTES;
  for (unsigned char *entry = owner; entry < value + length; entry += ACL_ENTRY_BYTES) {
    if (*entry == ACL_GROUP_OBJ) entry[ACL_PERMISSIONS_AT] = owner[ACL_PERMISSIONS_AT];
  }
  return lsetxattr(path, name, value, length, 0);
}

/* Nobody can act as the owner afterwards, so everything becomes readable. Immutable files and those of others stay as they are. */
static void share(const char *directory) {
  must(chdir(directory));
  FTS *tree = fts_open((char *[]){".", NULL}, FTS_PHYSICAL | FTS_XDEV, NULL);
  for (FTSENT *entry; tree && (errno = 0, entry = fts_read(tree));) {
    int error = entry->fts_errno;
    if (entry->fts_info == FTS_D || entry->fts_info == FTS_F || entry->fts_info == FTS_DEFAULT) {
      mode_t mode = entry->fts_statp->st_mode | S_IRUSR | (entry->fts_info == FTS_D ? S_IXUSR : 0);
      mode = (mode & 07707) | (mode & S_IRWXU) >> 3;
      if (chmod(entry->fts_accpath, mode) < 0 || share_acl(entry->fts_accpath) < 0) error = errno;
    }
    if (error && error != EPERM && error != EACCES && error != EROFS) _exit(error);
  }
  /* fts gives up at a path of 64 KiB, which must not keep the DRVM from working. */
  if (errno != ENAMETOOLONG) _exit(errno);
}

/* The path to a descriptor of this process, which stays usable with any ids. */
static char *hold(const char *path) {
  char *own;
  must(asprintf(&own, "/proc/self/fd/%zd", must(open(path, O_PATH))));
  return own;
}

static int run_as(const char *operation, const char *path, char *ids, const char *target) {
  int status;
  signal(SIGCHLD, SIG_DFL);
  pid_t child = fork();
  if (child < 0) return ENOMEM;
  if (child > 0) return waitpid(child, &status, 0) > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : ENOTRECOVERABLE;
  path = hold(path);
  if (target) target = hold(target);
  become(ids);
  if (!target) share(path);
  else if (!strcmp(operation, "attributes")) take_attributes(path, target);
  else overwrite(path, target);
  _exit(0);
}

static char *unescape(char *name) {
  char *to = name;
  for (const char *from = name; *from; to++) {
    if (*from == '%' && sscanf(from + 1, "%2hhx", (unsigned char *)to) == 1) from += from[2] ? 3 : 2;
    else *to = *from++;
  }
  *to = '\0';
  return name;
}

static int set_attribute(const char *path, const char *name, const char *hex) {
  size_t length = 0;
  if (!hex) return removexattr(path, name);
  while (length < sizeof value && sscanf(hex + 1 + 2 * length, "%2hhx", value + length) == 1) length++;
  return setxattr(path, name, value, length, 0);
}

/* Several processes respond, and only a short write is atomic. So a long result takes several lines, with errno -1 in all but the last. */
static void respond(const char *number, int error, ssize_t length) {
  ssize_t at = 0;
  do {
    ssize_t end = length - at > PIPE_BUF / 4 ? at + PIPE_BUF / 4 : length;
    printf("%s %d ", number, end < length ? -1 : error);
    while (at < end) printf("%02x", value[at++]);
    putchar('\n');
    fflush(stdout);
  } while (at < length);
}

int main(void) {
  char *line = NULL, *words[5];
  signal(SIGCHLD, SIG_IGN);
  for (size_t size; getline(&line, &size, stdin) > 0;) {
    for (int index = 0; index < 5; index++) words[index] = strtok(index ? NULL : line, " \n");
    bool is_list = words[2] && !strcmp(words[1], "list");
    if (!words[3] && !is_list) errx(2, "the request is malformed");
    const char *number = words[0], *operation = words[1], *path = words[2];
    if (is_list || !strcmp(operation, "get")) {
      ssize_t length = is_list ? listxattr(path, (char *)value, sizeof value) : getxattr(path, unescape(words[3]), value, sizeof value);
      respond(number, length < 0 ? errno : 0, length);
    } else if (!strcmp(operation, "set")) {
      respond(number, set_attribute(path, unescape(words[3]), words[4]) < 0 ? errno : 0, 0);
    } else {
      pid_t child = fork();
      if (child < 0) respond(number, ENOMEM, 0);
      if (child != 0) continue;
      /* A stop of the agent must not leave a file half written. */
      signal(SIGTERM, SIG_IGN);
      signal(SIGINT, SIG_IGN);
      respond(number, run_as(operation, path, words[3], words[4]), 0);
      _exit(0);
    }
  }
  return 0;
}
