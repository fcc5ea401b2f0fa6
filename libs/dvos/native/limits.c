/* As in Slurm, jobs and steps get the soft resource limits of `sbatch` and `srun`. slurm/limits.ts chooses among these variables. */
#include "job.h"

#include <sys/resource.h>

#define LIMIT(name) {"SLURM_RLIMIT_" #name, RLIMIT_##name}
/* Without RSS, which holds a step's memory limit (step-memory.c). */
static const struct {
  const char *variable;
  int resource;
} LIMITS[] = {LIMIT(AS), LIMIT(CORE), LIMIT(CPU), LIMIT(DATA), LIMIT(FSIZE), LIMIT(MEMLOCK), LIMIT(NOFILE), LIMIT(NPROC), LIMIT(STACK), {0}};

void limits_export(void) {
  struct rlimit limit;
  char text[24];
  for (int index = 0; LIMITS[index].variable; index++) {
    if (getrlimit(LIMITS[index].resource, &limit) < 0) continue;
    snprintf(text, sizeof text, "%llu", (unsigned long long)limit.rlim_cur);
    setenv(LIMITS[index].variable, text, 1);
  }
}

void limits_apply(void) {
  struct rlimit limit;
  for (int index = 0; LIMITS[index].variable; index++) {
    const char *text = getenv(LIMITS[index].variable);
    if (!text || getrlimit(LIMITS[index].resource, &limit) < 0) continue;
    rlim_t wanted = strtoull(text, NULL, 10);
    limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
    setrlimit(LIMITS[index].resource, &limit);
    unsetenv(LIMITS[index].variable);
  }
}
