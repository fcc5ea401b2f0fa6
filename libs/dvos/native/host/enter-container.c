/*
 * drvs-enter-container INIT SIBLING IDS NAME ROOT POINT LIBC own|shared [rw|ro SOURCE DESTINATION]...
 *
 * Creates the namespaces of a container in the task whose init has the host pid INIT, and passes them to the process that listens on NAME.
 * The container's root is the task's mount at POINT. Unless ROOT is empty, that folder of the host is first mounted there.
 * `own` adds an IPC namespace.
 *
 * A process without capabilities can enter only a mount namespace that belongs to a user namespace of its own. So containers have a
 * nested one with the same ids. They share that of the process SIBLING, if it exists, since MPI's ranks read each other's memory.
 *
 * This program and its forks stay outside the task's pid namespace.
 */
#define _GNU_SOURCE
#include "become.h"
#include "container-entry.h"
#include "identity.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#define ROOTS IDENTITY_FOLDER "/containers"
/* Since Linux 5.2, with these numbers on x86-64 and arm64. Older headers lack them. */
enum { SYS_OPEN_TREE = 428, SYS_MOVE_MOUNT = 429, CLONE_RECURSIVELY = 0x8001, FROM_DESCRIPTOR = 0x4, TO_LINK_TARGET = 0x10 };
enum { MAX_MOUNTS = 256 };

static int copy_tree(const char *path) { return syscall(SYS_OPEN_TREE, AT_FDCWD, path, CLONE_RECURSIVELY | O_CLOEXEC); }
static int attach(int tree, const char *path) { return syscall(SYS_MOVE_MOUNT, tree, "", AT_FDCWD, path, FROM_DESCRIPTOR | TO_LINK_TARGET) ?: close(tree); }

/* The task's own copy of the identity library may be for another C library. */
static void install_library(const char *libc) {
  const char *path = strcmp(libc, "musl") == 0 ? MUSL_CONTAINER_LIBRARY : GLIBC_CONTAINER_LIBRARY, *draft = IDENTITY_FOLDER "/draft";
  if (access(path, F_OK) == 0) return;
  int from = must(open(strcmp(libc, "musl") == 0 ? "/.drvs/bin/identity-musl.so" : "/.drvs/bin/identity.so", O_RDONLY), "open the identity library");
  int to = must(open(draft, O_WRONLY | O_CREAT | O_TRUNC, 0755), "create the identity library");
  static const char zeros[TABLE_ALIGNMENT];
  char page[TABLE_ALIGNMENT];
  off_t size = 0;
  for (ssize_t count; (count = must(read(from, page, sizeof page), "read the identity library")) > 0; size += count) {
    if (memcmp(page, zeros, count) != 0) must(pwrite(to, page, count, size), "write the identity library");
  }
  must(ftruncate(to, size) ?: close(to) ?: close(from), "write the identity library");
  copy_table(IDENTITY_LIBRARY, draft);
  must(rename(draft, path), "install the identity library");
}

/* The host's root opens these through the container's root, so no bind may hide one, as it could by a link in the image. */
static const char *const GUARDED[] = {"/dev", IDENTITY_FOLDER, IDENTITY_LIBRARY, GLIBC_CONTAINER_LIBRARY, MUSL_CONTAINER_LIBRARY, TRANSFERS_LIBRARY, "/proc"};
enum { GUARDED_COUNT = sizeof GUARDED / sizeof *GUARDED };

/* As in Apptainer, a missing destination in a bound folder is created there, and stays. */
static void create_destination(int tree, char *path) {
  struct stat source;
  if (access(path, F_OK) == 0 || fstat(tree, &source) < 0) return;
  for (char *slash = path; (slash = strchr(slash + 1, '/')); *slash = '/') {
    *slash = 0;
    mkdir(path, 0755);
  }
  if ((S_ISDIR(source.st_mode) ? mkdir(path, 0755) : mknod(path, S_IFREG | 0644, 0)) < 0 && errno != EEXIST) err(1, "cannot create the bind destination %s", path);
}

