/*
 * Finds the places where a program asks the kernel for CPU time, and replaces the first instruction of each with a jump to a stub.
 * The stub repeats the instructions that precede `syscall`, and jumps to the library. Only the process's private copy of the code
 * changes. The patches stay through later moves and forks, except in the vDSO, which each restore replaces.
 */
#include "injection.h"

#ifndef __x86_64__
void patch_clock_calls(pid_t process) { (void)process; }
/* identity-risks.ts keeps all such programs in place. */
const char *clock_patch_gap(pid_t process) { return (void)process, NULL; }
#else
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/user.h>
#include <unistd.h>

enum { MOVE_CONSTANT = 0xc7, THREAD_PREFIX = 0x64, JUMP = 0xe9, JUMP_BYTES = 5, STUB_BYTES = 64, CHUNK_BYTES = 1 << 18 };
/* How far before `syscall` the load of a constant number, and the start of the C library's `syscall`, may lie. */
enum { MAX_LEAD_BYTES = 24, MAX_SHUFFLE_BYTES = 128 };
/* Such as /proc/self/task/%ld/schedstat. Less than the overlap of two chunks. */
enum { MAX_PATH_BYTES = 64 };
enum { PUSH_CONSTANT = 0x6a, CALL = 0xe8 };
/* The ways in which a patched process can still read the kernel's own counters. */
enum { CODE_GAP = 1, PROC_GAP = 2, WAIT4_GAP = 4 };
/* Both together are a PROC_GAP: the program may join a path from "/proc", and open that in a call which is not patched. */
enum { NAMES_PROC = 8, HAS_CANCELLABLE_CALL = 16 };
/* In place of a lead's length. */
enum { UNPATCHABLE = -1 };
/* A jump reaches 2 GiB. */
static const int64_t REACH = INT32_MAX - 2 * PAGE_BYTES;

/* What precedes `syscall` in Go's function that makes any call, since 1.18. */
static const uint8_t GO_LEAD[] = {0x49, 0x89, 0xf2, 0x48, 0x89, 0xfa, 0x48, 0x89, 0xce, 0x48, 0x89, 0xdf};
/* The C library's `syscall` shifts its arguments: rdi to rax, r8 to r10, and r9 to r8. */
static const uint8_t SHUFFLE[][3] = {{0x48, 0x89, 0xf8}, {0x4d, 0x89, 0xc2}, {0x4d, 0x89, 0xc8}};
/* glibc 2.41 takes the number of a cancellable call from the stack while there is one thread, as Go did for any call before 1.18. An offset follows. */
static const uint8_t STACK_LEAD[] = {0x48, 0x8b, 0x44, 0x24};
/* musl's fopen may have the number in a register. It adds O_LARGEFILE to esi. */
static const uint8_t FOPEN_LEAD[] = {0x81, 0xce, 0x00, 0x80, 0x00, 0x00};
/* The end of musl's and glibc's function for calls that another thread may cancel. A cancellation misses a thread that is in a stub. */
static const uint8_t CANCELLABLE_LEAD[] = {0x4c, 0x89, 0x5c, 0x24, 0x08};

/* The process that is being patched, and its latest patch. */
static AddressSpace space;
/* BusyBox starts no thread, so all its calls can be patched. */
static bool is_busybox;
static int memory;
static uint64_t entry;
static struct {
  uint64_t start, bytes, stub;
} lead;

/* The length of a mov, movsxd, lea or xor that does not depend on its own address; otherwise 0. */
static size_t movable_length(const uint8_t *code) {
  if (code[0] > MOVE_TO_EAX && code[0] < MOVE_TO_EAX + 8) return 1 + sizeof(uint32_t);
  size_t at = code[0] == THREAD_PREFIX;
  at += (code[at] & 0xf0) == 0x40;
  size_t constant = code[at] == MOVE_CONSTANT ? sizeof(uint32_t) : 0;
  if (!memchr("\x31\x63\x89\x8b\x8d\xc7", code[at++], 6)) return 0;
  unsigned mode = code[at] >> 6, base = code[at] & 7;
  at++;
  if (mode == 0 && base == 5) return 0;
  if (mode != 3 && base == 4) base = code[at++] & 7;
  return at + (mode == 1 ? 1 : mode == 2 || (mode == 0 && base == 5) ? 4 : 0) + constant;
}

