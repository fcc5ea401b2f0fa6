/*
 * Carries out a list of actions, each a name and its arguments. jobs/running/actions.ts describes and builds them. They come in a
 * response of the primary, or as the arguments of `drvs-job`.
 */
#include "job.h"

#include <limits.h>
#include <stdarg.h>
#include <sys/stat.h>
#include <sys/wait.h>

static char **next;
/* Messages keep their way after `open` has redirected standard error for ranks. */
static int message_fd = STDERR;
/* If srun cannot open an output file, its ranks fail in its place, so that it reports the step's end and frees the CPUs. */
static bool is_rank, lacks_output;

static char *take(void) {
  if (!*next) fail(EXIT_OWN_FAILURE, "an action lacks an argument");
  return *next++;
}

static void skip(int count) {
  while (count-- > 0) take();
}

void actions_say(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  vdprintf(message_fd, format, arguments);
  va_end(arguments);
}

/* For a failure of srun or salloc itself, as in slurm/requests.ts. */
static int error_code(void) { return (uint8_t)atoi(getenv("SLURM_EXIT_ERROR") ?: "") ?: 1; }

static void print(int fd) {
  if (dprintf(fd, "%s", take()) >= 0 || fd != STDOUT) return;
  if (errno == EPIPE) die_of(SIGPIPE);
  fail(1, "cannot write the output: %m");
}

/* Moves a file's content to a hidden name beside it, and leaves an empty file with the same permissions. */
static void set_aside(const char *path, const char *suffix) {
  char real[PATH_MAX], kept[PATH_MAX + NAME_MAX];
  struct stat file, other;
  if (!realpath(path, real) || stat(real, &file) < 0 || !S_ISREG(file.st_mode) || file.st_size == 0) return;
  const char *name = strrchr(real, '/') + 1;
  int length = snprintf(kept, sizeof kept, "%.*s.%.200s%.40s", (int)(name - real), real, name, suffix);
  /* After a restore from a backup, the number of a run can repeat. */
  for (int copy = 2; lstat(kept, &other) == 0; copy++) snprintf(kept + length, sizeof kept - length, ".%d", copy);
  if (rename(real, kept) < 0) fail(1, "error: cannot keep the earlier output of %s: %m. Move it away, or use --open-mode=append", path);
  int fd = open(real, O_WRONLY | O_CREAT | O_EXCL, 0600);
  if (fd < 0) return;
  /* The permissions of the old group are not for another one. */
  fchmod(fd, file.st_mode & (fchown(fd, -1, file.st_gid) == 0 ? 0777 : 0707));
  close(fd);
}

static bool is_older(const char *path, long long time_ms) {
  struct stat file;
  return stat(path, &file) == 0 && file.st_mtim.tv_sec * 1000LL + file.st_mtim.tv_nsec / 1000000 < time_ms;
}

static void redirect(void) {
  int stream = atoi(take());
  const char *mode = take(), *path = take();
  if (message_fd == STDERR) message_fd = fcntl(STDERR, F_DUPFD_CLOEXEC, STREAMS);
  if (*mode == 'k') set_aside(path, mode + 1);
  if (*mode == 't' && mode[1] && is_older(path, atoll(mode + 1))) set_aside(path, strchrnul(mode, '.'));
  int fd = open(path, *mode == 'r' ? O_RDONLY : O_WRONLY | O_CREAT | O_APPEND | (*mode == 't' ? O_TRUNC : 0), 0666);
  if (fd < 0 && !is_rank && strcmp(program_invocation_short_name, "srun") == 0) {
    if (!lacks_output) actions_say("srun: error: cannot open %s: %m\n", path);
    lacks_output = true;
    ranks_kill_on_failure();
    return;
  }
  if (fd < 0) fail(error_code(), "error: cannot open %s: %m", path);
  dup2(fd, stream);
  close(fd);
}

static void append_to_file(void) {
  const char *path = take();
  char *hex = take();
  ssize_t length = strlen(hex) / 2;
  for (ssize_t index = 0; index < length; index++) hex[index] = strtol((char[]){hex[2 * index], hex[2 * index + 1], 0}, NULL, 16);
  int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0700);
  if (fd < 0 || write(fd, hex, length) != length || close(fd) < 0) fail(1, "error: cannot write %s: %m", path);
}

static void enter(const char *path) {
  if (chdir(path) < 0) fail(1, "error: cannot enter the directory %s: %m", path);
}

static void skip_unless_rank(void) {
  const char *rank = getenv("PMIX_RANK") ?: getenv("OMPI_COMM_WORLD_RANK") ?: getenv("PMI_RANK") ?: "";
  bool is_own = strcmp(take(), rank) == 0;
  int count = atoi(take());
  if (!is_own) skip(count);
}

