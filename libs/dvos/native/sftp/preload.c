/* Preloaded into OpenSSH's sftp-server, which runs with a node's C library inside any image. */
#define _GNU_SOURCE
#include <grp.h>
#include <linux/prctl.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

/*
 * The server stays dumpable, or CRIU could save it only once. OpenSSH turns that off to protect accounts that have no
 * shell, but whoever may use SFTP in a DRVM may also run programs in it.
 */
int prctl(int option, unsigned long a, unsigned long b, unsigned long c, unsigned long d) {
  return option == PR_SET_DUMPABLE ? 0 : syscall(SYS_prctl, option, a, b, c, d);
}

/* Accounts are read from the files, because the image's NSS modules belong to another C library. */
struct passwd *getpwuid(uid_t uid) {
  struct passwd *entry = NULL;
  FILE *file = fopen("/etc/passwd", "re");
  while (file && (entry = fgetpwent(file)) && entry->pw_uid != uid) continue;
  if (file) fclose(file);
  return entry;
}

struct group *getgrgid(gid_t gid) {
  struct group *entry = NULL;
  FILE *file = fopen("/etc/group", "re");
  while (file && (entry = fgetgrent(file)) && entry->gr_gid != gid) continue;
  if (file) fclose(file);
  return entry;
}
