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

#define ENTRIES_MAGIC "DRVS entries 1"
/* Makes the call whose number is in rax, and corrects the CPU times in its result. */
#define CLOCK_ENTRY 16
/* Finishes the call whose number is in r11, and which has transferred rax bytes. */
#define TRANSFER_ENTRY 24
