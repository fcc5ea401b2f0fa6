/*
 * A static program's dlopen loads a second C library, which the host's patches (../host/clock-patches.c) would reach only at the next
 * restore. So the program's mmap leads here, and the calls in new code are patched before that runs. The rules of entries.h apply.
 */
#include "library.h"

#ifdef __x86_64__
#include "entries.h"

#include <sys/mman.h>
#include <sys/stat.h>

enum { PAGE_BYTES = 4096, CODE = PROT_READ | PROT_EXEC, DATA = PROT_READ | PROT_WRITE, JUMP = 0xe9 };
/* A jump reaches 2 GiB. */
static const long REACH = INT32_MAX - 2 * PAGE_BYTES;

/* A `mov` to eax, or the jump that replaces it. */
typedef struct __attribute__((packed)) {
  uint8_t operation;
  int32_t operand;
} Instruction;

typedef struct __attribute__((packed)) {
  Instruction load;
  uint16_t syscall;
} Call;

typedef struct __attribute__((packed)) {
  Instruction load;
  StubEnd end;
} Stub;

__attribute__((visibility("hidden"))) extern const char _start[];

static bool is_clock_call(const Call *call) { return call->load.operation == MOVE_TO_EAX && call->syscall == SYSCALL_INSTRUCTION && is_clock_number(call->load.operand); }

static bool is_in_reach(const void *from, const void *to) { return __builtin_labs((long)to - (long)from) < REACH; }

/* The kernel takes an address as a hint, and chooses any other if that is in use. */
static Stub *map_page_near(const void *code) {
  for (long distance = PAGE_BYTES; distance < REACH; distance *= 2) {
    long page = KERNEL(mmap, (long)code - distance, PAGE_BYTES, DATA, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    if (page < 0) continue;
    if (is_in_reach(code, (void *)page)) return (Stub *)page;
    KERNEL(munmap, page, PAGE_BYTES);
  }
  return NULL;
}

/* Each call gets a page of its own, since a C library has only a handful. */
static void patch(Call *call) {
  Stub *stub = map_page_near(call);
  if (!stub) return;
  *stub = (Stub){call->load, STUB_END((uint64_t)(call + 1), (uint64_t)_start + CLOCK_ENTRY)};
  long first = (long)call & -PAGE_BYTES, bytes = (long)(call + 1) - first;
  if (KERNEL(mprotect, (long)stub, PAGE_BYTES, CODE) < 0 || KERNEL(mprotect, first, bytes, DATA) < 0) return;
  call->load = (Instruction){JUMP, (long)stub - (long)(&call->load + 1)};
  KERNEL(mprotect, first, bytes, CODE);
}

long map_patched(const long arguments[6]) {
  long start = call_kernel(SYS_mmap, arguments);
  struct stat file;
  if (start < 0 || (int)arguments[2] != CODE || (arguments[3] & (MAP_TYPE | MAP_ANONYMOUS)) != MAP_PRIVATE) return start;
  if (KERNEL(fstat, arguments[4], (long)&file) < 0) return start;
  /* A loader's first mapping may reach past the end of the file. */
  long left = file.st_size - arguments[5], bytes = arguments[1] < left ? arguments[1] : left;
  for (long at = 0; at + (long)sizeof(Call) <= bytes; at++) {
    if (is_clock_call((Call *)(start + at))) patch((Call *)(start + at));
  }
  return start;
}
#endif
