/*
 * Finds the places where a program asks the kernel for CPU time, and replaces the first instruction of each with a jump to a stub.
 * The stub repeats the instructions that precede `syscall`, and jumps to the library. Only the process's private copy of the code
 * changes. The patches stay through later moves and forks, except in the vDSO, which each restore replaces.
 */
#include "injection.h"

#ifndef __x86_64__
void patch_clock_calls(pid_t process) { (void)process; }
#else
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/user.h>
#include <unistd.h>

enum { MOVE_TO_EAX = 0xb8, JUMP = 0xe9, JUMP_BYTES = 5, MAX_LEAD_BYTES = 24, STUB_BYTES = 64, CHUNK_BYTES = 1 << 18 };
/* A jump reaches 2 GiB. */
static const int64_t REACH = INT32_MAX - 2 * PAGE_BYTES;

/* What precedes `syscall` in the functions that make any call: Go's since 1.18, and `syscall` of glibc. */
static const uint8_t GO_LEAD[] = {0x49, 0x89, 0xf2, 0x48, 0x89, 0xfa, 0x48, 0x89, 0xce, 0x48, 0x89, 0xdf};
static const uint8_t GLIBC_LEAD[] = {0x4d, 0x89, 0xc2, 0x4d, 0x89, 0xc8, 0x4c, 0x8b, 0x4c, 0x24, 0x08};

typedef struct __attribute__((packed)) {
  uint8_t move_to_rcx[2];
  uint64_t return_address;
  uint8_t move_to_r11[2];
  uint64_t entry;
  uint8_t jump_to_r11[3];
} StubEnd;

/* The process that is being patched, and its latest patch. */
static AddressSpace space;
static int memory;
static uint64_t entry;
static struct {
  uint64_t start, bytes, stub;
} lead;

/* The length of a mov, movsxd, lea or xor that does not depend on its own address; otherwise 0. */
static size_t movable_length(const uint8_t *code) {
  if (code[0] > MOVE_TO_EAX && code[0] < MOVE_TO_EAX + 8) return 1 + sizeof(uint32_t);
  size_t at = (code[0] & 0xf0) == 0x40;
  if (!memchr("\x31\x63\x89\x8b\x8d", code[at++], 5)) return 0;
  unsigned mode = code[at] >> 6, base = code[at] & 7;
  at++;
  if (mode == 3) return at;
  if (base == 4) base = code[at++] & 7;
  if (mode == 0) return base == 5 ? 0 : at;
  return at + (mode == 1 ? 1 : 4);
}

static bool loads_clock_call(const uint8_t *code) {
  uint32_t number;
  memcpy(&number, code + 1, sizeof number);
  /* With this prefix, the same bytes load r8. */
  if (code[0] != MOVE_TO_EAX || code[-1] == 0x41 || code[-1] == 0x49) return false;
  return number == SYS_clock_gettime || number == SYS_getrusage || number == SYS_times || number == SYS_wait4;
}

/* How many bytes before the `syscall` at `call` move to a stub; 0 if it is left alone. */
static size_t lead_length(const uint8_t *call, bool is_c_wrapped) {
  if (memcmp(call - sizeof GO_LEAD, GO_LEAD, sizeof GO_LEAD) == 0) return sizeof GO_LEAD;
  if (is_c_wrapped) return 0;
  if (memcmp(call - sizeof GLIBC_LEAD, GLIBC_LEAD, sizeof GLIBC_LEAD) == 0) return sizeof GLIBC_LEAD;
  for (size_t bytes = JUMP_BYTES; bytes < MAX_LEAD_BYTES; bytes++) {
    if (!loads_clock_call(call - bytes)) continue;
    const uint8_t *next = call - bytes + JUMP_BYTES;
    while (next < call && movable_length(next)) next += movable_length(next);
    return next == call ? bytes : 0;
  }
  return 0;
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
    if (!(entry = library_entry(&space, CLOCK_ENTRY))) return;
    refresh_space();
  }
  uint8_t stub[STUB_BYTES] = {0}, jump[JUMP_BYTES] = {JUMP};
  StubEnd end = {{0x48, 0xb9}, start + bytes + SYSCALL_BYTES, {0x49, 0xbb}, entry, {0x41, 0xff, 0xe3}};
  memcpy(mempcpy(stub, code, bytes), &end, sizeof end);
  lead.start = start, lead.bytes = bytes;
  if (!(lead.stub = slot_for(stub)) || pwrite(memory, stub, sizeof stub, lead.stub) != sizeof stub) return;
  memcpy(jump + 1, &(int32_t){lead.stub - start - JUMP_BYTES}, sizeof(int32_t));
  if (pwrite(memory, jump, sizeof jump, start) == sizeof jump) for_each_thread(space.thread, move_to_stub);
}

static void patch_region(Region region, bool is_c_wrapped) {
  /* `movable_length` may read a few bytes past a call. */
  static uint8_t code[CHUNK_BYTES + 8];
  /* Chunks overlap, so that each call lies in one together with what precedes it. */
  for (uint64_t start = region.start; start < region.end; start += CHUNK_BYTES - MAX_LEAD_BYTES - 1) {
    ssize_t bytes = pread(memory, code, region.end - start < CHUNK_BYTES ? region.end - start : CHUNK_BYTES, start);
    if (bytes <= MAX_LEAD_BYTES) return;
    for (const uint8_t *call = code + MAX_LEAD_BYTES; (call = memmem(call, code + bytes - call, "\x0f\x05", SYSCALL_BYTES)); call++) {
      size_t length = lead_length(call, is_c_wrapped);
      if (length) patch(start + (call - length - code), call - length, length);
    }
  }
}

/* DRVS's own commands, as in identity-risks.ts. They read no CPU time, and every task has one. */
static bool is_own_program(pid_t process) {
  char link[32], path[32] = "";
  snprintf(link, sizeof link, "/proc/%d/exe", process);
  if (readlink(link, path, sizeof path - 1) < 0) return false;
  return strcmp(path, "/.drvs/bin/drvs-init") == 0 || strstr(path, "/dev/shm/#") == path || strstr(path, "/dev/shm/.drvs-") == path;
}

void patch_clock_calls(pid_t process) {
  if (is_own_program(process)) return;
  AddressSpace before = read_address_space(process);
  if (bypasses_wrappers(&before)) {
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/mem", process);
    memory = open(path, O_RDWR | O_CLOEXEC);
    space = read_address_space(process);
    entry = 0;
    bool is_c_wrapped = find_region(&before, LIBRARY_DATA), is_patched = find_region(&before, STUB_PAGE);
    for (const Region *region = before.regions; region < before.regions + before.count; region++) {
      if (region->kind == VDSO_CODE || (region->kind == PROGRAM_CODE && !is_patched)) patch_region(*region, is_c_wrapped);
    }
    free(space.regions);
    close(memory);
  }
  free(before.regions);
}
#endif
