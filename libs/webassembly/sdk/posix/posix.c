/*
 * What POSIX has and wasi-libc leaves out, by the calls of the DVOS: processes, users, signals, pipes, locks, modes, sockets,
 * mappings. It lets programs for Unix be compiled as they are:
 *
 *     clang --target=wasm32-wasi -O2 -isystem libs/webassembly/sdk/posix -o program.wasm program.c libs/webassembly/sdk/posix/posix.c
 */
#include "../dvos.h"
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/times.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

extern char **environ;

/* The DVOS has MINIX's numbers, which are POSIX's old ones up to 40. */
static int errno_of(int status) {
  static const unsigned char oldest[] = {
      0,      EPERM,  ENOENT,  ESRCH,  EINTR,   EIO,    ENXIO,        E2BIG,  ENOEXEC, EBADF,  ECHILD,
      EAGAIN, ENOMEM, EACCES,  EFAULT, EINVAL,  EBUSY,  EEXIST,       EXDEV,  ENODEV,  ENOTDIR, EISDIR,
      EINVAL, ENFILE, EMFILE,  ENOTTY, ETXTBSY, EFBIG,  ENOSPC,       ESPIPE, EROFS,   EMLINK, EPIPE,
      EDOM,   ERANGE, EDEADLK, ENAMETOOLONG,    ENOLCK, ENOSYS,       ENOTEMPTY,       ELOOP,
  };
  switch (status) {
#define SAME(name) case DVOS_##name: return name
    SAME(ENETUNREACH); SAME(EISCONN); SAME(EADDRINUSE); SAME(ECONNREFUSED); SAME(ECONNRESET); SAME(ETIMEDOUT); SAME(ENOTCONN);
    SAME(EPROTONOSUPPORT); SAME(EINPROGRESS); SAME(EADDRNOTAVAIL); SAME(EALREADY); SAME(EMSGSIZE); SAME(ENOTSOCK); SAME(ENOTSUP);
#undef SAME
  }
  return -status < (int)sizeof oldest ? oldest[-status] : EIO;
}

static int result(int status) {
  if (status >= 0) return status;
  errno = errno_of(status);
  return -1;
}

#include "signal.inc"
#include "socket.inc"
#include "mman.inc"

/* The working directory is a variable of the environment, as for the commands of the system. */
__attribute__((constructor)) static void begin_in_working_directory(void) {
  const char *directory = getenv("PWD");
  if (directory != NULL && directory[0] == '/') chdir(directory);
}

/* The path from the root on, without a slash before it. Returns NULL when it is too long. */
static const char *from_root(const char *path, char absolute[PATH_MAX]) {
  if (path[0] == '/') return dvos_below_root(path);
  if (getcwd(absolute, PATH_MAX) == NULL) return NULL;
  size_t length = strlen(absolute);
  if (length + strlen(path) + 2 > PATH_MAX) {
    errno = ENAMETOOLONG;
    return NULL;
  }
  absolute[length] = '/';
  strcpy(absolute + length + 1, path);
  return dvos_below_root(absolute);
}

/* ---- users and groups ---- */

uid_t getuid(void) { return (uid_t)dvos_getuid(); }
uid_t geteuid(void) { return (uid_t)dvos_geteuid(); }
gid_t getgid(void) { return (gid_t)dvos_getgid(); }
gid_t getegid(void) { return (gid_t)dvos_getegid(); }
int setuid(uid_t uid) { return result(dvos_setuid((int)uid)); }
int seteuid(uid_t uid) { return result(dvos_seteuid((int)uid)); }
int setgid(gid_t gid) { return result(dvos_setgid((int)gid)); }
int setegid(gid_t gid) { return result(dvos_setegid((int)gid)); }
int getgroups(int room, gid_t groups[]) { return result(dvos_getgroups(room, (int32_t *)groups)); }
int setgroups(size_t count, const gid_t *groups) {
  return result(dvos_setgroups((int)count, (const int32_t *)groups));
}

/* The line of a file like /etc/passwd whose first field is the name, or (without one) whose third is the number, cut into its fields. */
static int find_account(const char *path, const char *name, unsigned number, char *line, int room, char *fields[], int count) {
  FILE *file = fopen(path, "r");
  int is_found = 0;
  while (file != NULL && !is_found && fgets(line, room, file) != NULL) {
    line[strcspn(line, "\n")] = '\0';
    int at = 0;
    for (char *rest = line; at < count && rest != NULL; at++) fields[at] = strsep(&rest, ":");
    if (at == count) is_found = name != NULL ? strcmp(fields[0], name) == 0 : strtoul(fields[2], NULL, 10) == number;
  }
  if (file != NULL) fclose(file);
  return is_found;
}

