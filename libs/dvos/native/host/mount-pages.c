/*
 * drvs-mount-pages UID BASE FOLDER COMMAND...
 * Runs a restore that reads its pages from a stored checkpoint. In a new mount namespace, each images/pages-N.img below the working
 * directory is covered by the file of that name in BASE/FOLDER. The supervisor UID controls FOLDER, so no link is followed
 * there, and only its files are accepted.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

static void fail(const char *name, const char *reason) {
  dprintf(open("restore.error", O_WRONLY | O_CREAT, 0644), "cannot read its pages from the pool: %s: %s", name, reason);
  exit(1);
}

static void require(bool is_met, const char *name) {
  if (!is_met) fail(name, strerror(errno));
}

static int open_entry(int folder, const char *name) {
  int fd = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  require(fd >= 0, name);
  return fd;
}

/* CRIU opens the pages as the task's account, which needs `mode`. The DRVM's private `state` folder keeps everyone else out. */
static void grant(int fd, const char *name, uid_t owner, mode_t mode) {
  struct stat status;
  require(fstat(fd, &status) == 0, name);
  if (status.st_uid != owner || (status.st_mode & S_IFMT) != (mode & S_IFMT)) fail(name, "wrong owner or file type");
  require(status.st_mode == mode || fchmod(fd, mode & ACCESSPERMS) == 0, name);
}

static void cover(const char *placeholder, int file) {
  char link[32];
  struct stat expected, found;
  require(stat(placeholder, &expected) == 0 && fstat(file, &found) == 0, placeholder);
  /* CRIU would read a file that is too short for ever. */
  if (found.st_size != expected.st_size) fail(basename(placeholder), "wrong size");
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  require(mount(link, placeholder, NULL, MS_BIND, NULL) == 0, placeholder);
  require(mount(NULL, placeholder, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) == 0, placeholder);
  close(file);
}

int main(int count, char **arguments) {
  if (count < 5) return fputs("usage: drvs-mount-pages UID BASE FOLDER COMMAND...\n", stderr), 2;
  require(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0, "mount namespace");
  int folder = open(arguments[2], O_PATH | O_CLOEXEC);
  require(folder >= 0, arguments[2]);
  for (char *name = strtok(arguments[3], "/"); name; name = strtok(NULL, "/")) folder = open_entry(folder, name);
  struct stat status;
  require(fstat(folder, &status) == 0, "its folder");
  /* A node that cannot give containers their own users runs the supervisor as root. */
  uid_t owner = status.st_uid == 0 ? 0 : strtoul(arguments[1], NULL, 10);
  /* NFS 4.0 opens a file by its name in this folder. */
  grant(folder, "its folder", owner, S_IFDIR | 0711);
  glob_t pages;
  require(glob("images/pages-*.img", GLOB_ERR | GLOB_NOSORT, NULL, &pages) == 0, "images");
  for (char **path = pages.gl_pathv; *path; path++) {
    int file = open_entry(folder, basename(*path));
    grant(file, basename(*path), owner, S_IFREG | 0644);
    cover(*path, file);
  }
  execvp(arguments[4], arguments + 4);
  require(false, arguments[4]);
}