/* The constant that the instruction loads into eax; otherwise -1. */
static uint32_t loaded_number(const uint8_t *code) {
  uint32_t number;
  memcpy(&number, code + 1, sizeof number);
  /* After a prefix the same bytes load r8, and in a store of a constant the first one is an offset. */
  bool is_offset = (code[-2] == MOVE_CONSTANT && (code[-1] & 0xf8) == 0x40) || (code[-3] == MOVE_CONSTANT && code[-2] == 0x44);
  return code[0] != MOVE_TO_EAX || code[-1] == 0x41 || code[-1] == 0x49 || is_offset ? UINT32_MAX : number;
}

/* These open a file in /proc, or read it again from its beginning. */
static inline bool is_file_number(uint32_t number) {
  return number == SYS_open || number == SYS_openat || number == SYS_lseek || number == SYS_pread64;
}

static bool loads_clock_call(const uint8_t *code) {
  uint32_t number = loaded_number(code);
  /* The library patches the code that the program maps later (../identity/late-code.c). */
  return is_clock_number(number) || (number == SYS_mmap && memcmp(code + JUMP_BYTES, "\x0f\x05", SYSCALL_BYTES) == 0);
}

/* Follows the instructions from `next` on. A call, a jump or a return leads elsewhere, and so does an earlier patch. */
static int follow_to_call(const uint8_t *next, const uint8_t *call, int length) {
  for (; next < call && movable_length(next); next += movable_length(next)) {
    if (call - next >= JUMP_BYTES) length = call - next;
  }
  if (next == call) return length;
  return next > call || memchr("\xb8\xc3\xe8\xe9\xeb\xff", *next, 6) || memcmp(next, "\x0f\x05", SYSCALL_BYTES) == 0 ? 0 : UNPATCHABLE;
}

/* How many bytes before the `syscall` at `call` move to a stub; 0 if it is left alone. */
static int lead_length(const uint8_t *call, bool is_c_wrapped) {
  if (memcmp(call - sizeof GO_LEAD, GO_LEAD, sizeof GO_LEAD) == 0) return sizeof GO_LEAD;
  if (memcmp(call - JUMP_BYTES, STACK_LEAD, sizeof STACK_LEAD) == 0) return JUMP_BYTES;
  if (is_c_wrapped) return 0;
  if (is_busybox && memcmp(call - JUMP_BYTES, CANCELLABLE_LEAD, JUMP_BYTES) == 0) return JUMP_BYTES;
  for (int bytes = JUMP_BYTES; bytes < MAX_LEAD_BYTES; bytes++) {
    /* These numbers are common constants, so only one that leads straight to the call counts. */
    if (is_file_number(loaded_number(call - bytes)) && follow_to_call(call - bytes + JUMP_BYTES, call, bytes) > 0) return bytes;
    if (memcmp(call - bytes, FOPEN_LEAD, sizeof FOPEN_LEAD) == 0 && follow_to_call(call - bytes + sizeof FOPEN_LEAD, call, bytes) > 0) return bytes;
    if (!loads_clock_call(call - bytes)) continue;
    /* The load itself is replaced, since a loop that repeats the call cannot lead past it. */
    int length = follow_to_call(call - bytes + JUMP_BYTES, call, bytes);
    return length > 0 ? bytes : length;
  }
  const uint8_t *moves[3];
  for (int at = 0; at < 3; at++) {
    if (!(moves[at] = memmem(call - MAX_SHUFFLE_BYTES, MAX_SHUFFLE_BYTES, SHUFFLE[at], sizeof *SHUFFLE))) return 0;
  }
  for (const uint8_t *later; (later = memmem(*moves + 1, call - *moves - 1, *SHUFFLE, sizeof *SHUFFLE));) *moves = later;
  return follow_to_call(*moves, call, 0);
}

static int64_t distance(uint64_t address) { return llabs((int64_t)(address - lead.start)); }

static void refresh_space(void) {
  free(space.regions);
  space = read_address_space(space.thread);
}

/* The nearest free page that lies directly below a region which does not grow; 0 if none is in reach. */
static uint64_t nearest_free_page(void) {
  uint64_t nearest = 0;
  for (size_t at = 0; at < space.count; at++) {
    uint64_t page = space.regions[at].start - PAGE_BYTES;
    if (space.regions[at].kind == GROWING_REGION || (at > 0 && space.regions[at - 1].end > page)) continue;
    if (distance(page) < (nearest ? distance(nearest) : REACH)) nearest = page;
  }
  return nearest;
}

