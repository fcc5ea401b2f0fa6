/*
 * dvos.h: what a C program of a DRVM can ask of the system besides WASI. Nothing has to be linked:
 *
 *     clang --target=wasm32-wasi -O2 -I libs/webassembly/sdk -o program.wasm program.c
 *
 * The functions `dvos_*` are the calls themselves, as docs/webassembly/calls.md describes them: 0 or more, or a negative DVOS_E*.
 * Below them are some with the parameters that C programs are used to.
 */
#ifndef DVOS_H
#define DVOS_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DVOS_CALL(name) __attribute__((import_module("dvos"), import_name(#name)))
/* A C string as the pointer and length that calls take. It is evaluated twice. */
#define DVOS_TEXT(string) (string), (int)strlen(string)

enum {
  DVOS_EPERM = -1, DVOS_ENOENT = -2, DVOS_ESRCH = -3, DVOS_EINTR = -4, DVOS_EIO = -5, DVOS_E2BIG = -7,
  DVOS_ENOEXEC = -8, DVOS_EBADF = -9, DVOS_ECHILD = -10, DVOS_EAGAIN = -11, DVOS_ENOMEM = -12, DVOS_EACCES = -13,
  DVOS_EFAULT = -14, DVOS_EBUSY = -16, DVOS_ENOTDIR = -20, DVOS_EISDIR = -21, DVOS_EINVAL = -22, DVOS_EMFILE = -24,
  DVOS_ENOTTY = -25, DVOS_EPIPE = -32, DVOS_ENAMETOOLONG = -36, DVOS_ENETUNREACH = -56, DVOS_EISCONN = -57,
  DVOS_EADDRINUSE = -58, DVOS_ECONNREFUSED = -59, DVOS_ECONNRESET = -60, DVOS_ETIMEDOUT = -61, DVOS_ENOTCONN = -64,
  DVOS_EINPROGRESS = -70, DVOS_EADDRNOTAVAIL = -71, DVOS_EMSGSIZE = -73, DVOS_ENOTSOCK = -74, DVOS_ENOTSUP = -95,
  DVOS_EEXIST = -17, DVOS_ENOSPC = -28, DVOS_EDEADLK = -35, DVOS_ENOLCK = -37, DVOS_EPROTONOSUPPORT = -68,
  DVOS_EALREADY = -72, DVOS_ELOCKED = -101, DVOS_EDEADSRCDST = -105,
};

enum {
  DVOS_SIGHUP = 1, DVOS_SIGINT, DVOS_SIGQUIT, DVOS_SIGILL, DVOS_SIGTRAP, DVOS_SIGABRT, DVOS_SIGBUS, DVOS_SIGFPE,
  DVOS_SIGKILL, DVOS_SIGUSR1, DVOS_SIGSEGV, DVOS_SIGUSR2, DVOS_SIGPIPE, DVOS_SIGALRM, DVOS_SIGTERM,
  DVOS_SIGCHLD = 17, DVOS_SIGCONT, DVOS_SIGSTOP, DVOS_SIGTSTP, DVOS_SIGTTIN, DVOS_SIGTTOU, DVOS_SIGWINCH = 28,
};

/* ---- processes ---- */

DVOS_CALL(getpid) int dvos_getpid(void);
DVOS_CALL(getppid) int dvos_getppid(void);
DVOS_CALL(fork) int dvos_fork(void);
/* The child begins on the node of this index. */
DVOS_CALL(fork_on) int dvos_fork_on(int node);

/* CPU time of the caller, and of the children that it has waited for. */
typedef struct {
  uint64_t own_ns, children_ns;
} dvos_cpu_times;
DVOS_CALL(times) int dvos_times(dvos_cpu_times *times);

enum { DVOS_SPAWN_GROUP = 1, DVOS_SPAWN_FOREGROUND = 2 };
/* The node of this index, among the flags of dvos_spawn. */
#define DVOS_SPAWN_NODE(index) (((index) + 1) << 8)
/* The length of an environment that is the caller's own; the number of pairs when all descriptors are inherited. */
#define DVOS_OWN (-1)

DVOS_CALL(spawn)
int dvos_spawn(int directory, const char *path, int path_length, const char *args, int args_length, const char *env,
               int env_length, const int32_t (*files)[2], int files_count, int flags);
