/*
 * drvs-enter-container INIT IDS NAME ROOT POINT LIBC [group FOLDER -|rw SOURCE DESTINATION|ro SOURCE DESTINATION]...
 *
 * Adds a process to the task whose init has the host pid INIT. It has a mount namespace of its own, whose root is the task's mount at
 * POINT, and runs ../container.c with a socket that listens on NAME. Unless ROOT is empty, that folder of the host is first mounted at POINT.
 *
 * This program stays outside the task's pid namespace. It forks only after it has given up its capabilities and taken the init's
 * seccomp filter, so no process that the task can see is ever privileged.
 */
#define _GNU_SOURCE
#include "become.h"
#include "identity.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>

#define ROOTS IDENTITY_FOLDER "/containers"
/* Since Linux 5.2, with these numbers on x86-64 and arm64. Older headers lack them. */
enum { SYS_OPEN_TREE = 428, SYS_MOVE_MOUNT = 429, CLONE_RECURSIVELY = 0x8001, FROM_DESCRIPTOR = 0x4, TO_LINK_TARGET = 0x10 };
enum { GET_FILTER = 0x420c, MAX_FILTERS = 4, MAX_MOUNTS = 256, LISTENER = 3 };

static struct sock_fprog filters[MAX_FILTERS];

static long must(long result, const char *action) {
  if (result < 0) err(1, "cannot %s", action);
  return result;
}

static int open_of(const char *process, const char *name, int flags) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "/proc/%s/%s", process, name);
  return must(open(path, flags | O_CLOEXEC), "find the task");
}

/* The agent may have inherited descriptors of the host. */
static void close_inherited(void) {
  DIR *list = opendir("/proc/self/fd");
  if (!list) err(1, "cannot list the open files");
  for (struct dirent *entry; (entry = readdir(list));) {
    if (atoi(entry->d_name) >= LISTENER && atoi(entry->d_name) != dirfd(list)) close(atoi(entry->d_name));
  }
  closedir(list);
}

static void read_filters(pid_t init) {
  static struct sock_filter programs[MAX_FILTERS][BPF_MAXINSNS];
  int status;
  must(ptrace(PTRACE_SEIZE, init, 0, 0) || ptrace(PTRACE_INTERRUPT, init, 0, 0) ? -1 : waitpid(init, &status, __WALL), "stop the task's init");
  for (long index = 0; index < MAX_FILTERS; index++) {
    long length = syscall(SYS_ptrace, GET_FILTER, init, index, programs[index]);
    if (length < 0 && errno == ENOENT && index > 0) break;
    filters[index] = (struct sock_fprog){must(length, "read the task's seccomp filter"), programs[index]};
  }
  ptrace(PTRACE_DETACH, init, 0, status >> 16 ? 0 : WSTOPSIG(status));
}

static void take_limits(const char *init) {
  for (int resource = 0; resource < RLIM_NLIMITS; resource++) {
    struct rlimit limit;
    must(prlimit(atoi(init), resource, NULL, &limit) ?: setrlimit(resource, &limit), "take the task's limits");
  }
  char score[16];
  int from = open_of(init, "oom_score_adj", O_RDONLY), to = open_of("self", "oom_score_adj", O_WRONLY);
  must(write(to, score, must(read(from, score, sizeof score), "read the OOM score")), "set the OOM score");
  close(from);
  close(to);
}

static void join_group(const char *folder) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/cgroup.procs", folder);
  int fd = must(open(path, O_WRONLY | O_CLOEXEC), "find the task's control group");
  must(write(fd, "0", 1), "join the task's control group");
  close(fd);
}

static void join_namespaces(const char *init) {
  static const char *const NAMES[] = {"ns/ipc", "ns/uts", "ns/net", "ns/pid", "ns/time", "ns/mnt", "ns/user"};
  enum { COUNT = sizeof NAMES / sizeof *NAMES };
  int fds[COUNT];
  for (int at = 0; at < COUNT; at++) fds[at] = open_of(init, NAMES[at], O_RDONLY);
  for (int at = 0; at < COUNT; at++) must(setns(fds[at], 0) ?: close(fds[at]), "join the task's namespaces");
  must(setgroups(0, NULL) ?: setresgid(0, 0, 0) ?: setresuid(0, 0, 0), "become the task's root");
}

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

