/* The system calls behind the file API, with the rights of the guest's user. */
#include "guest.h"

#include <dirent.h>
#include <ftw.h>
#include <sys/stat.h>
#include <sys/syscall.h>

/* Appends three strings: the numbers, the name, and the target of a link. */
static int describe(int directory, const char *name, bool follows, Buffer *result) {
  struct stat info;
  char target[4096] = {0};
  bool is_followed = follows && fstatat(directory, name, &info, 0) == 0;
  if (!is_followed && fstatat(directory, name, &info, AT_SYMLINK_NOFOLLOW) < 0) return -1;
  if (S_ISLNK(info.st_mode) && readlinkat(directory, name, target, sizeof target - 1) < 0) return -1;
  guest_print(result, "%u %ld %ld %ld%c", info.st_mode, info.st_size, info.st_mtim.tv_sec, info.st_mtim.tv_nsec, 0);
  buffer_append_string(result, name);
  buffer_append_string(result, target);
  return 0;
}

/* Appends a string that differs after the file was written or replaced. */
static int append_version(const char *path, Buffer *result) {
  struct stat info;
  if (stat(path, &info) < 0) return -1;
  guest_print(result, "%lu %ld %ld", info.st_ino, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  return 0;
}

/* As many of the entries after the name `after` as fit, in the order of their bytes. */
static int list(const char *path, const char *after, Buffer *result) {
  struct dirent **entries;
  int count = scandir(path, &entries, NULL, alphasort);
  if (count < 0) return -1;
  int directory = open(path, O_PATH), error = 0;
  for (int index = 0; index < count; free(entries[index++])) {
    const char *name = entries[index]->d_name;
    if (strcmp(name, after) <= 0 || !strcmp(name, ".") || !strcmp(name, "..") || result->length > GUEST_DATA_BYTES) continue;
    if (describe(directory, name, false, result) < 0 && errno != ENOENT) error = errno;
  }
  free(entries);
  close(directory);
  return (errno = error) ? -1 : 0;
}

static int use_file(int fd, const GuestRequest *request, Buffer *result) {
  struct stat info;
  off_t offset = request->numbers[0];
  if (fstat(fd, &info) < 0) return -1;
  if (!S_ISREG(info.st_mode)) return errno = S_ISDIR(info.st_mode) ? EISDIR : ENXIO, -1;
  if ASKS("truncate") return ftruncate(fd, offset);
  if ASKS("sync") return fdatasync(fd);
  if ASKS("read") {
    ssize_t count = pread(fd, buffer_reserve(result, GUEST_DATA_BYTES), request->numbers[1], offset);
    if (count > 0) result->length += count;
    return count;
  }
  for (ssize_t done = 0, count; (size_t)done < request->length; done += count) {
    if ((count = pwrite(fd, request->data + done, request->length - done, offset + done)) < 0) return -1;
  }
  return 0;
}

/* An upload is written in pieces, also when its mode forbids that. */
static int open_to_write(const char *path) {
  struct stat info;
  int fd = open(path, O_WRONLY | O_NONBLOCK);
  if (fd >= 0 || errno != EACCES || stat(path, &info) < 0 || chmod(path, info.st_mode | S_IWUSR) < 0) return fd;
  fd = open(path, O_WRONLY | O_NONBLOCK);
  chmod(path, info.st_mode);
  return fd;
}

static int set_attributes(const char *path, long long mode, long long modified_us) {
  struct timespec time = {modified_us / 1000000, modified_us % 1000000 * 1000};
  if (mode >= 0 && chmod(path, mode) < 0) return -1;
  return modified_us < 0 ? 0 : utimensat(AT_FDCWD, path, (struct timespec[]){time, time}, AT_SYMLINK_NOFOLLOW);
}

static int remove_entry(const char *path, const struct stat *info, int kind, struct FTW *position) {
  (void)info, (void)kind, (void)position;
  return remove(path);
}

static int rename_no_replace(const char *from, const char *to) {
  struct stat info;
  if (syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0) return 0;
  if (errno != EINVAL && errno != ENOSYS) return -1;
  /* NFS and some other file systems lack the flag. */
  if (lstat(to, &info) < 0) return rename(from, to);
  errno = EEXIST;
  return -1;
}

int guest_files(const GuestRequest *request, Buffer *result) {
  const char *path = request->path;
  const long long *numbers = request->numbers;
  umask(0);
  if ASKS("stat") return describe(AT_FDCWD, path, numbers[0], result) ?: numbers[1] ? append_version(path, result) : 0;
  if ASKS("list") return list(path, request->data, result);
  if ASKS("mkdir") return mkdir(path, 0755);
  if ASKS("create") return mknod(path, S_IFREG | (numbers[0] & 07777), 0);
  if ASKS("symlink") return symlink(request->data, path);
  if ASKS("rename") return (numbers[0] ? rename_no_replace : rename)(path, request->data);
  if ASKS("attributes") return set_attributes(path, numbers[0], numbers[1]);
  if ASKS("remove") return numbers[0] ? nftw(path, remove_entry, 64, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) : remove(path);
  int fd = ASKS("read") ? open(path, O_RDONLY | O_NONBLOCK) : open_to_write(path);
  int status = fd < 0 ? -1 : use_file(fd, request, result);
  close_fd(&fd);
  return status;
}