DVOS_CALL(exec)
int dvos_exec(int directory, const char *path, int path_length, const char *args, int args_length, const char *env,
              int env_length);

enum { DVOS_WNOHANG = 1, DVOS_WUNTRACED = 2, DVOS_WCONTINUED = 4 };
DVOS_CALL(wait) int dvos_wait(int pid, int options, int32_t *status);
#define DVOS_WIFEXITED(status) (((status) & 0x7f) == 0)
#define DVOS_WEXITSTATUS(status) (((status) >> 8) & 0xff)
#define DVOS_WIFSTOPPED(status) (((status) & 0xff) == 0x7f)
#define DVOS_WIFCONTINUED(status) ((status) == 0xffff)
#define DVOS_WIFSIGNALED(status) (!DVOS_WIFEXITED(status) && ((status) & 0x7f) != 0x7f)
#define DVOS_WTERMSIG(status) ((status) & 0x7f)
#define DVOS_WSTOPSIG(status) DVOS_WEXITSTATUS(status)

DVOS_CALL(setpgid) int dvos_setpgid(int pid, int pgid);
DVOS_CALL(getpgid) int dvos_getpgid(int pid);
DVOS_CALL(setsid) int dvos_setsid(void);
DVOS_CALL(getsid) int dvos_getsid(int pid);
DVOS_CALL(yield) int dvos_yield(void);

/* Users and groups, as in POSIX. */
DVOS_CALL(getuid) int dvos_getuid(void);
DVOS_CALL(geteuid) int dvos_geteuid(void);
DVOS_CALL(getgid) int dvos_getgid(void);
DVOS_CALL(getegid) int dvos_getegid(void);
DVOS_CALL(setuid) int dvos_setuid(int uid);
DVOS_CALL(seteuid) int dvos_seteuid(int uid);
DVOS_CALL(setgid) int dvos_setgid(int gid);
DVOS_CALL(setegid) int dvos_setegid(int gid);
/* The caller is that user's from now on. Root needs no password. */
DVOS_CALL(login) int dvos_login(const char *name, int length, const char *password, int password_length);
DVOS_CALL(passwd)
int dvos_passwd(const char *name, int length, const char *former, int former_length, const char *password,
                int password_length);
DVOS_CALL(getgroups) int dvos_getgroups(int room, int32_t *groups);
DVOS_CALL(setgroups) int dvos_setgroups(int count, const int32_t *groups);

/* A process's terms: its share of the CPU, its limits, its nodes. Children begin with their parent's. */
DVOS_CALL(getpriority) int dvos_getpriority(int pid); /* 20 less the nice value */
DVOS_CALL(setpriority) int dvos_setpriority(int pid, int nice);
enum { DVOS_RLIMIT_CPU = 0, DVOS_RLIMIT_NPROC = 6, DVOS_RLIMIT_NOFILE = 7, DVOS_RLIMIT_AS = 9 };
#define DVOS_RLIM_INFINITY UINT64_MAX
typedef struct {
  uint64_t soft;
  uint64_t hard;
} dvos_rlimit;
DVOS_CALL(getrlimit) int dvos_getrlimit(int resource, dvos_rlimit *limit);
DVOS_CALL(setrlimit) int dvos_setrlimit(int resource, const dvos_rlimit *limit);
DVOS_CALL(getaffinity) int dvos_getaffinity(int pid, uint8_t *nodes, int length);
DVOS_CALL(setaffinity) int dvos_setaffinity(int pid, const uint8_t *nodes, int length);

/* ---- nodes ---- */

DVOS_CALL(node_index) int dvos_node_index(void);
DVOS_CALL(node_count) int dvos_node_count(void);
DVOS_CALL(node_name) int dvos_node_name(char *name, int length);
DVOS_CALL(migrate) int dvos_migrate(int node_index);
DVOS_CALL(migrate_process) int dvos_migrate_process(int pid, int node_index);

/* ---- signals ---- */

typedef void (*dvos_handler)(int signal);
#define DVOS_SIG_DFL ((dvos_handler)0)
#define DVOS_SIG_IGN ((dvos_handler)1)
enum { DVOS_SIG_BLOCK, DVOS_SIG_UNBLOCK, DVOS_SIG_SETMASK };
#define DVOS_SIGMASK(signal) (1u << ((signal) - 1))

