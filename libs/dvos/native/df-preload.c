/*
 * Preloaded into df alone: /home gets the DRVM's limit and usage in place of the pool's. It is linked to no C library, and uses
 * only what glibc and musl have in common.
 */
#undef _FORTIFY_SOURCE
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

static int is_in_home(int fd) {
  char link[32], start[sizeof "/home/"] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  return readlink(link, start, sizeof start - 1) > 0 && (!strcmp(start, "/home") || !strcmp(start, "/home/"));
}

static fsblkcnt_t read_number(FILE *file) {
  fsblkcnt_t number = 0;
  for (int digit; (digit = fgetc(file)) >= '0' && digit <= '9';) number = 10 * number + digit - '0';
  return number;
}

static void show_share(struct statvfs *status) {
  FILE *file = fopen("/etc/drvs/disk", "r");
  if (!file) return;
  status->f_blocks = read_number(file) / status->f_frsize;
  fsblkcnt_t used = read_number(file) / status->f_frsize;
  status->f_bfree = used < status->f_blocks ? status->f_blocks - used : 0;
  if (status->f_bavail > status->f_bfree) status->f_bavail = status->f_bfree;
  fclose(file);
}

int statvfs(const char *path, struct statvfs *status) {
  int fd = open(path, O_PATH);
  if (fd < 0) return -1;
  int result = fstatvfs(fd, status);
  if (result == 0 && is_in_home(fd)) show_share(status);
  close(fd);
  return result;
}

int statvfs64(const char *path, struct statvfs64 *status) { return statvfs(path, (struct statvfs *)status); }
