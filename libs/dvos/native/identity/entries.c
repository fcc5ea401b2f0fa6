/* Leads from the entries of entries.h to functions in C. */
#include "library.h"

#ifdef __x86_64__
#include "entries.h"

#include <sys/mman.h>

#define QUOTED(value) #value
#define TEXT(value) QUOTED(value)
#define IF_CALL(name, label) "cmp $" TEXT(SYS_##name) ", %eax; je " #label "f\n"
/* Calls `function` with rax, the six arguments and r11. The 128 bytes below the stack pointer are the caller's. */
#define RETURN_THROUGH(function)                                                              \
  "lea -128(%rsp), %rsp; push %rcx\n"                                                         \
  "push %r9; push %r8; push %r10; push %rdx; push %rsi; push %rdi\n"                          \
  "mov %rax, %rdi; mov %rsp, %rsi; mov %r11, %rdx\n"                                          \
  "push %rbp; mov %rsp, %rbp; and $-16, %rsp; call " #function "; leave\n"                    \
  "pop %rdi; pop %rsi; pop %rdx; pop %r10; pop %r8; pop %r9\n"                                \
  "pop %rcx; lea 128(%rsp), %rsp; jmp *%rcx\n"

__asm__(".pushsection .text; .globl _start; .hidden _start\n"
        "_start: .asciz \"" ENTRIES_MAGIC "\"\n"
        ".org _start + " TEXT(CLOCK_ENTRY) "; jmp 1f\n"
        ".org _start + " TEXT(TRANSFER_ENTRY) "; jmp 2f\n"
        "1:\n" IF_CALL(clock_gettime, 3) IF_CALL(getrusage, 3) IF_CALL(times, 3) IF_CALL(wait4, 3) IF_CALL(waitid, 3)
        IF_CALL(open, 5) IF_CALL(openat, 5) IF_CALL(lseek, 5) IF_CALL(pread64, 5)
        "test $" TEXT(PROT_EXEC) ", %dl; jz 4f\n" IF_CALL(mmap, 3)
        /* Any other call is made by the program's own instruction. */
        "4: sub $2, %rcx; jmp *%rcx\n"
        "3:\n" RETURN_THROUGH(call_with_earlier_time)
        "5:\n" RETURN_THROUGH(call_with_stat_files)
        "2:\n" RETURN_THROUGH(finish_transfer)
        ".popsection");
#endif