DVOS_CALL(kill) int dvos_kill(int pid, int signal);
DVOS_CALL(sigaction) int dvos_sigaction(int signal, dvos_handler handler);
DVOS_CALL(sigprocmask) int dvos_sigprocmask(int how, unsigned set);
DVOS_CALL(pause) int dvos_pause(void);
DVOS_CALL(alarm) int dvos_alarm(unsigned milliseconds);

/* posix/setjmp.h has them as C has. */
DVOS_CALL(setjmp) __attribute__((returns_twice)) int dvos_setjmp(int *buffer, int length);
DVOS_CALL(longjmp) int dvos_longjmp(int *buffer, int value);

/* ---- descriptors ---- */

enum { DVOS_PIPE_CLOEXEC = 1 };
DVOS_CALL(pipe) int dvos_pipe(int32_t ends[2], int flags);
DVOS_CALL(dup) int dvos_dup(int fd, int least);
DVOS_CALL(dup2) int dvos_dup2(int fd, int to);
DVOS_CALL(cloexec) int dvos_cloexec(int fd, int value);
/* Mode -1 only asks. */
DVOS_CALL(chmod) int dvos_chmod(int directory, const char *path, int path_length, int mode);
DVOS_CALL(umask) int dvos_umask(int mode);
/* In `lookup`: of a link, what it leads to. A user or a group of -1 stays. With a path_length of 0, the descriptor's own file. */
enum { DVOS_LOOKUP_FOLLOW = 1 };
DVOS_CALL(chown) int dvos_chown(int directory, const char *path, int path_length, int uid, int gid, int lookup);
/* Returns the mode. */
DVOS_CALL(owner) int dvos_owner(int directory, const char *path, int path_length, int lookup, int32_t owner[2]);
/* `wanted` is R_OK, W_OK and X_OK of unistd.h as everywhere but in wasi-libc: 4, 2 and 1. */
DVOS_CALL(access) int dvos_access(int directory, const char *path, int path_length, int wanted);
/* Returns when all that was written is on the disk. */
DVOS_CALL(sync) int dvos_sync(void);
enum { DVOS_LOCK_SHARED = 1, DVOS_LOCK_EXCLUSIVE = 2, DVOS_LOCK_NOWAIT = 4, DVOS_UNLOCK = 8 };
DVOS_CALL(flock) int dvos_flock(int fd, int operation);
/* Of dvos_lock_range, in addition: the lock is the process's own; only asks whether it could be had. */
enum { DVOS_LOCK_OF_PROCESS = 16, DVOS_LOCK_TEST = 32 };
/* A part of the file; a length of 0 is all that follows. */
DVOS_CALL(lock_range) int dvos_lock_range(int fd, int operation, int64_t offset, int64_t length);

/* ---- terminals ---- */

typedef struct {
  uint32_t iflag, oflag, cflag, lflag;
  uint8_t cc[20];
} dvos_termios;

DVOS_CALL(isatty) int dvos_isatty(int fd);
DVOS_CALL(tcgetattr) int dvos_tcgetattr(int fd, dvos_termios *settings);
DVOS_CALL(tcsetattr) int dvos_tcsetattr(int fd, int when, const dvos_termios *settings);
DVOS_CALL(tcgetpgrp) int dvos_tcgetpgrp(int fd);
DVOS_CALL(tcsetpgrp) int dvos_tcsetpgrp(int fd, int group);
/* Rows, columns. */
DVOS_CALL(tcgetwinsize) int dvos_tcgetwinsize(int fd, uint16_t size[2]);
DVOS_CALL(tcsetwinsize) int dvos_tcsetwinsize(int fd, int rows, int columns);

/* ---- names and values that programs share ---- */

enum { DVOS_DS_NEW = 1, DVOS_DS_INITIAL = 2, DVOS_DS_NOHANG = 4 };
DVOS_CALL(ds_publish) int dvos_ds_publish(const char *name, int length, const void *value, int value_length, int flags);
DVOS_CALL(ds_retrieve) int dvos_ds_retrieve(const char *name, int length, void *value, int room);
DVOS_CALL(ds_delete) int dvos_ds_delete(const char *name, int length);
DVOS_CALL(ds_subscribe) int dvos_ds_subscribe(const char *prefix, int length, int flags);
DVOS_CALL(ds_check) int dvos_ds_check(char *name, int room, int flags);
DVOS_CALL(ds_list)
int dvos_ds_list(const char *prefix, int length, const char *after, int after_length, char *names, int room);

