/* Runs one system call in a thread that its tracer has stopped at the end of another, and leaves its registers and memory as they were. */
#include "stopped-task.h"

#include <elf.h>
#include <errno.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/user.h>
#include <sys/wait.h>

typedef struct user_regs_struct Registers;

/* Older headers lack these. */
enum { GET_SIGNAL_MASK = 0x420a, SET_SIGNAL_MASK = 0x420b };
enum { MAX_DATA_BYTES = 256, MAX_VDSO_PAGES = 8, PAGE_BYTES = 4096 };

#ifdef __x86_64__
static const uint8_t INSTRUCTION[] = {0x0f, 0x05};
enum { INSTRUCTION_ALIGNMENT = 1 };
static uint64_t stack_of(const Registers *r) { return r->rsp; }
static long result_of(const Registers *r) { return r->rax; }
static void set_call(Registers *r, uint64_t address, long number, const long values[6]) {
  r->rip = address, r->orig_rax = -1, r->rax = number;
  r->rdi = values[0], r->rsi = values[1], r->rdx = values[2], r->r10 = values[3], r->r8 = values[4], r->r9 = values[5];
}
#else
static const uint8_t INSTRUCTION[] = {0x01, 0x00, 0x00, 0xd4};
enum { INSTRUCTION_ALIGNMENT = 4 };
static uint64_t stack_of(const Registers *r) { return r->sp; }
static long result_of(const Registers *r) { return r->regs[0]; }
static void set_call(Registers *r, uint64_t address, long number, const long values[6]) {
  r->pc = address, r->regs[8] = number;
  memcpy(r->regs, values, 6 * sizeof *values);
}
#endif

static bool access_registers(int request, pid_t process, Registers *registers) {
  return ptrace(request, process, (void *)NT_PRSTATUS, &(struct iovec){registers, sizeof *registers}) == 0;
}

static bool access_memory(__typeof__(process_vm_readv) *transfer, pid_t process, uint64_t address, const void *local, size_t bytes) {
  return transfer(process, &(struct iovec){(void *)local, bytes}, 1, &(struct iovec){(void *)address, bytes}, 1, 0) == (ssize_t)bytes;
}

/* Every vDSO contains the instruction, so no code of the process has to be overwritten. Returns its address, or 0. */
static uint64_t find_instruction(pid_t process) {
  uint64_t vdso = auxiliary_value(process, AT_SYSINFO_EHDR);
  uint8_t code[PAGE_BYTES];
  for (uint64_t page = vdso; page < vdso + MAX_VDSO_PAGES * PAGE_BYTES; page += PAGE_BYTES) {
    if (!access_memory(process_vm_readv, process, page, code, sizeof code)) break;
    for (size_t at = 0; at + sizeof INSTRUCTION <= sizeof code; at += INSTRUCTION_ALIGNMENT) {
      if (memcmp(code + at, INSTRUCTION, sizeof INSTRUCTION) == 0) return page + at;
    }
  }
  return 0;
}

/* Continues to the call's entry, and then to its exit. A pending SIGSTOP cannot be blocked, so it is sent again afterwards. */
static bool run_call(pid_t process) {
  bool must_stop = false;
  for (int stops = 0, status; stops < 2;) {
    if (ptrace(PTRACE_SYSCALL, process, NULL, NULL) < 0 || waitpid(process, &status, __WALL) < 0 || !WIFSTOPPED(status)) return false;
    if (status >> 16) continue;
    if (WSTOPSIG(status) == SIGSTOP) must_stop = true;
    else if ((WSTOPSIG(status) & 0x7f) == SIGTRAP) stops++;
    else return false;
  }
  return !must_stop || kill(process, SIGSTOP) == 0;
}

long remote_call(pid_t process, long number, long first, long second, long third, const void *data, size_t bytes) {
  return remote_call_with(process, number, (long[6]){first, second, third}, data, bytes, NULL);
}

long remote_call_with(pid_t process, long number, const long arguments[6], const void *data, size_t bytes, void *changed) {
  Registers saved, registers;
  uint8_t covered[MAX_DATA_BYTES];
  uint64_t instruction = find_instruction(process), mask, all = ~0ULL;
  if (!instruction || bytes > sizeof covered || !access_registers(PTRACE_GETREGSET, process, &saved)) return -ESRCH;
  uint64_t stack = stack_of(&saved);
  if (!access_memory(process_vm_readv, process, stack, covered, bytes) || !access_memory(process_vm_writev, process, stack, covered, bytes)) return -ESRCH;
  registers = saved;
  long values[6];
  for (int at = 0; at < 6; at++) values[at] = arguments[at] == DATA_ADDRESS ? (long)stack : arguments[at];
  set_call(&registers, instruction, number, values);
  bool has_run = ptrace((int)GET_SIGNAL_MASK, process, sizeof mask, &mask) == 0 && ptrace((int)SET_SIGNAL_MASK, process, sizeof all, &all) == 0 &&
                 access_memory(process_vm_writev, process, stack, data, bytes) && access_registers(PTRACE_SETREGSET, process, &registers) && run_call(process) &&
                 access_registers(PTRACE_GETREGSET, process, &registers) && (!changed || access_memory(process_vm_readv, process, stack, changed, bytes));
  bool is_reset = has_run && access_memory(process_vm_writev, process, stack, covered, bytes) && access_registers(PTRACE_SETREGSET, process, &saved) &&
                  ptrace((int)SET_SIGNAL_MASK, process, sizeof mask, &mask) == 0;
  return is_reset ? result_of(&registers) : -EFAULT;
}
