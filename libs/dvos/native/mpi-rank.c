/* An mpirun starts each rank through this, which gives the rank its part of the task's CPUs and memory. */
#include "job.h"

#define TEXT_BYTES 128

/* As in primary/site-environment.ts. Each format takes the CPUs, and then the bytes of memory. */
static const struct {
  const char *name, *format;
} SHARE[] = {
    {"DRVS_SHARE", "%lld %lld"},
    {"OMP_NUM_THREADS", "%lld"},
    {"GOMAXPROCS", "%lld"},
    {"RAYON_NUM_THREADS", "%lld"},
};

/* A variable that the user has changed stays. */
static void divide_share(int ranks) {
  long long cpus, bytes;
  if (ranks < 2 || sscanf(getenv("DRVS_SHARE") ?: "", "%lld %lld", &cpus, &bytes) != 2) return;
  for (size_t index = 0; index < sizeof SHARE / sizeof *SHARE; index++) {
    char text[TEXT_BYTES];
    snprintf(text, sizeof text, SHARE[index].format, cpus, bytes);
    if (strcmp(getenv(SHARE[index].name) ?: "", text) != 0) continue;
    snprintf(text, sizeof text, SHARE[index].format, cpus / ranks ?: 1, bytes / ranks);
    setenv(SHARE[index].name, text, 1);
  }
}

static void execute_in(const char *folder, char **command) {
  char *path;
  if (asprintf(&path, "%s/%s", folder, *command) >= 0) execv(path, command);
}

_Noreturn void mpi_rank_main(char **command) {
  divide_share(atoi(getenv("OMPI_COMM_WORLD_LOCAL_SIZE") ?: getenv("MPI_LOCALNRANKS") ?: "1"));
  /* mpirun looks for a bare name in its --path, in the PATH, and in the working directory. */
  bool is_bare = !strchr(*command, '/');
  char *folders = strdup(getenv("OMPI_exec_path") ?: "");
  for (char *folder = strtok(folders, ":"); is_bare && folder; folder = strtok(NULL, ":")) execute_in(folder, command);
  execvp(*command, command);
  if (is_bare) execute_in(".", command);
  fail(127, "error: execve(): %s: %m", *command);
}