/* ---- locks and their kin, by name. Flags are DVOS_LOCK_*; `token` gets the fencing token, and may be null ---- */

DVOS_CALL(lock) int dvos_lock(const char *name, int length, int flags, uint64_t *token);
DVOS_CALL(sem_acquire) int dvos_sem_acquire(const char *name, int length, int permits, int capacity, int flags, uint64_t *token);
DVOS_CALL(elect) int dvos_elect(const char *name, int length, const void *value, int value_length, int flags, uint64_t *token);
DVOS_CALL(leader) int dvos_leader(const char *name, int length, void *value, int room, uint64_t *token);
/* Releases a lock, permits or leadership. */
DVOS_CALL(unlock) int dvos_unlock(const char *name, int length);
DVOS_CALL(barrier) int dvos_barrier(const char *name, int length, int parties);
DVOS_CALL(cond_wait) int dvos_cond_wait(const char *name, int length, const char *lock, int lock_length, uint64_t *token);
DVOS_CALL(cond_signal) int dvos_cond_signal(const char *name, int length, int all);

/* ---- process groups ---- */

enum { DVOS_GROUP_WITH_STATE = 1, DVOS_GROUP_NOWAIT = 4 };
enum { DVOS_EVENT_MESSAGE = 1, DVOS_EVENT_VIEW, DVOS_EVENT_STATE_WANTED, DVOS_EVENT_STATE };
typedef struct {
  int32_t kind;
  int32_t member; /* the endpoint of the sender, or of who has joined or left */
  int32_t view;
} dvos_event;

DVOS_CALL(group_join) int dvos_group_join(const char *name, int length, int flags);
DVOS_CALL(group_leave) int dvos_group_leave(const char *name, int length);
DVOS_CALL(group_send) int dvos_group_send(const char *name, int length, const void *data, int data_length, int flags);
DVOS_CALL(group_receive) int dvos_group_receive(const char *name, int length, dvos_event *event, void *data, int room, int flags);
DVOS_CALL(group_state) int dvos_group_state(const char *name, int length, int view, const void *state, int state_length);

/* ---- shared memory objects: files of this folder. `mapping` and `twin` begin as zeros ---- */

#define DVOS_SHM_FOLDER "/dev/shm"
enum { DVOS_PUBLISH = 1, DVOS_REFRESH = 2 };
DVOS_CALL(msync) int dvos_msync(int fd, int64_t offset, void *mapping, void *twin, int length, int flags);

/* ---- sockets: read, write, send, recv, shutdown, accept, poll and close are wasi-libc's own ---- */

enum { DVOS_SOCK_DGRAM = 5, DVOS_SOCK_STREAM = 6 };
enum { DVOS_SOCK_NONBLOCK = 4, DVOS_SOCK_CLOEXEC = 0x10000 };
/* Options, with Linux's numbers. */
enum { DVOS_SO_REUSEADDR = 2, DVOS_SO_TYPE = 3, DVOS_SO_ERROR = 4, DVOS_SO_KEEPALIVE = 9 };
/* Both in the machine's own order: 127.0.0.1 is 0x7f000001. */
typedef struct {
  uint32_t address;
  int32_t port;
} dvos_name;
#define DVOS_ADDRESS(a, b, c, d) (((uint32_t)(a) << 24) | ((b) << 16) | ((c) << 8) | (d))

DVOS_CALL(socket) int dvos_socket(int kind, int flags);
DVOS_CALL(bind) int dvos_bind(int fd, uint32_t address, int port);
DVOS_CALL(listen) int dvos_listen(int fd, int backlog);
DVOS_CALL(accept) int dvos_accept(int fd, int flags, dvos_name *from);
DVOS_CALL(connect) int dvos_connect(int fd, uint32_t address, int port);
DVOS_CALL(getsockname) int dvos_getsockname(int fd, dvos_name *name);
DVOS_CALL(getpeername) int dvos_getpeername(int fd, dvos_name *name);
DVOS_CALL(sendto) int dvos_sendto(int fd, const void *data, int length, uint32_t address, int port);
DVOS_CALL(recvfrom) int dvos_recvfrom(int fd, void *data, int length, int flags, dvos_name *from);
DVOS_CALL(getsockopt) int dvos_getsockopt(int fd, int option);
DVOS_CALL(setsockopt) int dvos_setsockopt(int fd, int option, int value);
DVOS_CALL(resolve) int dvos_resolve(const char *name, int length, uint32_t *address);

