/*
 * Leads a process into the identity library where its wrappers do not reach: in static programs and Go programs, and in calls that
 * have no wrapper (../identity/entries.h). The caller is the tracer of a stopped thread. Only for x86-64.
 */
#pragma once
#include "stopped-task.h"

#include "../identity/entries.h"

#include <stdint.h>

#pragma GCC visibility push(hidden)

enum { PAGE_BYTES = 4096, SYSCALL_BYTES = 2 };

typedef struct {
  uint64_t start, end;
  enum {
    OTHER_REGION,
    /* The stack or the heap. */
    GROWING_REGION,
    /* Private and not writable, with or without a file. */
    PROGRAM_CODE,
    /* A file's read-only data, directly after its code. */
    CONSTANTS,
    /* Writable or shared, so that a patch would not last or would reach others. */
    CHANGING_CODE,
    VDSO_CODE,
    LIBRARY_CODE,
    /* Of TRANSFERS_LIBRARY. */
    ADDED_CODE,
    /* Only the loader maps this part. */
    LIBRARY_DATA,
    /* A page from `map_stub_page`. */
    STUB_PAGE,
  } kind;
} Region;

typedef struct {
  pid_t thread;
  Region *regions;
  size_t count;
} AddressSpace;

/* injection.c */

/* The caller frees `regions`. */
AddressSpace read_address_space(pid_t thread);
/* The first one of this kind, or NULL. */
const Region *find_region(const AddressSpace *space, unsigned kind);
/* Whether the program's own system calls miss the library's wrappers. */
bool bypasses_wrappers(const AddressSpace *space);
/* The address of an entry in LIBRARY_CODE or ADDED_CODE, which is mapped if necessary. 0 if that fails, or if it has no entries. */
uint64_t library_entry(const AddressSpace *space, unsigned kind, int entry);
/* Maps an executable page, which only a tracer can write, at a free address. Its contents are arbitrary. */
bool map_stub_page(pid_t thread, uint64_t address);

/* clock-patches.c */

/* Makes a restored process that bypasses the wrappers read its CPU time through the library. All its threads are stopped. */
void patch_clock_calls(pid_t process);
/*
 * How the process could see its CPU time go back in spite of `patch_clock_calls`: "code", "proc" or "wait4" (identity-risks.ts).
 * NULL if it finds no such way. It changes nothing.
 */
const char *clock_patch_gap(pid_t process);

#pragma GCC visibility pop