static struct passwd *find_user(const char *name, uid_t uid) {
  static struct passwd user;
  static char line[1024];
  char *fields[7];
  if (!find_account("/etc/passwd", name, uid, line, sizeof line, fields, 7)) return NULL;
  user = (struct passwd){fields[0], fields[1], (uid_t)atoi(fields[2]), (gid_t)atoi(fields[3]), fields[4], fields[5], fields[6]};
  return &user;
}

struct passwd *getpwuid(uid_t uid) { return find_user(NULL, uid); }
struct passwd *getpwnam(const char *name) { return find_user(name, 0); }

static struct group *find_group(const char *name, gid_t gid) {
  static struct group group;
  static char line[4096];
  static char *members[256];
  char *fields[4];
  if (!find_account("/etc/group", name, gid, line, sizeof line, fields, 4)) return NULL;
  int count = 0;
  for (char *rest = fields[3]; rest != NULL && *rest != '\0' && count < 255;) members[count++] = strsep(&rest, ",");
  members[count] = NULL;
  group = (struct group){fields[0], fields[1], (gid_t)atoi(fields[2]), members};
  return &group;
}

struct group *getgrgid(gid_t gid) { return find_group(NULL, gid); }
struct group *getgrnam(const char *name) { return find_group(name, 0); }

static int give(const char *path, uid_t owner, gid_t group, int lookup) {
  char absolute[PATH_MAX];
  path = from_root(path, absolute);
  if (path == NULL) return -1;
  return result(dvos_chown(DVOS_ROOT, path, (int)strlen(path), (int)owner, (int)group, lookup));
}
int chown(const char *path, uid_t owner, gid_t group) { return give(path, owner, group, DVOS_LOOKUP_FOLLOW); }
int lchown(const char *path, uid_t owner, gid_t group) { return give(path, owner, group, 0); }
int fchown(int fd, uid_t owner, gid_t group) {
  return result(dvos_chown(fd, "", 0, (int)owner, (int)group, 0));
}

/* ---- files ---- */

int chmod(const char *path, mode_t mode) {
  char absolute[PATH_MAX];
  path = from_root(path, absolute);
  if (path == NULL) return -1;
  return result(dvos_chmod(DVOS_ROOT, path, (int)strlen(path), (int)(mode & 07777))) < 0 ? -1 : 0;
}

/* The modes that WASI's fstat gives have no permissions: a program that copies them from file to file would take all away. */
int fchmod(int fd, mode_t mode) {
  struct stat status;
  (void)mode;
  return fstat(fd, &status);
}

void sync(void) { dvos_sync(); }
mode_t umask(mode_t mode) { return (mode_t)dvos_umask((int)mode); }

static int lock_part(int fd, int command, struct flock *part) {
  int is_owned_by_file = command >= F_OFD_GETLK;
  int step = is_owned_by_file ? command - F_OFD_GETLK : command - F_GETLK;
  int operation = part->l_type == F_RDLCK ? DVOS_LOCK_SHARED : part->l_type == F_WRLCK ? DVOS_LOCK_EXCLUSIVE : DVOS_UNLOCK;
  off_t start = part->l_start;
  off_t length = part->l_len;
  if (part->l_whence == SEEK_CUR) start += lseek(fd, 0, SEEK_CUR);
  if (part->l_whence == SEEK_END) {
    struct stat status;
    if (fstat(fd, &status) != 0) return -1;
    start += status.st_size;
  }
  if (length < 0) {
    start += length;
    length = -length;
  }
  if (!is_owned_by_file) operation |= DVOS_LOCK_OF_PROCESS;
  if (step == 0) operation |= DVOS_LOCK_TEST;
  if (step == 1) operation |= DVOS_LOCK_NOWAIT;
  int status = RESTARTING(DVOS_EINTR, dvos_lock_range(fd, operation, start, length));
  if (step != 0) return result(status);
  /* Who has it is not told, as with locks of open files on Linux. */
  if (status == 0) part->l_type = F_UNLCK;
  else if (status == DVOS_EAGAIN) {
    part->l_type = F_WRLCK;
    part->l_pid = -1;
  } else return result(status);
  return 0;
}

