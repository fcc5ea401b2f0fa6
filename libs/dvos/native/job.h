/* The guest's part of jobs. The primary parses and decides (src/linux/slurm), and responds with actions to carry out. */
#pragma once
#include "request.h"

/* slurm.c: the command's conversation with the primary. */
extern char **slurm_arguments;
void slurm_answer(const char *kind, const char *path, const char *text);
void slurm_ask(char **fields, size_t count);
void slurm_forget(void);
/* Whether standard output and standard error are one pipe. */
bool slurm_has_one_pipe(void);

/* actions.c */
void actions_run(char **words);
/* Prints to the standard error that the command began with. */
void actions_say(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* limits.c. The first is for sbatch and srun, the second for a script or a rank before it executes. */
void limits_export(void);
void limits_apply(void);

/* mpi-rank.c */
_Noreturn void mpi_rank_main(char **command);

/* mpi-server.c */
void mpi_open(void);
void mpi_become_rank(int rank);
/* Returns the wait status that counts. */
int mpi_rank_ended(int rank, int status);
/* Returns true when it has given up ranks that wait for another one. Unless they will be killed, it disconnects them. */
bool mpi_watch(bool will_kill);

/* ranks.c */
enum { MAX_RANKS = 1024 };
bool ranks_fork(const char *label);
void ranks_signal(int number, bool with_descendants);
void ranks_use_raw_terminal(void);
void ranks_kill_on_failure(void);
void ranks_limit_wait(int seconds);
/* Once, when all have ended: their wait statuses, separated by spaces. Otherwise NULL. */
const char *ranks_watch(void);

/* step-memory.c. For a rank, before it executes its command. */
void step_memory_take_limit(void);
/* Whether init has killed a child of this process at its step's limit. A step server responds with STEP_MEMORY_KILL then. */
bool step_memory_is_marked(void);
#define STEP_MEMORY_KILL "out of memory"

/* step-server.c */
_Noreturn void step_server_main(void);

/* container.c */
void container_listen(const char *token);
void container_watch(void);
void container_supervise(void);
_Noreturn void container_execute(char **shell, char **own, int count);

/* on.c */
_Noreturn void on_job_host(const char *host, bool wants_console, char **arguments);
_Noreturn void die_of(int number);
uint32_t count_of(char **list);