/* The child carries out its own actions, and then those after `common`. */
static void fork_rank(void) {
  const char *label = take();
  int count = atoi(take()), distance = atoi(take());
  if (count_of(next) < (uint32_t)(count + distance)) fail(EXIT_OWN_FAILURE, "an action lacks an argument");
  if (!ranks_fork(strcmp(label, "-") == 0 ? NULL : label)) return skip(count);
  if (lacks_output) _exit(error_code());
  is_rank = true;
  next = memmove(next + distance, next, count * sizeof *next);
}

static _Noreturn void continue_on_host(void) {
  const char *host = take();
  bool wants_console = atoi(take());
  next[-1] = "/.drvs/bin/drvs-job";
  on_job_host(host, wants_console, next - 1);
}

static _Noreturn void execute_rest(void) {
  char **arguments = next;
  signal(SIGPIPE, SIG_DFL);
  char pid[16];
  snprintf(pid, sizeof pid, "%d", getpid());
  if (!*(getenv("SLURM_TASK_PID") ?: "-")) setenv("SLURM_TASK_PID", pid, 1);
  activate_environment(take());
  step_memory_take_limit();
  limits_apply();
  execvp(*arguments, arguments);
  int error = errno;
  bool lacks_interpreter = error == ENOENT && strchr(*arguments, '/') && access(*arguments, F_OK) == 0;
  int code = strcmp(program_invocation_short_name, "salloc") == 0 ? error_code() : error;
  fail(code, "error: execve(): %s: %s", *arguments, lacks_interpreter ? "its interpreter was not found" : strerror(error));
}

static void answer(void) {
  const char *kind = take(), *path = take();
  slurm_answer(kind, path, take());
}

static void ask(void) {
  int count = atoi(take());
  skip(count);
  slurm_ask(next - count, count);
}

static _Noreturn void execute_in_container(void) {
  int count = atoi(take());
  container_execute(next, slurm_arguments, count);
}

void actions_run(char **words) {
  for (next = words; *next;) {
    const char *action = take();
#define IS(name) (strcmp(action, name) == 0)
    if IS("out") print(STDOUT);
    else if IS("err") print(message_fd);
    else if IS("exit") _exit(atoi(take()));
    else if IS("answer") answer();
    else if IS("ask") ask();
    else if IS("set") putenv(strdup(take()));
    else if IS("unset") unsetenv(take());
    else if IS("cd") enter(take());
    else if IS("umask") umask(atoi(take()));
    else if IS("open") redirect();
    else if IS("merge") dup2(STDOUT, STDERR);
    else if IS("append") append_to_file();
    else if IS("if-rank") skip_unless_rank();
    else if IS("fork") fork_rank();
    else if IS("common") return;
    else if IS("raw") ranks_use_raw_terminal();
    else if IS("kill-on-failure") ranks_kill_on_failure();
    else if IS("wait") ranks_limit_wait(atoi(take()));
    else if IS("signal") ranks_signal(atoi(take()), true);
    else if IS("signal-launcher") ranks_signal(atoi(take()), false);
    else if IS("on") continue_on_host();
    else if IS("supervise") container_supervise();
    else if IS("in-container") execute_in_container();
    else if IS("serve") step_server_main();
    else if IS("exec") execute_rest();
    else fail(EXIT_OWN_FAILURE, "unknown action %s: this node and the DRVM's primary run different releases. Try again after the upgrade", action);
  }
}

/* For `srun --jobid`. The server is no child of the script, which might wait for it, and must not prolong the job. */
static void serve_beside(void) {
  unsetenv("DRVS_JOB_SERVES");
  pid_t init = getppid(), child = fork();
  if (child > 0) waitpid(child, NULL, 0);
  if (child != 0) return;
  pid_t server = fork();
  if (server > 0) sigqueue(init, SIGHELPER, (union sigval){.sival_int = server});
  if (server != 0) _exit(0);
  for (int stream = 0, fd = open("/dev/null", O_RDWR | O_CLOEXEC); stream < STREAMS; stream++) dup2(fd, stream);
  for (int *number = (int[]){SIGHUP, SIGINT, SIGUSR1, SIGUSR2, 0}; *number; number++) signal(*number, SIG_IGN);
  step_server_main();
}

int actions_main(char **words) {
  /* Open MPI's settings use only actions that the tasks of every release know. */
  if (count_of(words) > 3 && strcmp(words[1], "DRVS_MPI_RANK") == 0) mpi_rank_main(words + 3);
  /* A job stays within its reservation, so when the slice runs out of memory, the kernel should choose another task. */
  int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
  dprintf(fd, "50");
  close_fd(&fd);
  if (!*words) fail(2, "this program starts the processes of jobs; use sbatch or srun");
  if (getenv("DRVS_JOB_SERVES")) serve_beside();
  actions_run(words);
  const char *statuses;
  while (!(statuses = ranks_watch())) loop_wait();
  int status = atoi(statuses);
  if (WIFSIGNALED(status)) die_of(WTERMSIG(status));
  return WEXITSTATUS(status);
}
