/* The life of the task's command. Its end ends the task: other processes get a moment to finish and are then killed. */
#include "init.h"

#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

/* Enough for the rest of `command > >(tee log)`. */
enum { GRACE_MS = 1000 };

static enum { WAITING, RUNNING, GRACE, DRAINING, ENDED } phase;
static pid_t pid, helper;
static int status, signal_fd;
static bool is_stopped, has_children, is_terminating, is_killed, is_ssh_step;
/* The command is a job's script, whose remaining steps get SIGTERM before SIGKILL. */
static bool owes_warning;
static int64_t grace_end_ms;
/* The child writes errno here if it cannot execute the command. */
static int report_fd = -1;
static int execute_error = -1;

void command_open(void) {
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  signal_fd = open_signal_fd((int[]){SIGCHLD, SIGHELPER, SIGSTEP_MEMORY, 0});
}

bool command_is_started(void) { return phase != WAITING; }
int command_status(void) { return phase == ENDED ? status : -1; }

static void report_execution(int error) { link_send(FRAME_EXECUTED, execute_error = error, NULL, 0); }

static void read_report(void *unused) {
  (void)unused;
  int error = 0;
  if (report_fd < 0 || is_transient(read(report_fd, &error, sizeof error))) return;
  close_fd(&report_fd);
  report_execution(error);
}

static void fail_to_start(int error, int stderr_fd) {
  dprintf(stderr_fd, "drvs: cannot start the command: %s\n", strerror(error));
  report_execution(error);
  status = W_EXITCODE(126, 0);
  phase = DRAINING;
}

void command_start(const uint8_t *body, size_t length) {
  if (phase != WAITING) return;
  Command command;
  int fds[STREAMS] = {-1, -1, -1}, report[2] = {-1, -1};
  if (!command_parse(&command, body, length)) return fail_to_start(EINVAL, -1);
  is_ssh_step = command.flags & IS_SSH_STEP;
  if (command.caller_port != 0) caller_open(&command);
  bool is_ready = streams_open(&command, fds) && pipe2(report, O_CLOEXEC | O_NONBLOCK) == 0;
  pid = is_ready ? fork() : -1;
  if (pid == 0) execute(&command, fds, report[1]);
  if (pid < 0) {
    fail_to_start(errno, fds[STDERR]);
    close_fd(&report[0]);
  } else {
    phase = RUNNING;
    has_children = true;
  }
  report_fd = report[0];
  close_fd(&report[1]);
  for (int stream = 0; stream < STREAMS; stream++) close_fd(&fds[stream]);
  free(command.arguments);
}

/* The group exists only once the child has called setsid. */
static void signal_group(int number) {
  if (pid > 0 && kill(-pid, number) < 0 && phase == RUNNING) kill(pid, number);
}

/* Outside a pid namespace of its own, -1 would mean all of the user's processes. */
static void signal_all(int number) {
  if (getpid() == 1) kill(-1, number);
  else signal_group(number);
}

void command_signal(int number) {
  is_killed |= number == SIGKILL;
  if (number == SIGKILL) caller_close();
  if (phase != RUNNING && phase != GRACE) return;
  is_terminating |= number == (SIGNAL_ALL | SIGTERM);
  if (number & SIGNAL_ALL || number == SIGKILL || number == SIGSTOP || number == SIGCONT) signal_all(number & 0xff);
  else if (!(number & SIGNAL_COMMAND)) signal_group(number);
  else if (phase == RUNNING) kill(pid, number & 0xff);
}

/* Both the primary and a closed connection may report that the caller is gone. */
void command_hang_up(void) {
  static bool is_hung_up;
  if (is_hung_up || phase == WAITING) return;
  is_hung_up = true;
  streams_hang_up();
  caller_close();
  command_signal(SIGHUP);
  command_signal(SIGCONT);
}

static void note_change(int new_status) {
  if (WIFSTOPPED(new_status) || WIFCONTINUED(new_status)) {
    link_send(FRAME_STOPPED, is_stopped = WIFSTOPPED(new_status), NULL, 0);
    return;
  }
  read_report(NULL);
  status = new_status;
  phase = GRACE;
  grace_end_ms = now_ms() + GRACE_MS;
}

static void reap(void *unused) {
  (void)unused;
  struct signalfd_siginfo signal;
  while (read(signal_fd, &signal, sizeof signal) > 0) {
    if ((int)signal.ssi_signo == SIGHELPER && signal.ssi_code == SI_QUEUE) owes_warning = (helper = signal.ssi_int) > 0;
    if ((int)signal.ssi_signo == SIGSTEP_MEMORY) step_memory_start();
  }
  pid_t child;
  int new_status;
  while ((child = waitpid(-1, &new_status, WNOHANG | WUNTRACED | WCONTINUED | __WALL)) > 0) {
    if (child == pid && phase == RUNNING) note_change(new_status);
    if (child == helper && (WIFEXITED(new_status) || WIFSIGNALED(new_status))) helper = 0;
  }
  if (phase == GRACE && helper > 0) kill(helper, SIGKILL);
  has_children = child == 0;
}

void command_report_again(void) {
  if (execute_error >= 0) report_execution(execute_error);
  if (phase == RUNNING && is_stopped) link_send(FRAME_STOPPED, true, NULL, 0);
  if (phase == ENDED) link_send(FRAME_EXIT, status, NULL, 0);
}

void command_watch(void) {
  loop_watch(report_fd, POLLIN, read_report, NULL);
  loop_watch(signal_fd, POLLIN, reap, NULL);
  /* As with sshd, the session lasts while its pipes are open, and what it leaves in the background stays in the job. */
  if (phase == GRACE && is_ssh_step) {
    if (has_children && !is_killed && streams_have_open_pipe()) return;
    phase = DRAINING;
  }
  if (phase == GRACE) {
    if (has_children && is_terminating) return;
    if (has_children && owes_warning && now_ms() >= grace_end_ms) {
      owes_warning = false;
      signal_all(SIGTERM);
      signal_all(SIGCONT);
      grace_end_ms = now_ms() + KILL_WAIT_MS;
    }
    if (has_children && now_ms() < grace_end_ms) return loop_wake_at(grace_end_ms);
    if (has_children) signal_all(SIGKILL);
    phase = DRAINING;
  }
  if (phase == DRAINING && streams_drain() && caller_finish() && (is_killed || channels_drain())) {
    phase = ENDED;
    link_send(FRAME_EXIT, status, NULL, 0);
  }
}
