/*
 * Preloaded into CRIU, so that it can save and restore files on a file server. It relies on the calls that CRIU makes
 * (criu/namespaces.c, files.c and files-reg.c), so the node's probe restores a process in a private folder of the pool.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <linux/securebits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* Inside a task, the shared account and the group of all accounts (TASK_UID in libs/contracts). */
enum { TASK_ID = 1000 };
/* More than MAX_GROUPS in site-accounts.ts. */
enum { MAX_GIDS = 520 };
/* `.nfs`, 16 digits for the file and 8 for a counter (fs/nfs/unlink.c). */
enum { SILLY_PREFIX_LENGTH = 20, SILLY_NAME_LENGTH = 28 };

bool is_acting_as_task;

static uid_t task_uid(void) {
  const char *personal = getenv("DRVS_TASK_UID");
  return personal ? (uid_t)strtoul(personal, NULL, 10) : TASK_ID;
}

static size_t add_gids(gid_t gids[MAX_GIDS], size_t count, const char *variable) {
  for (char *next = getenv(variable); next && count < MAX_GIDS; next = *next ? next + 1 : NULL) gids[count++] = strtoul(next, &next, 10);
  return count;
}

/* The primary gid and the groups of the task. With a site's account, its last group is the DRVM's. Returns their count. */
static size_t read_gids(gid_t gids[MAX_GIDS]) {
  if (getenv("DRVS_SITE_GIDS")) return add_gids(gids, 0, "DRVS_SITE_GIDS");
  gids[0] = gids[1] = TASK_ID;
  return add_gids(gids, 2, "DRVS_PROJECT_GIDS");
}

/*
 * A server that squashes root lets only the person open their files. The plugin calls this when a dump begins, so CRIU's
 * own cache stays root's. CRIU keeps its capabilities, and a program that it executes is root again.
 */
int drvs_act_as_site_account(void) {
  gid_t gids[MAX_GIDS];
  if (!getenv("DRVS_SITE_GIDS")) return 0;
  size_t count = read_gids(gids);
  gids[count - 1] = strtoul(getenv("DRVS_HOST_GID") ?: "", NULL, 10);
  if (syscall(SYS_setgroups, count, gids) < 0 || prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP) < 0) return -1;
  setfsuid(task_uid());
  return 0;
}

/*
 * CRIU reopens a task's files as the root of its user namespace, and a file server ignores that user's capabilities.
 * This call is the last with which CRIU becomes that root. From here on it accesses files as the task's user, and keeps
 * its capabilities and root's group for the mounts. The restore ends by setting the task's saved ids and capabilities.
 */
int setgroups(size_t count, const gid_t *groups) {
  const char *step = getenv("DRVS_STEP");
  if (syscall(SYS_setgroups, count, groups) < 0) return -1;
  if (count > 0 || !step || strcmp(step, "restore") != 0) return 0;
  /* A person reaches the files of colleagues through the group. */
  gid_t gids[MAX_GIDS];
  if (getenv("DRVS_TASK_UID") && syscall(SYS_setgroups, read_gids(gids) - 1, gids + 1) < 0) return -1;
  if (prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP) < 0) return -1;
  is_acting_as_task = true;
  setfsuid(task_uid());
  return 0;
}

/* For a fork of CRIU that is about to become a zombie (criu-process-tree.c). The comparison notices a failure. */
void take_task_ids(void) {
  gid_t gids[MAX_GIDS];
  read_gids(gids);
  syscall(SYS_setresgid, gids[0], gids[0], gids[0]);
  syscall(SYS_setresuid, task_uid(), task_uid(), task_uid());
}

/* CRIU calls it for a descriptor with F_SETOWN, and the kernel then resets the fsuid. */
int setresuid(uid_t real, uid_t effective, uid_t saved) {
  if (syscall(SYS_setresuid, real, effective, saved) < 0) return -1;
  if (is_acting_as_task) setfsuid(task_uid());
  return 0;
}

