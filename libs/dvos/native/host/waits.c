#include "waits.h"

#include "identity.h"
#include "injection.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/user.h>
#include <time.h>
#include <unistd.h>

static long long deliverable_signals(pid_t thread) {
  long long pending = proc_number(thread, "status", "SigPnd: %llx") | proc_number(thread, "status", "ShdPnd: %llx");
  return pending & ~proc_number(thread, "status", "SigBlk: %llx");
}

static bool has_handler_to_run(pid_t thread) { return deliverable_signals(thread) & proc_number(thread, "status", "SigCgt: %llx"); }

typedef enum { STOPPED, RELEASED, REDIRECTED } TransferStep;

/* @param is_overruled another library finishes the call, and this one's wrappers must not */
static void note_in_table(Table *table, pid_t thread, TransferStep step, bool is_overruled) {
  if (!table) return;
  table->short_transfers += step == STOPPED;
  int32_t id = proc_number(thread, "status", "NSpid: %*d %lld"), *slot = table->signalled + id % SIGNALLED_SLOTS;
  if (is_overruled || has_handler_to_run(thread)) *slot = id;
  else if (step == REDIRECTED) *slot = -id;
  else if (abs(*slot) == id) *slot = 0;
  unmap_table(table);
}

/* The task's library then transfers the rest (../identity/transfers.c), unless a signal handler is about to run. */
static void note_short_transfer(pid_t thread, TransferStep step) {
  Table *added = map_table(thread, TRANSFERS_LIBRARY);
  note_in_table(added, thread, step, false);
  note_in_table(map_table(thread, IDENTITY_LIBRARY), thread, step, added && step == REDIRECTED);
}

#ifndef TRACER_FINISHES_TRANSFERS
/* Without the thread's registers, any call may have been cut short (../identity/transfer-wrappers.c). */
void wait_continue(pid_t thread, bool has_restart_block) { (void)has_restart_block, note_short_transfer(thread, STOPPED); }
void wait_admit_signals(pid_t thread) { note_short_transfer(thread, RELEASED); }
void wait_finish_transfer(pid_t thread) { (void)thread; }
bool wait_needs_entry(pid_t thread) { return (void)thread, false; }
#else
typedef struct user_regs_struct Registers;

/* What an interrupted call returns inside the kernel (include/linux/errno.h). */
enum { ERESTARTSYS = 512, ERESTARTNOHAND = 514, ERESTART_RESTARTBLOCK = 516 };
/* Older headers lack these. */
enum { SYS_PIDFD_OPEN = 434, SYS_PIDFD_GETFD = 438, SYS_EPOLL_PWAIT2 = 441 };
enum { UNKNOWN = -1, NEVER = -1 };
/* Major device numbers. Minor 0 of the second is /dev/tty. */
enum { MEMORY_DEVICES = 1, TERMINAL_ALIASES = 5, PSEUDO_TERMINALS = 136 };

/*
 * A repeated call waits for its whole timeout again, so one that is longer than the interval between checkpoints would never
 * end. The call's number therefore carries a tag in its upper half, which Linux ignores since 5.14, and which the call's result
 * overwrites: its restart code, and when it was first interrupted. That time is the task's own, in ticks, and wraps.
 */
enum { TICK_MS = 100, TIME_SHIFT = 32, TIME_MASK = (1 << 28) - 1, CODE_SHIFT = 60 };
enum { TAG_NOHAND = 1, TAG_SYS = 2 };

/* A restored thread no longer shows which call it has made. So a transfer's number is kept with this tag in r11, which every call overwrites. */
static const uint64_t TRANSFER_TAG = 0x5452414e53460000, CALL_MASK = 0xffff;

static bool are_tags_ignored(void) { return syscall((long)TAG_NOHAND << CODE_SHIFT | SYS_getpid) == getpid(); }

static bool peek(pid_t thread, uint64_t address, void *into, size_t bytes) {
  struct iovec local = {into, bytes}, remote = {(void *)address, bytes};
  return process_vm_readv(thread, &local, 1, &remote, 1, 0) == (ssize_t)bytes;
}

static int64_t clock_offset_ms(pid_t thread) {
  return proc_number(thread, "timens_offsets", "monotonic %lld") * 1000 +
         proc_number(thread, "timens_offsets", "monotonic %*d %lld") / 1000000;
}

static uint64_t ticks_of(pid_t thread) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (now.tv_sec * 1000 + now.tv_nsec / 1000000 + clock_offset_ms(thread) - clock_offset_ms(getpid())) / TICK_MS;
}

