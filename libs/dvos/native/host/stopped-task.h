/* What the parts of CRIU's plugin share. They run inside CRIU, as the host's root, while it has every thread of the task stopped. */
#pragma once
#define _GNU_SOURCE
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

/* Some are also part of the library that CRIU preloads. */
#pragma GCC visibility push(hidden)

typedef struct {
  pid_t host_pid;
  /* Its pid inside the task. */
  pid_t pid;
} Process;

/* stopped-task.c */

/* The init comes first. Zombies are included. */
extern Process *processes;
extern size_t process_count;
bool list_processes(pid_t init);
/* 0 if the task has no such process. */
pid_t host_pid_of(pid_t pid);
void for_each_thread(pid_t process, void (*work)(pid_t thread));
/* `target` is the descriptor's link in /proc. */
void for_each_descriptor(void (*work)(const Process *process, int fd, const char *target));
/* Returns a descriptor of the same open file, or -1. */
int copy_descriptor(const Process *process, int fd);
/* An entry of the auxiliary vector, such as AT_PHDR; 0 if there is none. */
unsigned long auxiliary_value(pid_t process, unsigned long type);
/* The first number in a line of a file in /proc that matches `format`; 0 if there is none. */
long long proc_number(pid_t thread, const char *file, const char *format);
/* The path of a file in the checkpoint's folder (checkpoint-folder.ts), valid until the next call. */
const char *in_checkpoint(const char *name);
#define EMPTY_HASH 2166136261U
/* Adds bytes to an FNV-1a hash. */
unsigned add_to_hash(unsigned hash, const void *bytes, size_t count);

/* kernel-facts.c */

/* Runs `work` in one of the task's namespaces. */
bool in_namespace(const char *kind, void (*work)(void));
/* Writes the state that /proc does not show, as lines of `name<TAB>value` (task-snapshot.ts). */
bool write_kernel_facts(FILE *facts);
/* Sets the pid that the task's next process gets, unless `wanted` is 0. Returns the former one, or -1. */
pid_t exchange_next_pid(pid_t wanted);

/* terminals.c */

/* Describes the task's terminals in `facts`. With `takes_queues`, it also takes the unread input and output out of them. */
bool take_terminals(FILE *facts, bool takes_queues);
/* Puts back what `take_terminals` has taken, or what `load_terminals` has read. */
bool refill_terminals(void);
bool save_terminals(FILE *image);
bool load_terminals(FILE *image);

/* remote-call.c */

/* As an argument of `remote_call`: the address of a copy of `data` in the process. */
#define DATA_ADDRESS LONG_MIN
/* Makes a stopped thread call the kernel. Returns the call's result, or a negative error number. */
long remote_call(pid_t process, long number, long first, long second, long third, const void *data, size_t bytes);
/* `changed` gets the data as the call has left it, unless it is NULL. After -ESRCH the thread is untouched. */
long remote_call_with(pid_t process, long number, const long arguments[6], const void *data, size_t bytes, void *changed);

/* restore-hold.c */

/* Repairs the restored task, and returns when the agent releases it. Otherwise CRIU exits, which kills the task. */
void hold_restored_task(pid_t init);

#pragma GCC visibility pop
