/* The processes that `srun` starts. Several of them each get all of its input, and their output is merged by whole lines. */
#include "job.h"

#include <dirent.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <termios.h>

typedef struct {
  int from, to;
  /* NULL: the bytes pass as they come. */
  const char *label;
  Buffer line;
} Output;

typedef struct {
  /* 0 once it has ended. */
  pid_t pid;
  int status, input_fd;
  uint64_t input_offset;
  Output outputs[2];
} Rank;

/* Slurm's SIG_OOM, which reads as signal 125. */
enum { STATUS_OUT_OF_MEMORY = 253 };
/* How long output is still read after the last rank has ended. A filter, such as tee in a process substitution, ends just after it. */
enum { LAST_OUTPUT_MS = 1000 };

static Rank ranks[MAX_RANKS], *top = ranks;
static int signal_fd, running;
static bool kills_on_failure, is_raw, is_input_ended, is_reported;
/* `--wait`: how long the ranks may outlast the first that ends, and when that time is over. 0: no limit. */
static int64_t wait_ms, wait_end_ms;
static int64_t last_exit_ms;
static struct termios saved_modes;
/* What some rank has not read yet. It ends at the offset `input_end`. */
static Buffer input;
static uint64_t input_end;

#define EACH(rank) (Rank *rank = ranks; rank < top; rank++)

/* `--kill-on-bad-exit`: when the ranks that have outlived SIGTERM get SIGKILL. 0: none has failed. */
static int64_t kill_at_ms;

void ranks_kill_on_failure(void) { kills_on_failure = true; }

void ranks_limit_wait(int seconds) { wait_ms = 1000LL * seconds; }

void ranks_use_raw_terminal(void) {
  if (!(is_raw = tcgetattr(STDIN, &saved_modes) == 0)) return;
  struct termios modes = saved_modes;
  cfmakeraw(&modes);
  tcsetattr(STDIN, TCSADRAIN, &modes);
}

static void become_rank(void) {
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  slurm_forget();
  close(signal_fd);
  mpi_become_rank(top - ranks - 1);
  /* A rank on another node is relayed without an exec. */
  for EACH(rank) {
    close_fd(&rank->input_fd);
    for (int index = 0; index < 2; index++) {
      close_fd(&rank->outputs[index].from);
      close_fd(&rank->outputs[index].to);
    }
  }
}

/* As in Slurm, a rank goes on when the reader of srun's output has left, so it must not write to that pipe itself. */
static bool is_piped_by_srun(int stream) {
  struct stat file;
  return stream != STDIN && strcmp(program_invocation_short_name, "srun") == 0 && fstat(stream, &file) == 0 && S_ISFIFO(file.st_mode);
}

/* Returns true in the child. Without a label, that keeps the standard streams, except srun's pipes. */
bool ranks_fork(const char *label) {
  if (top == ranks + MAX_RANKS) fail(1, "error: too many tasks");
  if (top == ranks) signal_fd = open_signal_fd((int[]){SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGTTIN, 0});
  if (top == ranks) mpi_open();
  signal(SIGPIPE, SIG_IGN);
  Rank *rank = top++;
  *rank = (Rank){.input_fd = -1, .outputs = {{.from = -1, .to = -1}, {.from = -1, .to = -1}}};
  int child_fds[STREAMS] = {-1, -1, -1};
  for (int stream = 0; stream < STREAMS; stream++) {
    if (!label && !is_piped_by_srun(stream)) continue;
    if (!label && stream == STDERR && slurm_has_one_pipe()) {
      child_fds[STDERR] = dup(child_fds[STDOUT]);
      continue;
    }
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0) fail(1, "error: cannot start a task: %m");
    int own = ends[stream == STDIN];
    child_fds[stream] = ends[stream != STDIN];
    fcntl(own, F_SETFL, O_NONBLOCK);
    if (stream == STDIN) rank->input_fd = own;
    else rank->outputs[stream - 1] = (Output){own, fcntl(stream, F_DUPFD_CLOEXEC, STREAMS), label ? strdup(label) : NULL, {0}};
  }
  if ((rank->pid = fork()) < 0) fail(1, "error: cannot start a task: %m");
  for (int stream = 0; stream < STREAMS; stream++) {
    if (rank->pid == 0 && child_fds[stream] >= 0) dup2(child_fds[stream], stream);
    close_fd(&child_fds[stream]);
  }
  if (rank->pid == 0) become_rank();
  running++;
  return rank->pid == 0;
}

/* All are found before the first gets the signal, as its children would then lose their parent. */
void ranks_signal(int number, bool with_descendants) {
  Buffer found = {0};
  DIR *processes = opendir("/proc");
  for (struct dirent *entry; processes && (entry = readdir(processes));) {
    pid_t pid = atoi(entry->d_name), ancestor = parent_of(pid);
    while (with_descendants && ancestor > 1 && ancestor != getpid()) ancestor = parent_of(ancestor);
    if (ancestor == getpid()) buffer_append_word(&found, pid);
  }
  if (processes) closedir(processes);
  for (size_t index = 0; index < found.length / 4; index++) kill(word_at(buffer_data(&found), index), number);
  buffer_free(&found);
}