/* ---- messages ---- */

typedef struct {
  int32_t source;
  int32_t type;
  int32_t payload[14];
} dvos_message;

/* As the source of dvos_receive. */
enum { DVOS_ANY = 0x1face };
DVOS_CALL(endpoint) int dvos_endpoint(void);
DVOS_CALL(send) int dvos_send(int to, dvos_message *message);
DVOS_CALL(receive) int dvos_receive(int from, dvos_message *message);
DVOS_CALL(sendrec) int dvos_sendrec(int to, dvos_message *message);
DVOS_CALL(notify) int dvos_notify(int to);

enum { DVOS_GRANT_READ = 1, DVOS_GRANT_WRITE = 2 };
DVOS_CALL(grant) int dvos_grant(int to, void *memory, int length, int access);
DVOS_CALL(revoke) int dvos_revoke(int grant);
DVOS_CALL(safecopyfrom) int dvos_safecopyfrom(int granter, int grant, int offset, void *to, int length);
DVOS_CALL(safecopyto) int dvos_safecopyto(int granter, int grant, int offset, const void *from, int length);

/* ---- as C programs are used to ---- */

/* The root of the DRVM, as `drvs run` opens it to a program. */
#define DVOS_ROOT 3
/* Arguments of dvos_run and dvos_become together. */
#define DVOS_ARGUMENTS_MOST 16384

/* Writes the strings one after another. Returns their length, or DVOS_E2BIG. */
static inline int dvos_pack(char *to, int room, const char *const *strings) {
  int length = 0;
  for (; *strings; strings++) {
    int size = (int)strlen(*strings) + 1;
    if (length + size > room) return DVOS_E2BIG;
    memcpy(to + length, *strings, (size_t)size);
    length += size;
  }
  return length;
}

static inline const char *dvos_below_root(const char *path) {
  while (*path == '/') path++;
  return path;
}

/* Starts the program at an absolute path with these arguments (from argv[0] on, ended by a null pointer). */
static inline int dvos_run(const char *path, const char *const *argv, const int32_t (*files)[2], int files_count,
                           int flags) {
  char args[DVOS_ARGUMENTS_MOST];
  int length = dvos_pack(args, DVOS_ARGUMENTS_MOST, argv);
  if (length < 0) return length;
  path = dvos_below_root(path);
  return dvos_spawn(DVOS_ROOT, path, (int)strlen(path), args, length, 0, DVOS_OWN, files, files_count, flags);
}

/* Goes on as the program at an absolute path. Returns only when it cannot. */
static inline int dvos_become(const char *path, const char *const *argv) {
  char args[DVOS_ARGUMENTS_MOST];
  int length = dvos_pack(args, DVOS_ARGUMENTS_MOST, argv);
  if (length < 0) return length;
  path = dvos_below_root(path);
  return dvos_exec(DVOS_ROOT, path, (int)strlen(path), args, length, 0, DVOS_OWN);
}

/* The function that has index 1 in the table looks like DVOS_SIG_IGN: this one calls it. */
static dvos_handler dvos_first_handler __attribute__((unused));
__attribute__((unused)) static void dvos_call_first(int signal) { dvos_first_handler(signal); }

/*
 * Handlers are called from outside, by their place in the table. Optimizers that see a whole program (wasm-opt, which clang
 * runs where it finds it) would take them for never called, were it not for this.
 */
__attribute__((export_name("dvos.handle"), weak)) void dvos_handle(dvos_handler handler, int signal) {
  handler(signal);
}

/* Catches a signal by a function. For DVOS_SIG_DFL and DVOS_SIG_IGN, use dvos_sigaction. */
static inline int dvos_catch(int signal, dvos_handler handler) {
  if (handler != DVOS_SIG_IGN) return dvos_sigaction(signal, handler);
  dvos_first_handler = handler;
  return dvos_sigaction(signal, dvos_call_first);
}

#ifdef __cplusplus
}
#endif
#endif
