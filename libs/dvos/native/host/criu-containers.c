/* Preloaded into CRIU, for a task with containers. Their user namespace is nested in the task's (enter-container.c). */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <sched.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Opens the task's user namespace if `user` is that of its containers. Otherwise returns -1. */
static int open_enclosing(int user) {
  int parent = ioctl(user, NS_GET_PARENT), host = ioctl(parent, NS_GET_PARENT);
  close(host < 0 ? parent : host);
  return host < 0 ? -1 : parent;
}

/*
 * CRIU refuses a nested user namespace. That of containers has the task's ids, and its processes have no capabilities.
 * So CRIU is shown the task's namespace in its place, and restores them there.
 */
int fstatat(int folder, const char *path, struct stat *status, int flags) {
  if (strcmp(path, "ns/user") != 0) return syscall(SYS_newfstatat, folder, path, status, flags);
  int own = openat(folder, path, O_RDONLY);
  if (own < 0) return -1;
  int task = open_enclosing(own), result = fstat(task < 0 ? own : task, status);
  close(task), close(own);
  return result;
}

int fstatat64(int folder, const char *path, struct stat64 *status, int flags) { return fstatat(folder, path, (struct stat *)status, flags); }

/*
 * To archive a tmpfs, CRIU enters a mount namespace and removes the mounts that cover parts of it. A container's mounts are locked,
 * so on Linux 6.1 the archive would have the covering files, such as the devices in /dev. After this refusal, CRIU uses the task's
 * mount of the same tmpfs (dump_one_fs in criu/mount.c). criu-log.ts ignores the error that it logs.
 */
int setns(int namespace, int kind) {
  int owner = kind == CLONE_NEWNS ? ioctl(namespace, NS_GET_USERNS) : -1, task = open_enclosing(owner);
  close(task), close(owner);
  return task < 0 ? syscall(SYS_setns, namespace, kind) : (errno = EOPNOTSUPP, -1);
}