static void write_lines(Output *output, bool is_last) {
  Buffer *line = &output->line, text = {0};
  while (output->label && line->length > 0) {
    uint8_t *start = buffer_data(line), *end = memchr(start, '\n', line->length);
    if (!end && !is_last && line->length < MAX_DATA_BYTES) break;
    size_t length = end ? (size_t)(end - start + 1) : line->length;
    buffer_append(&text, output->label, strlen(output->label));
    buffer_append(&text, start, length);
    if (!end && *output->label) buffer_append(&text, "\n", 1);
    buffer_drop(line, length);
  }
  for (Buffer *ready = output->label ? &text : line; ready->length > 0;) {
    ssize_t count = buffer_write(ready, output->to);
    if (is_transient(count)) poll(&(struct pollfd){.fd = output->to, .events = POLLOUT}, 1, -1);
    else if (count < 0 && errno == EPIPE) buffer_drop(ready, ready->length);
    else if (count < 0) fail(1, "error: cannot write the output: %m");
  }
  if (is_last) close_fd(&output->from);
  buffer_free(&text);
}

static void read_output(void *context) {
  Output *output = context;
  ssize_t count = buffer_read(&output->line, output->from);
  if (!is_transient(count)) write_lines(output, count <= 0);
}

/* A process that the rank has left behind may keep the pipe open. */
static void finish_output(Output *output) {
  int unread = 0;
  ioctl(output->from, FIONREAD, &unread);
  for (; unread > 0; unread -= MAX_DATA_BYTES) buffer_read(&output->line, output->from);
  write_lines(output, true);
}

static void read_input(void *unused) {
  (void)unused;
  ssize_t count = buffer_read(&input, STDIN);
  if (count > 0) input_end += count;
  else if (!is_transient(count)) is_input_ended = true;
}

static void write_input(void *context) {
  Rank *rank = context;
  size_t length = input_end - rank->input_offset;
  ssize_t count = write(rank->input_fd, buffer_data(&input) + input.length - length, length);
  if (count > 0) rank->input_offset += count;
  else if (!is_transient(count)) close_fd(&rank->input_fd);
}

static void watch_input(void) {
  uint64_t slowest = input_end;
  bool is_wanted = false;
  for EACH(rank) {
    bool has_all = rank->input_offset == input_end;
    if (rank->pid == 0 || (has_all && is_input_ended)) close_fd(&rank->input_fd);
    if (rank->input_fd < 0) continue;
    if (rank->input_offset < slowest) slowest = rank->input_offset;
    if (!has_all) loop_watch(rank->input_fd, POLLOUT, write_input, rank);
    is_wanted |= has_all;
  }
  buffer_drop(&input, input.length - (input_end - slowest));
  if (is_wanted) loop_watch(STDIN, POLLIN, read_input, NULL);
}

static void take_signal(void *unused) {
  (void)unused;
  struct signalfd_siginfo signal;
  if (read(signal_fd, &signal, sizeof signal) != sizeof signal) return;
  /* What the terminal or init has sent has reached the ranks too, except a hangup, which only the session's leader gets. */
  bool is_hangup = signal.ssi_signo == SIGHUP && signal.ssi_code == SI_KERNEL && getsid(0) == getpid();
  if (is_hangup || (signal.ssi_signo != SIGCHLD && signal.ssi_pid > 1)) ranks_signal(signal.ssi_signo, false);
  for EACH(rank) {
    if (rank->pid == 0 || waitpid(rank->pid, &rank->status, WNOHANG) <= 0) continue;
    rank->pid = 0;
    running--;
    last_exit_ms = now_ms();
    rank->status = mpi_rank_ended(rank - ranks, rank->status);
    if (rank->status == 0 || !kills_on_failure || kill_at_ms) continue;
    kill_at_ms = now_ms() + KILL_WAIT_MS;
    ranks_signal(SIGTERM, true);
    ranks_signal(SIGCONT, true);
  }
}

static void watch_kill_wait(void) {
  if (!kill_at_ms) return;
  if (now_ms() < kill_at_ms) loop_wake_at(kill_at_ms);
  else ranks_signal(SIGKILL, true);
}

static void watch_wait_limit(void) {
  if (!wait_ms || running == top - ranks) return;
  if (!wait_end_ms) wait_end_ms = now_ms() + wait_ms;
  if (now_ms() < wait_end_ms) return loop_wake_at(wait_end_ms);
  actions_say("srun: First task exited %ds ago\n", (int)(wait_ms / 1000));
  ranks_signal(SIGKILL, true);
  wait_ms = 0;
}

/* Returns whether any is still open. */
static bool watch_outputs(void) {
  bool is_open = false;
  for EACH(rank) {
    for (Output *output = rank->outputs; output < rank->outputs + 2; output++) {
      loop_watch(output->from, POLLIN, read_output, output);
      is_open |= output->from >= 0;
    }
  }
  return is_open;
}

const char *ranks_watch(void) {
  if (top == ranks || is_reported) return NULL;
  if (running > 0) {
    /* Of several ranks, only those of `--pty` have no label. That shell stays, and its user ends the program. */
    bool may_kill = ranks->outputs->label;
    if (mpi_watch(may_kill) && may_kill) ranks_signal(SIGKILL, true);
    watch_wait_limit();
    watch_kill_wait();
    watch_input();
    loop_watch(signal_fd, POLLIN, take_signal, NULL);
    watch_outputs();
    return NULL;
  }
  if (now_ms() < last_exit_ms + LAST_OUTPUT_MS && watch_outputs()) {
    loop_wake_at(last_exit_ms + LAST_OUTPUT_MS);
    return NULL;
  }
  static char statuses[7 * MAX_RANKS];
  for EACH(rank) {
    for (int index = 0; index < 2; index++) finish_output(&rank->outputs[index]);
    if (rank->status == SIGKILL && step_memory_is_marked()) rank->status = STATUS_OUT_OF_MEMORY;
    sprintf(strchr(statuses, 0), rank == ranks ? "%d" : " %d", rank->status);
  }
  if (is_raw) tcsetattr(STDIN, TCSADRAIN, &saved_modes);
  is_reported = true;
  return statuses;
}