static void keep_capabilities(uint32_t set) {
  struct __user_cap_data_struct sets[2] = {{.effective = set, .permitted = set}};
  must(syscall(SYS_capset, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3, 0}, sets), "give up capabilities");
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
  for (int capability = 0; prctl(PR_CAPBSET_READ, capability) >= 0; capability++) must(prctl(PR_CAPBSET_DROP, capability), "give up capabilities");
  must(chdir("/") ?: prctl(PR_SET_KEEPCAPS, 1), "keep a capability");
  become(ids);
  keep_capabilities(1 << CAP_SYS_ADMIN);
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
    unsigned long kept = system.f_flag & (ST_NOSUID | ST_NODEV | ST_NOEXEC);
    must(mount(NULL, binds[2], NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | kept, NULL), "make a bind read-only");
  }
  for (int at = 0; at < GUARDED_COUNT; at++) {
    struct stat after = {0};
    lstat(GUARDED[at], &after);
    if (after.st_dev != before[at].st_dev || after.st_ino != before[at].st_ino) errx(1, "nothing can be bound at %s", GUARDED[at]);
  }
}

/* The second fork leaves the process to the task's init. It has a session of its own, as this one lies outside the task. */
static void start(int program, int listener, int null) {
  int report[2], error = 0;
  must(pipe2(report, O_CLOEXEC), "create a pipe");
  if (must(fork(), "start a process") == 0) {
    for (int stream = 0; stream < LISTENER; stream++) dup2(null, stream);
    pid_t child = fork();
    if (child > 0) _exit(0);
    if (child == 0 && setsid() > 0 && dup2(listener, LISTENER) >= 0) fexecve(program, (char *[]){"drvs-container", NULL}, (char *[]){NULL});
    _exit(write(report[1], &errno, sizeof errno) < 0);
  }
  close(report[1]);
  wait(NULL);
  if (read(report[0], &error, sizeof error) > 0) errx(1, "cannot start a process: %s", strerror(error));
}

int main(int count, char **arguments) {
  if (count < 7 || (count - 7) % 3 != 0) errx(2, "usage: drvs-enter-container INIT IDS NAME ROOT POINT LIBC [KIND SOURCE DESTINATION]...");
  char *init = arguments[1], *name = arguments[3], *root = arguments[4], *point = arguments[5], **rest = arguments + 7;
  close_inherited();
  /* No other descriptor may get the listener's number. */
  must(dup2(0, LISTENER), "reserve a descriptor");
  read_filters(atoi(init));
  take_limits(init);
  for (; *rest && strcmp(*rest, "group") == 0; rest += 3) join_group(rest[1]);
  int tree = *root ? must(copy_tree(root), "find the image") : -1;
  join_namespaces(init);

  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path + 1, name, sizeof address.sun_path - 2);
  int listener = must(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), "create a socket");
  int bound = bind(listener, (void *)&address, offsetof(struct sockaddr_un, sun_path) + 1 + strlen(address.sun_path + 1));
  /* The request is a repeated one. */
  if (bound < 0 && errno == EADDRINUSE) return 0;
  must(bound ?: listen(listener, 1), "listen");

  umask(0);
  mkdir(IDENTITY_FOLDER, 0755);
  mkdir(ROOTS, 0700);
  mkdir(point, 0700);
  if (tree >= 0) must(attach(tree, point), "mount the image in the task");
  install_library(arguments[6]);
  int program = must(open("/.drvs/bin/drvs-init", O_RDONLY | O_CLOEXEC), "open drvs-init");
  int null = must(open("/dev/null", O_RDWR | O_CLOEXEC), "open /dev/null");
  change_root(point, arguments[2], rest);

  keep_capabilities(0);
  must(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "give up privileges");
  for (int at = 0; at < MAX_FILTERS && filters[at].len > 0; at++) {
    must(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, filters + at), "install the task's seccomp filter");
  }
  start(program, listener, null);
  return 0;
}