/* NEVER unless `address` holds a valid timespec. */
static int64_t timespec_ms(pid_t thread, uint64_t address) {
  struct timespec time;
  if (!peek(thread, address, &time, sizeof time)) return NEVER;
  if (time.tv_sec < 0 || time.tv_nsec < 0 || time.tv_nsec >= 1000000000) return NEVER;
  return time.tv_sec > INT32_MAX ? INT64_MAX : time.tv_sec * 1000 + time.tv_nsec / 1000000 + 1;
}

/* Leaves `value` alone if the descriptor is no socket. */
static void read_socket_option(pid_t thread, int fd, int option, void *value, socklen_t bytes) {
  int process = syscall(SYS_PIDFD_OPEN, proc_number(thread, "status", "Tgid: %lld"), 0);
  int copy = syscall(SYS_PIDFD_GETFD, process, fd, 0);
  getsockopt(copy, SOL_SOCKET, option, value, &bytes);
  close(copy);
  close(process);
}

static int64_t socket_timeout_ms(pid_t thread, int fd, int option) {
  struct timeval time = {0};
  read_socket_option(thread, fd, option, &time, sizeof time);
  return time.tv_sec || time.tv_usec ? time.tv_sec * 1000 + time.tv_usec / 1000 + 1 : NEVER;
}

/*
 * After an earlier stop, a thread waits in restart_syscall with the arguments of the call that it continues. Only four calls
 * are continued in that way, and their arguments nearly always tell them apart.
 */
static int continued_call(pid_t thread, const Registers *r) {
  enum { MIN_ADDRESS = 1 << 21 };
  if ((int64_t)r->rdi < MIN_ADDRESS) return timespec_ms(thread, r->rdx) == NEVER ? SYS_poll : SYS_clock_nanosleep;
  int operation = r->rsi & FUTEX_CMD_MASK;
  if ((operation == FUTEX_WAIT || operation == FUTEX_WAIT_BITSET) && timespec_ms(thread, r->r10) != NEVER) {
    uint32_t word;
    return peek(thread, r->rdi, &word, sizeof word) && word == (uint32_t)r->rdx ? SYS_futex : UNKNOWN;
  }
  if (r->rsi >= MIN_ADDRESS) return SYS_nanosleep;
  return r->rsi > 0 || timespec_ms(thread, r->rdi) == NEVER ? SYS_poll : UNKNOWN;
}

typedef struct {
  bool is_repeatable;
  /* Counted from the start of the call, or NEVER. */
  int64_t timeout_ms;
  long result_at_timeout;
} Wait;

/* A sleep that reports the time that is left goes on with that. */
static Wait sleep_wait(pid_t thread, unsigned long long *duration, uint64_t left) {
  if (left) *duration = left;
  return (Wait){true, left ? NEVER : timespec_ms(thread, *duration), 0};
}

/* The calls of signal(7) that a stop interrupts, and those with a restart block. */
static Wait wait_of(pid_t thread, int call, Registers *r) {
  switch (call) {
    case SYS_nanosleep: return sleep_wait(thread, &r->rdi, r->rsi);
    case SYS_clock_nanosleep: return sleep_wait(thread, &r->rdx, r->r10);
    case SYS_poll: return (Wait){true, (int)r->rdx, 0};
    case SYS_epoll_wait:
    case SYS_epoll_pwait: return (Wait){true, (int)r->r10, 0};
    case SYS_EPOLL_PWAIT2: return (Wait){true, timespec_ms(thread, r->r10), 0};
    case SYS_io_getevents: return (Wait){true, timespec_ms(thread, r->r8), 0};
    case SYS_rt_sigtimedwait: return (Wait){true, timespec_ms(thread, r->rdx), -EAGAIN};
    case SYS_semtimedop: return (Wait){true, timespec_ms(thread, r->r10), -EAGAIN};
    case SYS_futex: {
      bool is_relative = (int)(r->rsi & FUTEX_CMD_MASK) == FUTEX_WAIT;
      return (Wait){true, is_relative ? timespec_ms(thread, r->r10) : NEVER, -ETIMEDOUT};
    }
    case SYS_accept: case SYS_accept4: case SYS_read: case SYS_readv: case SYS_preadv2: case SYS_recvfrom: case SYS_recvmsg: case SYS_recvmmsg:
      return (Wait){true, socket_timeout_ms(thread, r->rdi, SO_RCVTIMEO), -EAGAIN};
    case SYS_write: case SYS_writev: case SYS_pwritev2: case SYS_sendto: case SYS_sendmsg: case SYS_sendmmsg: case SYS_sendfile:
      return (Wait){true, socket_timeout_ms(thread, r->rdi, SO_SNDTIMEO), -EAGAIN};
    case SYS_connect:
    case SYS_semop: return (Wait){true, NEVER, 0};
    default: return (Wait){false, NEVER, 0};
  }
}

