/*
 * The library that every dynamic program of a task preloads (docs/internals/linux-identity.md).
 *
 * It serves any version of glibc or musl, and is called from allocators, sanitizers and signal handlers. So it links to no library,
 * has no constructor, takes no lock and allocates nothing.
 */
#pragma once
#undef _FORTIFY_SOURCE
#define _GNU_SOURCE
#include "table.h"

#include <errno.h>
#include <sys/syscall.h>
#include <sys/types.h>

/* A dynamic program need not have a C library. */
#pragma weak __errno_location
#pragma GCC visibility push(hidden)

extern Table table;

#define PER_THREAD static __thread __attribute__((tls_model("initial-exec")))

/* Defines the exported function `name` as `wrap_NAME`, which cannot conflict with the declarations of any C library's headers. */
#define WRAPPER(type, name, ...)                                                       \
  __attribute__((visibility("default"))) type wrap_##name(__VA_ARGS__) __asm__(#name); \
  type wrap_##name(__VA_ARGS__)

/*
 * For a name that a program's own library may use for something else, such as `times`. Only references to glibc's version of it
 * reach the wrapper. musl ignores such symbols, so it has a build without them.
 */
#ifdef FOR_MUSL
#define VERSIONED_WRAPPER WRAPPER
#else
#ifdef __x86_64__
#define FIRST_VERSION "GLIBC_2.2.5"
#else
#define FIRST_VERSION "GLIBC_2.17"
#endif
#define VERSIONED_WRAPPER(type, name, ...)                                                     \
  __asm__(".symver drvs_" #name ", " #name "@" FIRST_VERSION);                                 \
  __attribute__((visibility("default"))) type wrap_##name(__VA_ARGS__) __asm__("drvs_" #name); \
  type wrap_##name(__VA_ARGS__)
#endif

/* The function that a program would call without this library; NULL if there is none. */
#define NEXT_AS(type, name)                            \
  ({                                                   \
    static void *volatile found = (void *)-1;          \
    if (found == (void *)-1) found = find_next(#name); \
    (type) found;                                      \
  })
#define NEXT(name) NEXT_AS(__typeof__(&wrap_##name), name)

static inline uint32_t read_counter(const volatile uint32_t *counter) {
  __asm__ volatile("" ::: "memory");
  uint32_t value = *counter;
  __asm__ volatile("" ::: "memory");
  return value;
}

static inline uint32_t generation(void) { return read_counter(&table.generation); }

/* The value of `call`, which must have no side effect. `correction` may change `result`. A restore between the two repeats both. */
#define CORRECTED(call, correction)             \
  ({                                            \
    long result;                                \
    uint32_t before;                            \
    do {                                        \
      before = generation();                    \
      result = (call);                          \
      if (before && result != -1) (correction); \
    } while (before != generation());           \
    result;                                     \
  })

/* Returns a negative error number on failure, and leaves errno alone. */
static inline long call_kernel(long number, const long arguments[6]) {
#ifdef __x86_64__
  register long fourth __asm__("r10") = arguments[3], fifth __asm__("r8") = arguments[4], sixth __asm__("r9") = arguments[5];
  __asm__ volatile("syscall" : "+a"(number) : "D"(arguments[0]), "S"(arguments[1]), "d"(arguments[2]), "r"(fourth), "r"(fifth), "r"(sixth) : "rcx", "r11", "memory");
  return number;
#else
  register long x8 __asm__("x8") = number, x0 __asm__("x0") = arguments[0], x1 __asm__("x1") = arguments[1], x2 __asm__("x2") = arguments[2];
  register long x3 __asm__("x3") = arguments[3], x4 __asm__("x4") = arguments[4], x5 __asm__("x5") = arguments[5];
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5) : "memory");
  return x0;
#endif
}
#define KERNEL(name, ...) call_kernel(SYS_##name, (long[6]){__VA_ARGS__})

static inline long with_errno(long result) {
  if (result < 0) errno = -result;
  return result < 0 ? -1 : result;
}

/* The rest of `text` if it begins with `prefix`; otherwise NULL. */
static inline const char *after(const char *text, const char *prefix) {
  while (*prefix) {
    if (*text++ != *prefix++) return NULL;
  }
  return text;
}

/* loader.c */
void *find_next(const char *name);
bool is_musl(void);
/* Whether this code belongs to a library with this file name. */
bool is_in_library(const void *code, const char *name);

/* files.c */
struct stat;
void correct_status(struct stat *status);

/* cpu-time.c */
bool is_gone(const Row *row);
/* For CLOCK_ENTRY of entries.h. */
long call_with_earlier_time(int number, const long arguments[6]);

/* late-code.c */
/* An mmap that leads the clock calls in a file's code to CLOCK_ENTRY. Only for x86-64. */
long map_patched(const long arguments[6]);

/* transfers.c */
/* For TRANSFER_ENTRY of entries.h. Returns the call's whole result. */
long finish_transfer(long done, const long arguments[6], long number);
/* Whether a stop since `table.short_transfers` was `before` may have ended this thread's call, and no signal would have. */
bool is_ended_by_stop(uint32_t before);

/* transfer-wrappers.c */
long finish_if_short(long done, const long arguments[6], long number);
/* The whole result of `call`, which makes the system call `number` with these arguments. */
#ifdef TRACER_FINISHES_TRANSFERS
#define FINISHED(call, number, ...) (call)
#else
#define FINISHED(call, number, ...)                                                                    \
  ({                                                                                                   \
    uint32_t before = read_counter(&table.short_transfers);                                            \
    long done = (call);                                                                                \
    done > 0 && is_ended_by_stop(before) ? finish_if_short(done, (long[6]){__VA_ARGS__}, number) : done; \
  })
#endif

/* proc-stat.c */
/* Whether the row's pid now belongs to a later process or thread. */
bool is_reused(const Row *row);
/* For CLOCK_ENTRY of entries.h. Only for x86-64. */
long call_with_stat_files(int number, const long arguments[6]);

#pragma GCC visibility pop