/* Both ends of each bind are looked up with the person's rights: the sources in the task, and the destinations in the container. */
static void change_root(const char *point, char *ids, char **binds) {
  must(unshare(CLONE_NEWNS) ?: mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), "create a mount namespace");
  int root = must(copy_tree(point), "find the image"), trees[MAX_MOUNTS], count = 0;
  DIR *roots = opendir(ROOTS);
  must(roots ? chdir(ROOTS) : -1, "list the images");
  for (struct dirent *entry; (entry = readdir(roots));) {
    if (entry->d_name[0] != '.') umount2(entry->d_name, MNT_DETACH);
  }
  closedir(roots);
  must(chdir("/") ?: prctl(PR_SET_KEEPCAPS, 1), "keep a capability");
  become(ids);
  struct __user_cap_data_struct kept[2] = {{.effective = 1 << CAP_SYS_ADMIN, .permitted = 1 << CAP_SYS_ADMIN}};
  must(syscall(SYS_capset, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3, 0}, kept), "give up capabilities");
  for (char **bind = binds; *bind && count < MAX_MOUNTS; bind += 3) {
    if ((trees[count++] = copy_tree(bind[1])) < 0) err(1, "the bind source %s cannot be used", bind[1]);
  }
  struct stat before[GUARDED_COUNT] = {0};
  for (int at = 0; at < GUARDED_COUNT; at++) lstat(GUARDED[at], before + at);
  must(attach(dup(root), IDENTITY_FOLDER) ?: fchdir(root) ?: close(root), "mount the image");
  must(syscall(SYS_pivot_root, ".", ".") ?: umount2(".", MNT_DETACH) ?: chdir("/"), "change the root");
  for (int at = 0; at < count; at++, binds += 3) {
    struct statvfs system;
    create_destination(trees[at], binds[2]);
    if (attach(trees[at], binds[2]) < 0) err(1, "%s cannot be bound at %s", binds[1], binds[2]);
    if (strcmp(binds[0], "ro") != 0) continue;
    must(statvfs(binds[2], &system), "examine a bind");
    unsigned long flags = system.f_flag & (ST_NOSUID | ST_NODEV | ST_NOEXEC);
    must(mount(NULL, binds[2], NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | flags, NULL), "make a bind read-only");
  }
  for (int at = 0; at < GUARDED_COUNT; at++) {
    struct stat after = {0};
    lstat(GUARDED[at], &after);
    if (after.st_dev != before[at].st_dev || after.st_ino != before[at].st_ino) errx(1, "nothing can be bound at %s", GUARDED[at]);
  }
}

/* Adds the image and the identity library to the task's mounts. */
static void join_task(int init, const char *root, const char *point, const char *libc) {
  int tree = *root ? must(copy_tree(root), "find the image") : -1, user = open_of(init, "ns/user", O_RDONLY);
  must(setns(open_of(init, "ns/mnt", O_RDONLY), 0) ?: setns(user, 0), "join the task's namespaces");
  must(setgroups(0, NULL) ?: setresgid(0, 0, 0) ?: setresuid(0, 0, 0), "become the task's root");
  umask(0);
  mkdir(IDENTITY_FOLDER, 0755);
  mkdir(ROOTS, 0700);
  mkdir(point, 0700);
  if (tree >= 0) must(attach(tree, point), "mount the image in the task");
  install_library(libc);
}

/* Returns when the fork has stopped. A fork that fails has printed the reason. */
static void await_fork(pid_t pid) {
  int status;
  must(waitpid(pid, &status, WUNTRACED), "wait for a process");
  if (!WIFSTOPPED(status) && status != 0) exit(1);
}

/* Maps each id of the task to itself. Only a process in the parent namespace may do that. */
static void map_ids(int init, pid_t builder) {
  pid_t mapper = must(fork(), "start a process");
  if (mapper > 0) return await_fork(mapper);
  must(setns(open_of(init, "ns/user", O_RDONLY), 0), "join the task's namespaces");
  for (const char *const *name = (const char *const[]){"uid_map", "gid_map", NULL}; *name; name++) {
    FILE *from = fdopen(must(open_of(init, *name, O_RDONLY), "read the task's ids"), "r");
    char *map;
    size_t length;
    FILE *to = open_memstream(&map, &length);
    for (unsigned first, count; fscanf(from, "%u %*u %u", &first, &count) == 2;) fprintf(to, "%u %u %u\n", first, first, count);
    must(fclose(to) ?: write(open_of(builder, *name, O_WRONLY), map, length), "map the container's ids");
  }
  _exit(0);
}

int main(int count, char **arguments) {
  if (count < 9 || count % 3 != 0) errx(2, "usage: drvs-enter-container INIT SIBLING IDS NAME ROOT POINT LIBC own|shared [KIND SOURCE DESTINATION]...");
  int init = atoi(arguments[1]), shared = open_of(atoi(arguments[2]), "ns/user", O_RDONLY), has_own_ipc = strcmp(arguments[8], "own") == 0;
  pid_t builder = must(fork(), "start a process");
  if (builder == 0) {
    join_task(init, arguments[5], arguments[6], arguments[7]);
    change_root(arguments[6], arguments[3], arguments + 9);
    if (setns(shared, CLONE_NEWUSER) < 0 && unshare(CLONE_NEWUSER) < 0)
      err(1, "the node refuses a user namespace; check its sysctls user.max_user_namespaces and kernel.unprivileged_userns_clone");
    must(unshare(CLONE_NEWNS | (has_own_ipc ? CLONE_NEWIPC : 0)) ?: prctl(PR_SET_PDEATHSIG, SIGKILL), "create a mount namespace");
    return raise(SIGSTOP);
  }
  await_fork(builder);
  if (read(open_of(builder, "gid_map", O_RDONLY), &(char){0}, 1) == 0) map_ids(init, builder);
  int namespaces[] = {open_of(builder, "ns/user", O_RDONLY), open_of(builder, "ns/mnt", O_RDONLY), open_of(builder, "ns/ipc", O_RDONLY)};
  kill(builder, SIGKILL);
  waitpid(builder, NULL, 0);
  pass_namespaces(init, arguments[4], namespaces, 2 + has_own_ipc);
  return 0;
}