/* A server lets an owner give a file only to a group of its own. Changing an id resets the flag that opens /proc to CRIU. */
int fchownat(int folder, const char *path, uid_t owner, gid_t group, int flags) {
  if (!is_acting_as_task) return syscall(SYS_fchownat, folder, path, owner, group, flags);
  gid_t gids[MAX_GIDS];
  read_gids(gids);
  int is_dumpable = prctl(PR_GET_DUMPABLE) == 1, former = setfsgid(gids[0]);
  int result = syscall(SYS_fchownat, folder, path, owner, group, flags);
  setfsgid(former);
  prctl(PR_SET_DUMPABLE, is_dumpable);
  return result;
}

/* CRIU removes the names that it has made for deleted files as the host's root, which a server may squash. */
int unlinkat(int folder, const char *path, int flags) {
  int result = syscall(SYS_unlinkat, folder, path, flags);
  if (result == 0 || errno != EACCES || is_acting_as_task || !getenv("DRVS_SITE_GIDS")) return result;
  int former = setfsuid(-1);
  result = drvs_act_as_site_account() < 0 ? -1 : syscall(SYS_unlinkat, folder, path, flags);
  int error = errno;
  setfsuid(former);
  errno = error;
  return result;
}

int unlink(const char *path) { return unlinkat(AT_FDCWD, path, 0); }
int rmdir(const char *path) { return unlinkat(AT_FDCWD, path, AT_REMOVEDIR); }

/* How many of an open file's links are those that NFS keeps for a deleted file until it is closed. */
static nlink_t count_silly_names(int fd) {
  char link[32], path[PATH_MAX] = "", folder[2 * PATH_MAX];
  const char *pool = getenv("DRVS_POOL_FOLDER");
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (!pool || readlink(link, path, sizeof path - 1) < 0 || strncmp(path, "/home/", 6) != 0) return 0;
  char *name = strrchr(path, '/');
  *name++ = 0;
  if (strncmp(name, ".nfs", 4) != 0 || strspn(name + 4, "0123456789abcdef") != SILLY_NAME_LENGTH - 4) return 0;
  struct statfs system;
  if (fstatfs(fd, &system) < 0 || system.f_type != NFS_SUPER_MAGIC) return 0;
  snprintf(folder, sizeof folder, "%s%s", pool, path);
  DIR *entries = opendir(folder);
  if (!entries) return 0;
  nlink_t count = 0;
  for (struct dirent *entry; (entry = readdir(entries));) count += strncmp(entry->d_name, name, SILLY_PREFIX_LENGTH) == 0;
  closedir(entries);
  return count;
}

/*
 * CRIU refuses /dev/tty in any process but a session leader, which would pin every pager. So a dump is shown /dev/null's device
 * number, and the plugin opens the terminal again after the restore.
 */
static bool is_disguised_terminal(int fd, const struct stat *status) {
  if (!S_ISCHR(status->st_mode) || status->st_rdev != makedev(5, 0)) return false;
  return strcmp(getenv("DRVS_STEP") ?: "", "dump") == 0 && ioctl(fd, TIOCGDEV, &(unsigned){0}) == 0;
}

/*
 * CRIU saves the contents of a file without links. For a deleted file on NFS it would make one more link instead, which
 * neither outlasts a periodic checkpoint nor keeps the contents that the file had then.
 */
int fstat(int fd, struct stat *status) {
  if (syscall(SYS_fstat, fd, status) < 0) return -1;
  int error = errno;
  if (S_ISREG(status->st_mode) && count_silly_names(fd) >= status->st_nlink) status->st_nlink = 0;
  if (is_disguised_terminal(fd, status)) status->st_rdev = makedev(1, 3);
  errno = error;
  return 0;
}

int fstat64(int fd, struct stat64 *status) { return fstat(fd, (struct stat *)status); }