/* The address of a slot that is empty or has this stub already; 0 if there is none. */
static uint64_t slot_for(const uint8_t stub[STUB_BYTES]) {
  static const uint8_t EMPTY[PAGE_BYTES];
  uint8_t page[PAGE_BYTES];
  for (const Region *region = space.regions; region < space.regions + space.count; region++) {
    if (region->kind != STUB_PAGE || distance(region->start) >= REACH || pread(memory, page, sizeof page, region->start) != sizeof page) continue;
    for (size_t at = 0; at < sizeof page; at += STUB_BYTES) {
      if (page[at] == 0 || memcmp(page + at, stub, STUB_BYTES) == 0) return region->start + at;
    }
  }
  uint64_t address = nearest_free_page();
  if (!address || !map_stub_page(space.thread, address)) return 0;
  refresh_space();
  return pwrite(memory, EMPTY, sizeof EMPTY, address) == sizeof EMPTY ? address : 0;
}

/* A thread that has passed the new jump, such as one that is about to repeat its call, goes on in the stub. */
static void move_to_stub(pid_t thread) {
  struct user_regs_struct r;
  if (ptrace(PTRACE_GETREGS, thread, 0, &r) < 0 || r.rip <= lead.start || r.rip > lead.start + lead.bytes) return;
  r.rip += lead.stub - lead.start;
  ptrace(PTRACE_SETREGS, thread, 0, &r);
}

static void patch(uint64_t start, const uint8_t *code, size_t bytes) {
  if (!entry) {
    if (!(entry = library_entry(&space, LIBRARY_CODE, CLOCK_ENTRY))) return;
    refresh_space();
  }
  uint8_t stub[STUB_BYTES] = {0}, jump[JUMP_BYTES] = {JUMP};
  StubEnd end = STUB_END(start + bytes + SYSCALL_BYTES, entry);
  memcpy(mempcpy(stub, code, bytes), &end, sizeof end);
  lead.start = start, lead.bytes = bytes;
  if (!(lead.stub = slot_for(stub)) || pwrite(memory, stub, sizeof stub, lead.stub) != sizeof stub) return;
  memcpy(jump + 1, &(int32_t){lead.stub - start - JUMP_BYTES}, sizeof(int32_t));
  if (pwrite(memory, jump, sizeof jump, start) == sizeof jump) for_each_thread(space.thread, move_to_stub);
}

/* glibc 2.41 pushes the number of wait4, and calls the function that makes every cancellable call. No patch could correct its result. */
static bool has_cancellable_wait4(const uint8_t *code, size_t bytes) {
  enum { NEAR = 12 };
  for (const uint8_t *push = code; (push = memmem(push, code + bytes - push, (uint8_t[]){PUSH_CONSTANT, SYS_wait4}, 2)); push++) {
    if (push + NEAR > code + bytes) break;
    bool clears_r8_and_r9 = memmem(push - NEAR, 2 * NEAR, "\x45\x31\xc0", 3) && memmem(push - NEAR, 2 * NEAR, "\x45\x31\xc9", 3);
    if (clears_r8_and_r9 && memchr(push, CALL, NEAR)) return true;
  }
  return false;
}

static bool begins_with(const uint8_t *text, const char *start) { return strncmp((const char *)text, start, strlen(start)) == 0; }

/* The length of what may stand for a process or its thread in a path: self, task, or a format such as %ld. */
static size_t process_part_length(const uint8_t *text) {
  if (begins_with(text, "self") || begins_with(text, "task")) return strlen("self");
  if (begins_with(text, "thread-self")) return strlen("thread-self");
  if (*text != '%') return 0;
  size_t length = 1 + strspn((const char *)text + 1, "lz");
  return text[length] && strchr("dius", text[length]) ? length + 1 : 0;
}

/*
 * Looks for the path of a process's `stat` or `schedstat`, as in /proc/%d/stat, and for a path that the program completes later, as
 * /proc/ or /proc/%d/%s. Go's and Rust's strings have no end mark. The text has one.
 */
static bool has_stat_path(const uint8_t *text, size_t bytes) {
  for (const uint8_t *found = text; (found = memmem(found, text + bytes - found, "/proc/", strlen("/proc/"))); found++) {
    const uint8_t *start = found + strlen("/proc/"), *rest = start;
    for (size_t length; (length = process_part_length(rest) ?: *rest == '/');) rest += length;
    /* The next chunk has all of it. */
    if (bytes == CHUNK_BYTES && found + MAX_PATH_BYTES > text + bytes) break;
    bool is_stat = begins_with(rest, "schedstat") || (begins_with(rest, "stat") && !begins_with(rest, "statm") && !begins_with(rest, "status"));
    /* musl's loader has /proc/ alone, to compare with. */
    if (rest > start ? !*rest || is_stat : !*rest && memmem(text, bytes, "/stat", sizeof "/stat")) return true;
  }
  return false;
}

