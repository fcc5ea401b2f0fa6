/*
 * The end of a restore, when CRIU has only to detach. checkpoint-folder.ts lists the files through which the agent directs it.
 * `restore.repairs` has these lines, with the task's own pids:
 *
 *     next-pid PID
 *     reap PARENT PID                          a stand-in for a process that had ended (process-tree.ts)
 *     terminals                                refill them from images/terminals.img
 *     tty PID FD FLAGS                         open /dev/tty as that descriptor
 *     lock PID FD KIND MODE START LENGTH       KIND and MODE as in /proc/locks
 */
#include "identity.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CHECK_EVERY_MS = 1000 };

/* CRIU ignores the result of its last hook. Its exit kills the task, because of PTRACE_O_EXITKILL (criu-ptrace.c). */
static void require(bool is_met, const char *action) {
  if (is_met) return;
  int error = errno;
  dprintf(open(in_checkpoint("restore.error"), O_WRONLY | O_CREAT, 0644), "cannot %s: %s", action, strerror(error));
  _exit(1);
}

static void require_call(long result, const char *action) {
  errno = -result;
  require(result >= 0, action);
}

static bool has(const char *name) { return access(in_checkpoint(name), F_OK) == 0; }

static void mark(const char *name) { require(mknod(in_checkpoint(name), S_IFREG | 0644, 0) == 0, "notify the agent"); }

/* A rehearsal proves that the process can make the call, while the source still holds the lock. */
static void request_lock(const char *line, bool is_rehearsal) {
  int pid, fd;
  char kind[8], mode[8];
  struct flock range = {.l_whence = SEEK_SET};
  if (sscanf(line, "lock %d %d %7s %7s %ld %ld", &pid, &fd, kind, mode, &range.l_start, &range.l_len) != 6) return;
  bool is_exclusive = strcmp(mode, "WRITE") == 0;
  range.l_type = is_exclusive ? F_WRLCK : F_RDLCK;
  int command = is_rehearsal ? F_GETLK : strcmp(kind, "POSIX") == 0 ? F_SETLKW : F_OFD_SETLKW;
  long result = strcmp(kind, "FLOCK") == 0
                    ? remote_call(host_pid_of(pid), SYS_flock, fd, is_rehearsal ? LOCK_UN : is_exclusive ? LOCK_EX : LOCK_SH, 0, NULL, 0)
                    : remote_call(host_pid_of(pid), SYS_fcntl, fd, command, DATA_ADDRESS, &range, sizeof range);
  require_call(result, "take one of its file locks");
}

static void take_lock(const char *line) { request_lock(line, false); }

static void open_controlling_terminal(pid_t process, int fd, int flags) {
  const char path[] = "/dev/tty", *action = "open its terminal";
  long opened = remote_call(process, SYS_openat, AT_FDCWD, DATA_ADDRESS, flags, path, sizeof path);
  require_call(opened, action);
  bool closes_on_exec = remote_call(process, SYS_fcntl, fd, F_GETFD, 0, NULL, 0) == FD_CLOEXEC;
  require_call(remote_call(process, SYS_dup3, opened, fd, closes_on_exec ? O_CLOEXEC : 0, NULL, 0), action);
  require_call(remote_call(process, SYS_close, opened, 0, 0, NULL, 0), action);
}

static void repair(const char *line) {
  int parent, pid, fd, flags;
  if (sscanf(line, "next-pid %d", &pid) == 1) require(exchange_next_pid(pid) > 0, "set its next pid, which may exceed kernel.pid_max");
  else if (sscanf(line, "tty %d %d %d", &pid, &fd, &flags) == 3) open_controlling_terminal(host_pid_of(pid), fd, flags);
  else if (sscanf(line, "reap %d %d", &parent, &pid) == 2) {
    require_call(remote_call(host_pid_of(parent), SYS_wait4, pid, 0, WNOHANG | __WALL, NULL, 0), "restore an orphaned process");
  } else if (strcmp(line, "terminals\n") == 0) {
    FILE *image = fopen(in_checkpoint("images/terminals.img"), "re");
    require(image && load_terminals(image) && refill_terminals() && fclose(image) == 0, "restore the unread data of a terminal");
  } else request_lock(line, true);
}

static void for_each_repair(void (*work)(const char *line)) {
  FILE *repairs = fopen(in_checkpoint("restore.repairs"), "re");
  require(repairs, "read its repairs");
  for (char line[128]; fgets(line, sizeof line, repairs);) work(line);
  fclose(repairs);
}

static void await_decision(void) {
  mkfifo(in_checkpoint("restore.wake"), 0600);
  struct pollfd wake = {.fd = open(in_checkpoint("restore.wake"), O_RDWR | O_CLOEXEC), .events = POLLIN};
  mark("restore.held");
  for (char byte; has("restore.hold");) {
    if (has("restore.locking") && !has("restore.locked")) {
      for_each_repair(take_lock);
      mark("restore.locked");
    }
    if (poll(&wake, 1, CHECK_EVERY_MS) > 0) require(read(wake.fd, &byte, 1) == 1, "wait for the agent");
  }
  if (!has("restore.released")) _exit(1);
  close(wake.fd);
}

void hold_restored_task(pid_t init) {
  require(list_processes(init), "list its processes");
  for_each_repair(repair);
  FILE *facts = fopen(in_checkpoint("restore.facts"), "we");
  require(facts && list_processes(init) && write_kernel_facts(facts), "inspect it");
  require(restore_identity(facts), "keep its device numbers and times");
  require(take_terminals(facts, has("images/terminals.img")) && refill_terminals() && fclose(facts) == 0, "inspect its terminals");
  await_decision();
}