int fcntl(int fd, int command, ...) {
  va_list more;
  va_start(more, command);
  union {
    int number;
    void *pointer;
  } argument;
  argument.pointer = va_arg(more, void *);
  va_end(more);
  switch (command) {
    case F_DUPFD: return result(dvos_dup(fd, argument.number));
    case F_DUPFD_CLOEXEC: {
      int copy = result(dvos_dup(fd, argument.number));
      if (copy >= 0) dvos_cloexec(copy, 1);
      return copy;
    }
    case F_GETFD: return result(dvos_cloexec(fd, -1));
    case F_SETFD: return result(dvos_cloexec(fd, argument.number & FD_CLOEXEC)) < 0 ? -1 : 0;
    case F_GETLK:
    case F_SETLK:
    case F_SETLKW:
    case F_OFD_GETLK:
    case F_OFD_SETLK:
    case F_OFD_SETLKW: return lock_part(fd, command, argument.pointer);
  }
  __wasi_fdstat_t status;
  __wasi_errno_t error = __wasi_fd_fdstat_get(fd, &status);
  if (error == 0 && command == F_GETFL) {
    int flags = status.fs_flags;
    if (status.fs_rights_base & __WASI_RIGHTS_FD_READ) flags |= O_RDONLY;
    if (status.fs_rights_base & __WASI_RIGHTS_FD_WRITE) flags |= O_WRONLY;
    return flags;
  }
  if (error == 0)
    error = command == F_SETFL ? __wasi_fd_fdstat_set_flags(fd, (__wasi_fdflags_t)(argument.number & 0xfff)) : EINVAL;
  if (error == 0) return 0;
  errno = error;
  return -1;
}

int flock(int fd, int operation) { return result(RESTARTING(DVOS_EINTR, dvos_flock(fd, operation))); }
int pipe(int ends[2]) { return result(dvos_pipe((int32_t *)ends, 0)); }
int dup(int fd) { return result(dvos_dup(fd, 0)); }
int dup2(int fd, int to) { return result(dvos_dup2(fd, to)); }

/* Links on the way are followed, forty at most. */
char *realpath(const char *restrict path, char *restrict resolved) {
  char rest[PATH_MAX], link[PATH_MAX], found[PATH_MAX] = "";
  const char *absolute = from_root(path, rest);
  if (absolute == NULL) return NULL;
  if (strlen(absolute) >= PATH_MAX) return errno = ENAMETOOLONG, NULL;
  memmove(rest, absolute, strlen(absolute) + 1);
  for (int links = 0; rest[0] != '\0';) {
    size_t length = strcspn(rest, "/"), known = strlen(found);
    if (length == 2 && rest[0] == '.' && rest[1] == '.') {
      if (known > 0) *strrchr(found, '/') = '\0';
    } else if (length > 0 && !(length == 1 && rest[0] == '.')) {
      if (known + length + 2 > PATH_MAX) return errno = ENAMETOOLONG, NULL;
      snprintf(found + known, PATH_MAX - known, "/%.*s", (int)length, rest);
    }
    memmove(rest, rest + length + (rest[length] == '/'), strlen(rest + length) + (rest[length] != '/'));
    ssize_t target = strlen(found) > known ? readlink(found, link, PATH_MAX) : -1;
    if (target < 0) continue;
    if (++links > 40) return errno = ELOOP, NULL;
    size_t left = strlen(rest);
    if (target + left + 2 > PATH_MAX) return errno = ENAMETOOLONG, NULL;
    memmove(rest + target + 1, rest, left + 1);
    memcpy(rest, link, target);
    rest[target] = '/';
    found[link[0] == '/' ? 0 : known] = '\0';
  }
  if (found[0] == '\0') strcpy(found, "/");
  if (access(found, F_OK) != 0) return NULL;
  return resolved == NULL ? strdup(found) : strcpy(resolved, found);
}

int mkstemp(char *template) {
  static const char letters[] = "abcdefghijklmnopqrstuvwxyz0123456789";
  size_t length = strlen(template);
  if (length < 6 || strcmp(template + length - 6, "XXXXXX") != 0) {
    errno = EINVAL;
    return -1;
  }
  for (;;) {
    unsigned char random[6];
    if (getentropy(random, sizeof random) != 0) return -1;
    for (int i = 0; i < 6; i++) template[length - 6 + i] = letters[random[i] % 36];
    int fd = open(template, O_RDWR | O_CREAT | O_EXCL, 0600);
    if (fd >= 0 || errno != EEXIST) return fd;
  }
}

FILE *tmpfile(void) {
  char path[] = P_tmpdir "/tmpXXXXXX";
  int fd = mkstemp(path);
  if (fd < 0) return NULL;
  unlink(path);
  return fdopen(fd, "w+");
}

char *tmpnam(char *name) {
  static char own[L_tmpnam];
  if (name == NULL) name = own;
  strcpy(name, P_tmpdir "/tmpXXXXXX");
  int fd = mkstemp(name);
  if (fd < 0) return NULL;
  close(fd);
  return unlink(name) == 0 ? name : NULL;
}

/* ---- processes ---- */