/* A file server is not asked. */
static struct statx status_of(pid_t thread, int fd) {
  char path[48];
  struct statx status = {0};
  snprintf(path, sizeof path, "/proc/%d/fd/%d", thread, fd);
  statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE, &status);
  return status;
}

static bool is_pipe(pid_t thread, int fd) { return S_ISFIFO(status_of(thread, fd).stx_mode); }

/* /dev/zero and /dev/urandom fill any buffer, a terminal may wait for VMIN bytes, and a socket for SO_RCVLOWAT. */
static bool may_read_more(pid_t thread, const Registers *r) {
  struct statx status = status_of(thread, r->rdi);
  unsigned major = status.stx_rdev_major;
  if (S_ISCHR(status.stx_mode)) return major == MEMORY_DEVICES || major == PSEUDO_TERMINALS || (major == TERMINAL_ALIASES && status.stx_rdev_minor == 0);
  int minimum = 0;
  if (S_ISSOCK(status.stx_mode)) read_socket_option(thread, r->rdi, SO_RCVLOWAT, &minimum, sizeof minimum);
  return (long)r->rax < minimum;
}

/* Whether the call, which is about to return, might have transferred more without the stop. A copy into a pipe never waits for more room. */
static bool may_be_cut_short(pid_t thread, int call, const Registers *r) {
  if ((long)r->rax <= 0) return false;
  switch (call) {
    case SYS_write: case SYS_sendto: return r->rax < r->rdx;
    case SYS_writev: case SYS_sendmsg: case SYS_sendmmsg: case SYS_recvmmsg: return true;
    case SYS_pwritev2: return (long)r->r10 == -1 && !(r->r9 & RWF_NOWAIT);
    case SYS_read: case SYS_pread64: return r->rax < r->rdx && may_read_more(thread, r);
    case SYS_readv: case SYS_preadv: return may_read_more(thread, r);
    case SYS_preadv2: return !(r->r9 & RWF_NOWAIT) && may_read_more(thread, r);
    case SYS_recvfrom: return r->rax < r->rdx && (r->r10 & MSG_WAITALL || may_read_more(thread, r));
    case SYS_recvmsg: return r->rdx & MSG_WAITALL || may_read_more(thread, r);
    case SYS_getrandom: case SYS_io_getevents: case SYS_io_pgetevents: return r->rax < r->rsi;
    case SYS_sendfile: return r->rax < r->r10 && !is_pipe(thread, r->rdi);
    case SYS_splice: case SYS_copy_file_range: return r->rax < r->r8 && !is_pipe(thread, r->rdx);
    default: return false;
  }
}

/* A recvmmsg that is interrupted between two messages leaves that error in its socket, where it would fail the next call or CRIU. */
static void clear_interruption(pid_t thread, const Registers *r) {
  if (r->rax < (unsigned)r->rdx && !(r->r10 & (MSG_DONTWAIT | MSG_WAITFORONE))) read_socket_option(thread, r->rdi, SO_ERROR, &(int){0}, sizeof(int));
}

static bool has_transfer_tag(const Registers *r) { return (r->r11 & ~CALL_MASK) == TRANSFER_TAG && r->rcx == r->rip; }

bool wait_needs_entry(pid_t thread) {
  Registers r;
  if (ptrace(PTRACE_GETREGS, thread, 0, &r) < 0 || !may_be_cut_short(thread, r.orig_rax, &r)) return false;
  AddressSpace space = read_address_space(thread);
  bool is_wrapped = (int)r.orig_rax == SYS_write && !bypasses_wrappers(&space);
  free(space.regions);
  return !is_wrapped;
}

