/*
 * How a process enters the library without the loader's help, on x86-64. The host maps the library's first segment into it, and
 * makes it jump there in place of a system call (host/injection.c). So that code uses no relocation, thread-local variable or vector
 * register, and little stack, as a goroutine has only some hundred bytes to spare.
 *
 * The ELF header's entry point is the magic, and the entries follow it. Each takes the call's arguments in their usual registers and
 * the address after the `syscall` instruction in rcx. Like a system call, it changes only rax, rcx and r11, and also the flags.
 * Checkpoints contain the library, so this is a stored format.
 */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <sys/syscall.h>

#define ENTRIES_MAGIC "DRVS entries 1"
/* Makes the call whose number is in rax, and corrects the CPU times in its result or in /proc. It patches the code that mmap maps. */
#define CLOCK_ENTRY 16
/* Finishes the call whose number is in r11, and which has transferred rax bytes. */
#define TRANSFER_ENTRY 24

enum { MOVE_TO_EAX = 0xb8, SYSCALL_INSTRUCTION = 0x050f };

static inline bool is_clock_number(uint32_t number) {
  return number == SYS_clock_gettime || number == SYS_getrusage || number == SYS_times || number == SYS_wait4;
}

/* The instructions with which a stub goes to an entry. */
typedef struct __attribute__((packed)) {
  uint8_t move_to_rcx[2];
  uint64_t return_address;
  uint8_t move_to_r11[2];
  uint64_t entry;
  uint8_t jump_to_r11[3];
} StubEnd;
#define STUB_END(return_address, entry) {{0x48, 0xb9}, return_address, {0x49, 0xbb}, entry, {0x41, 0xff, 0xe3}}