pid_t getpid(void) { return dvos_getpid(); }
pid_t getppid(void) { return dvos_getppid(); }
pid_t getpgrp(void) { return dvos_getpgid(0); }
int setpgid(pid_t pid, pid_t group) { return result(dvos_setpgid(pid, group)); }
pid_t setsid(void) { return result(dvos_setsid()); }
pid_t fork(void) { return publish_mappings() < 0 ? -1 : result(dvos_fork()); }
pid_t vfork(void) { return fork(); }
pid_t waitpid(pid_t pid, int *status, int options) {
  int32_t ignored;
  return result(RESTARTING(DVOS_EINTR, dvos_wait(pid, options, status != NULL ? (int32_t *)status : &ignored)));
}
pid_t wait(int *status) { return waitpid(-1, status, 0); }

/* All CPU time counts as the user's. */
clock_t times(struct tms *used) {
  const uint64_t tick_ns = 1000000000 / sysconf(_SC_CLK_TCK);
  dvos_cpu_times cpu;
  struct timespec now;
  if (result(dvos_times(&cpu)) < 0 || clock_gettime(CLOCK_MONOTONIC, &now) < 0) return -1;
  *used = (struct tms){.tms_utime = cpu.own_ns / tick_ns, .tms_cutime = cpu.children_ns / tick_ns};
  return (now.tv_sec * 1000000000 + now.tv_nsec) / tick_ns;
}

int execve(const char *path, char *const argv[], char *const env[]) {
  static char strings[2 * DVOS_ARGUMENTS_MOST];
  char absolute[PATH_MAX];
  path = from_root(path, absolute);
  if (path == NULL) return -1;
  int arguments = dvos_pack(strings, DVOS_ARGUMENTS_MOST, (const char *const *)argv);
  if (arguments < 0) return result(arguments);
  int variables = dvos_pack(strings + arguments, (int)sizeof strings - arguments, (const char *const *)env);
  if (variables < 0) return result(variables);
  if (publish_mappings() < 0) return -1;
  return result(
      dvos_exec(DVOS_ROOT, path, (int)strlen(path), strings, arguments, strings + arguments, variables));
}

int execv(const char *path, char *const argv[]) { return execve(path, argv, environ); }

int execvp(const char *name, char *const argv[]) {
  if (strchr(name, '/') != NULL) return execv(name, argv);
  const char *folders = getenv("PATH");
  if (folders == NULL) folders = "/bin";
  for (;;) {
    char path[PATH_MAX];
    int length = (int)strcspn(folders, ":");
    if (snprintf(path, sizeof path, "%.*s/%s", length, folders, name) < (int)sizeof path) execv(path, argv);
    if (errno != ENOENT && errno != ENOTDIR) return -1;
    if (folders[length] == '\0') return -1;
    folders += length + 1;
  }
}

/* The shell with a command. `from` is the caller's descriptor that is to be the shell's `to`, or -1. */
static pid_t shell(const char *command, int to, int from) {
  const char *const argv[] = {"sh", "-c", command, NULL};
  const int32_t files[][2] = {{to, from}};
  return result(dvos_run("/bin/sh", argv, files, from < 0 ? 0 : 1, 0));
}

int system(const char *command) {
  if (command == NULL) return 1;
  int status;
  pid_t child = shell(command, 0, -1);
  if (child < 0) return -1;
  while (waitpid(child, &status, 0) < 0)
    if (errno != EINTR) return -1;
  return status;
}

/* Streams of popen, and their shells. */
static struct {
  FILE *stream;
  pid_t child;
} commands[16];

FILE *popen(const char *command, const char *mode) {
  int ends[2];
  int is_read = mode[0] == 'r';
  int free = 0;
  while (free < 16 && commands[free].stream != NULL) free++;
  if (free == 16) {
    errno = EMFILE;
    return NULL;
  }
  if (result(dvos_pipe((int32_t *)ends, DVOS_PIPE_CLOEXEC)) < 0) return NULL;
  int own = is_read ? ends[0] : ends[1];
  int other = is_read ? ends[1] : ends[0];
  pid_t child = shell(command, is_read ? 1 : 0, other);
  close(other);
  FILE *stream = child < 0 ? NULL : fdopen(own, mode);
  if (stream == NULL) {
    close(own);
    return NULL;
  }
  commands[free].stream = stream;
  commands[free].child = child;
  return stream;
}

int pclose(FILE *stream) {
  int status = -1;
  for (int i = 0; i < 16; i++) {
    if (commands[i].stream != stream) continue;
    commands[i].stream = NULL;
    fclose(stream);
    while (waitpid(commands[i].child, &status, 0) < 0)
      if (errno != EINTR) return -1;
    return status;
  }
  errno = ECHILD;
  return -1;
}