void wait_continue(pid_t thread, bool has_restart_block) {
  Registers r;
  if (ptrace(PTRACE_GETREGS, thread, 0, &r) < 0 || (int)r.orig_rax < 0) return;
  int call = r.orig_rax;
  if (may_be_cut_short(thread, call, &r)) {
    if (call == SYS_recvmmsg) clear_interruption(thread, &r);
    note_short_transfer(thread, STOPPED);
    r.r11 = TRANSFER_TAG | call;
    ptrace(PTRACE_SETREGS, thread, 0, &r);
  }
  long code = -(long)r.rax;
  uint64_t now = ticks_of(thread), since = r.orig_rax >> CODE_SHIFT ? r.orig_rax >> TIME_SHIFT : now;
  if (code == EINTR || (code == ERESTART_RESTARTBLOCK && !has_restart_block)) {
    if (call == SYS_restart_syscall) call = continued_call(thread, &r);
    Wait wait = wait_of(thread, call, &r);
    if (!wait.is_repeatable) return;
    /* Both times were rounded down. */
    int64_t waited_ms = ((int64_t)((now - since) & TIME_MASK) - 1) * TICK_MS;
    code = wait.timeout_ms >= 0 && waited_ms >= wait.timeout_ms ? -wait.result_at_timeout : ERESTARTNOHAND;
  } else if (code != ERESTARTNOHAND && code != ERESTARTSYS) return;
  uint64_t tag = code == ERESTARTNOHAND ? TAG_NOHAND : code == ERESTARTSYS ? TAG_SYS : 0;
  r.rax = -code;
  r.orig_rax = call;
  if (tag && are_tags_ignored()) r.orig_rax |= tag << CODE_SHIFT | (since & TIME_MASK) << TIME_SHIFT;
  ptrace(PTRACE_SETREGS, thread, 0, &r);
}

void wait_admit_signals(pid_t thread) {
  Registers r;
  uint16_t instruction;
  if (ptrace(PTRACE_GETREGS, thread, 0, &r) < 0) return;
  /* Release 0.5.0 set no tag. */
  if (has_transfer_tag(&r) || ((long)r.rax > 0 && r.rax < r.rdx)) note_short_transfer(thread, RELEASED);
  uint64_t tag = r.rax >> CODE_SHIFT;
  if (tag != TAG_NOHAND && tag != TAG_SYS) return;
  if (!peek(thread, r.rip, &instruction, sizeof instruction) || instruction != SYSCALL_INSTRUCTION) return;
  /* The task may come from a newer kernel. */
  if (!are_tags_ignored()) r.rax = (uint32_t)r.rax;
  if (deliverable_signals(thread)) {
    r.orig_rax = r.rax;
    r.rax = tag == TAG_NOHAND ? -ERESTARTNOHAND : -ERESTARTSYS;
    r.rip += SYSCALL_BYTES;
  }
  ptrace(PTRACE_SETREGS, thread, 0, &r);
}

/* Returns the former limit. */
static struct rlimit raise_limit(pid_t thread, int resource, rlim_t more) {
  struct rlimit former = {RLIM_INFINITY, RLIM_INFINITY};
  prlimit(thread, resource, NULL, &former);
  rlim_t raised = former.rlim_cur > RLIM_INFINITY - more ? RLIM_INFINITY : former.rlim_cur + more;
  prlimit(thread, resource, &(struct rlimit){raised, raised > former.rlim_max ? raised : former.rlim_max}, NULL);
  return former;
}

/* The transfer is short already, so the library is mapped even if the process has no free descriptor or address space. */
static uint64_t transfer_entry(const AddressSpace *space) {
  enum { SPARE_DESCRIPTORS = 64, LIBRARY_BYTES = 6 << 20 };
  struct rlimit files = raise_limit(space->thread, RLIMIT_NOFILE, SPARE_DESCRIPTORS), addresses = raise_limit(space->thread, RLIMIT_AS, LIBRARY_BYTES);
  uint64_t entry = library_entry(space, ADDED_CODE, TRANSFER_ENTRY) ?: library_entry(space, LIBRARY_CODE, TRANSFER_ENTRY);
  prlimit(space->thread, RLIMIT_NOFILE, &files, NULL);
  prlimit(space->thread, RLIMIT_AS, &addresses, NULL);
  return entry;
}

static bool runs_in(const Region *region, const Registers *r) { return region && r->rip >= region->start && r->rip < region->end; }

void wait_finish_transfer(pid_t thread) {
  Registers r;
  if (ptrace(PTRACE_GETREGS, thread, 0, &r) < 0 || !has_transfer_tag(&r)) return;
  r.r11 &= CALL_MASK;
  AddressSpace space = read_address_space(thread);
  /* The library makes a patched pread for the program, and never to finish a transfer. */
  bool is_finishing = r.r11 != SYS_pread64 && (runs_in(find_region(&space, LIBRARY_CODE), &r) || runs_in(find_region(&space, ADDED_CODE), &r));
  uint64_t entry = is_finishing ? 0 : transfer_entry(&space);
  free(space.regions);
  if (entry && !has_handler_to_run(thread)) r.rip = entry, r.orig_rax = -1;
  if (entry || is_finishing) note_short_transfer(thread, REDIRECTED);
  ptrace(PTRACE_SETREGS, thread, 0, &r);
}
#endif