/* Patches the region's calls, or with `is_trial` only looks at them. Returns the gaps that the patches leave. */
static unsigned patch_region(Region region, bool is_c_wrapped, bool is_trial) {
  /* `movable_length` may read a few bytes past a call. Zeros stand for what precedes the region. */
  static uint8_t buffer[MAX_SHUFFLE_BYTES + CHUNK_BYTES + 8];
  uint8_t *code = buffer + MAX_SHUFFLE_BYTES;
  unsigned gaps = 0;
  /* Chunks overlap, so that each call lies in one together with what precedes it. */
  for (uint64_t start = region.start, seen = 0; start + seen < region.end; seen = MAX_SHUFFLE_BYTES, start += CHUNK_BYTES - seen - 1) {
    ssize_t bytes = pread(memory, code, region.end - start < CHUNK_BYTES ? region.end - start : CHUNK_BYTES, start);
    if (bytes <= (ssize_t)seen) break;
    code[bytes] = 0;
    is_busybox = is_busybox || memmem(code, bytes, "BusyBox v", strlen("BusyBox v"));
    if (is_trial && has_stat_path(code, bytes)) gaps |= PROC_GAP;
    if (is_trial && memmem(code, bytes, "/proc", sizeof "/proc")) gaps |= NAMES_PROC;
    if (region.kind == CONSTANTS) continue;
    if (is_trial && !is_c_wrapped && has_cancellable_wait4(code, bytes)) gaps |= WAIT4_GAP;
    for (const uint8_t *call = code + seen; (call = memmem(call, code + bytes - call, "\x0f\x05", SYSCALL_BYTES)); call++) {
      int length = lead_length(call, is_c_wrapped);
      if (!is_c_wrapped && memcmp(call - JUMP_BYTES, CANCELLABLE_LEAD, JUMP_BYTES) == 0) gaps |= HAS_CANCELLABLE_CALL;
      if (length == 0) continue;
      lead.start = start + (call - length - code);
      if (length == UNPATCHABLE || region.kind == CHANGING_CODE || (is_trial && !nearest_free_page())) gaps |= CODE_GAP;
      else if (!is_trial) patch(lead.start, call - length, length);
    }
  }
  return gaps;
}

/* DRVS's own commands, as in task-processes.ts. They read no CPU time, and every task has one. */
static bool is_own_program(pid_t process) {
  char link[32], path[32] = "";
  snprintf(link, sizeof link, "/proc/%d/exe", process);
  if (readlink(link, path, sizeof path - 1) < 0) return false;
  return strcmp(path, "/.drvs/bin/drvs-init") == 0 || strstr(path, "/dev/shm/#") == path || strstr(path, "/dev/shm/.drvs-") == path;
}

/* All code is searched each time, since some may have been loaded after the last restore. */
static unsigned patch_process(pid_t process, bool is_trial) {
  if (is_own_program(process)) return 0;
  unsigned gaps = 0;
  AddressSpace before = read_address_space(process);
  if (bypasses_wrappers(&before)) {
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/mem", process);
    memory = open(path, O_RDWR | O_CLOEXEC);
    space = read_address_space(process);
    entry = 0, is_busybox = false;
    bool is_c_wrapped = find_region(&before, LIBRARY_DATA);
    for (const Region *region = before.regions; region < before.regions + before.count; region++) {
      bool is_code = region->kind == VDSO_CODE || region->kind == PROGRAM_CODE || region->kind == CHANGING_CODE;
      if (is_code || region->kind == CONSTANTS) gaps |= patch_region(*region, is_c_wrapped, is_trial);
    }
    free(space.regions);
    close(memory);
  }
  free(before.regions);
  return gaps;
}

static bool has_children(pid_t process) {
  for (size_t at = 0; at < process_count; at++) {
    if (proc_number(processes[at].host_pid, "status", "PPid: %lld") == process) return true;
  }
  return false;
}

void patch_clock_calls(pid_t process) { patch_process(process, false); }

const char *clock_patch_gap(pid_t process) {
  unsigned gaps = patch_process(process, true);
  if (gaps & CODE_GAP) return "code";
  if (is_busybox) return NULL;
  if (gaps & WAIT4_GAP && has_children(process)) return "wait4";
  return gaps & PROC_GAP || (gaps & NAMES_PROC && gaps & HAS_CANCELLABLE_CALL) ? "proc" : NULL;
}
#endif
