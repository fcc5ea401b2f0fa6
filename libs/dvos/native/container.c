/*
 * The two ends of a container. No process of a task may change its root, so the agent starts a monitor in the container
 * (host/enter-container.c), and `apptainer` has that run the command in its place.
 *
 *     apptainer ── settings, command, variables, descriptors; then signals ──▶ monitor ─▶ command
 *               ◀── wait statuses ──
 */
#include "job.h"

#include <dirent.h>
#include <sched.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <termios.h>

enum { FATAL = 255, LISTENER = 3, LISTEN_MS = 60000, RESOURCES = 16, LAST_DESCRIPTOR = -1 };
/* `timeout` and `srun` signal this process first, and the others a moment later. */
enum { WITNESS_WAIT_MS = 100 };

/* What a child would inherit. */
typedef struct {
  /* The number of the caller's socket, which none of its other descriptors has. */
  int link;
  uint32_t arguments, variables, text_bytes;
  int umask, priority;
  char oom_score[8];
  bool has_terminal, is_ignored[NSIG];
  cpu_set_t cpus;
  struct rlimit limits[RESOURCES];
} Settings;

typedef struct {
  int number, sender, is_for_group;
} Signal;

static Settings settings;
static int peer, signal_fd, master = -1;
static pid_t command, witness;
static int witness_fd;
static struct termios outer_modes;
static Buffer typed;

static bool transfer(bool sends, void *bytes, size_t length) {
  for (ssize_t count; length > 0; bytes = (char *)bytes + count, length -= count) {
    count = sends ? send(peer, bytes, length, MSG_NOSIGNAL) : recv(peer, bytes, length, 0);
    if (is_transient(count)) count = 0;
    else if (count <= 0) return false;
  }
  return true;
}

/* A number with a descriptor attached. */
static bool transfer_descriptor(bool sends, int *number, int *fd) {
  struct {
    struct cmsghdr head;
    int fd;
  } control = {{.cmsg_len = CMSG_LEN(sizeof *fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}, *fd};
  struct msghdr message = {.msg_iov = &(struct iovec){number, sizeof *number}, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
  ssize_t count;
  do count = sends ? sendmsg(peer, &message, MSG_NOSIGNAL) : recvmsg(peer, &message, 0);
  while (is_transient(count));
  *fd = control.fd;
  return count == sizeof *number && !(message.msg_flags & MSG_CTRUNC);
}

static void catch_signals(sigset_t *set) {
  sigprocmask(SIG_BLOCK, set, NULL);
  if ((signal_fd = signalfd(-1, set, SFD_NONBLOCK | SFD_CLOEXEC)) < 0) fail(FATAL, "signalfd: %m");
}

static bool take_pending(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  return sigtimedwait(&set, NULL, &(struct timespec){0}) > 0;
}

/* The caller's end. */

static void use_raw_terminal(bool is_raw) {
  struct termios modes = outer_modes;
  struct winsize size;
  if (master < 0 || tcgetpgrp(STDIN) != getpid()) return;
  if (is_raw) cfmakeraw(&modes);
  tcsetattr(STDIN, TCSADRAIN, &modes);
  if (ioctl(STDIN, TIOCGWINSZ, &size) == 0) ioctl(master, TIOCSWINSZ, &size);
}

/* The command is in another session, so one that has the terminal to itself gets a second one, for job control and /dev/tty. */
static int open_terminal(void) {
  if (tcgetpgrp(STDIN) != getpid() || !isatty(STDOUT) || tcgetattr(STDIN, &outer_modes) < 0) return -1;
  master = posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
  int inner = master < 0 || unlockpt(master) < 0 ? -1 : open(ptsname(master), O_RDWR | O_NOCTTY | O_CLOEXEC);
  if (inner < 0 || tcsetattr(inner, TCSANOW, &outer_modes) < 0) fail(FATAL, "error: cannot open a terminal: %m");
  use_raw_terminal(true);
  return inner;
}

static void read_keys(void *unused) {
  (void)unused;
  ssize_t count = buffer_read(&typed, STDIN);
  if (count <= 0 && !is_transient(count)) close_fd(&master);
}

static void write_keys(void *unused) {
  (void)unused;
  buffer_write(&typed, master);
}

static void show_output(void *unused) {
  (void)unused;
  Buffer output = {0};
  buffer_read(&output, master);
  while (output.length > 0 && (buffer_write(&output, STDOUT) > 0 || is_transient(-1))) continue;
  buffer_free(&output);
}

/* A child that stands in for the command's descendants. It reports the signals that it gets, as those were not for this process alone. */
static void start_witness(const sigset_t *signals) {
  int ends[2];
  pid_t parent = getpid();
  if (pipe2(ends, O_CLOEXEC) < 0 || (witness = fork()) < 0) fail(FATAL, "error: cannot start a process: %m");
  witness_fd = ends[0];
  if (witness > 0) return close_fd(&ends[1]);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  for (int number; getppid() == parent;) {
    if (sigwait(signals, &number) == 0 && write(ends[1], &(char){number}, 1) < 0) break;
  }
  _exit(0);
}

static bool is_for_group(int number) {
  static bool is_witnessed[NSIG];
  if (number == SIGCONT && kill(witness, SIGCONT) == 0) return true;
  int64_t end_ms = now_ms() + WITNESS_WAIT_MS;
  for (uint8_t seen;;) {
    int64_t left_ms = is_witnessed[number] ? 0 : end_ms - now_ms();
    int ready = poll(&(struct pollfd){.fd = witness_fd, .events = POLLIN}, 1, left_ms > 0 ? left_ms : 0);
    if (ready == 0) break;
    if (ready < 0) continue;
    if (read(witness_fd, &seen, 1) != 1) return true;
    is_witnessed[seen] = true;
  }
  if (!is_witnessed[number]) return false;
  is_witnessed[number] = false;
  /* This process may have got the group's signal after its own. */
  take_pending(number);
  return true;
}

static void forward_signal(void *unused) {
  (void)unused;
  struct signalfd_siginfo caught;
  if (read(signal_fd, &caught, sizeof caught) != sizeof caught) return;
  int number = caught.ssi_signo;
  if (number == SIGWINCH || number == SIGCONT) use_raw_terminal(true);
  transfer(true, &(Signal){number, caught.ssi_pid, is_for_group(number)}, sizeof(Signal));
  if (number == SIGTSTP && master < 0) raise(SIGSTOP);
}

static void read_status(void *unused) {
  (void)unused;
  int status;
  bool is_known = transfer(false, &status, sizeof status);
  for (int reads = 0; reads < 64 && poll(&(struct pollfd){.fd = master, .events = POLLIN}, 1, 0) > 0; reads++) show_output(NULL);
  use_raw_terminal(false);
  /* A command whose monitor was killed gets SIGKILL too. */
  if (!is_known) die_of(SIGKILL);
  if (WIFSIGNALED(status)) die_of(WTERMSIG(status));
  if (WIFEXITED(status)) _exit(WEXITSTATUS(status));
  if (master >= 0) raise(SIGSTOP);
}

/* Its own copies are closed, so that a pipe ends when the command closes it. */
static void send_descriptors(int terminal) {
  DIR *list = opendir("/proc/self/fd");
  if (!list) fail(FATAL, "error: cannot list the open files: %m");
  for (struct dirent *entry; (entry = readdir(list));) {
    int number = atoi(entry->d_name), fd = terminal >= 0 && number < STREAMS && isatty(number) ? terminal : number;
    if (entry->d_name[0] == '.' || fcntl(number, F_GETFD) != 0) continue;
    if (!transfer_descriptor(true, &number, &fd)) fail(FATAL, "error: cannot pass descriptor %d to the container: %m", number);
    if (fd == number && number != STDERR) close(number);
  }
  closedir(list);
  transfer(true, &(int){LAST_DESCRIPTOR}, sizeof(int));
}

void container_run(const char *name, char **arguments) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path + 1, name, sizeof address.sun_path - 2);
  peer = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (connect(peer, (void *)&address, offsetof(struct sockaddr_un, sun_path) + 1 + strlen(address.sun_path + 1)) < 0) return close_fd(&peer);
  Buffer text = {0};
  for (char **next = arguments; *next; next++) buffer_append_string(&text, *next);
  for (char **next = environ; *next; next++) buffer_append_string(&text, *next);
  settings = (Settings){.link = peer, .arguments = count_of(arguments), .variables = count_of(environ), .text_bytes = text.length,
                        .umask = umask(0), .priority = getpriority(PRIO_PROCESS, 0)};
  int score = open("/proc/self/oom_score_adj", O_RDONLY | O_CLOEXEC);
  if (read(score, settings.oom_score, sizeof settings.oom_score - 1) > 0) close(score);
  sched_getaffinity(0, sizeof settings.cpus, &settings.cpus);
  for (int resource = 0; resource < RESOURCES; resource++) getrlimit(resource, settings.limits + resource);
  sigset_t forwarded;
  sigemptyset(&forwarded);
  for (int number = 1; number < NSIG; number++) {
    struct sigaction action;
    if (number == SIGPIPE || sigaction(number, NULL, &action) < 0) continue;
    settings.is_ignored[number] = action.sa_handler == SIG_IGN;
    if (number != SIGCHLD && number != SIGTTIN && number != SIGTTOU) sigaddset(&forwarded, number);
  }
  catch_signals(&forwarded);
  int terminal = open_terminal();
  settings.has_terminal = terminal >= 0;
  if (transfer(true, &settings, sizeof settings) && transfer(true, buffer_data(&text), text.length)) send_descriptors(terminal);
  start_witness(&forwarded);
  for (;; loop_wait()) {
    loop_watch(peer, POLLIN, read_status, NULL);
    loop_watch(signal_fd, POLLIN, forward_signal, NULL);
    loop_watch(master, POLLIN, show_output, NULL);
    if (typed.length > 0) loop_watch(master, POLLOUT, write_keys, NULL);
    else if (master >= 0) loop_watch(STDIN, POLLIN, read_keys, NULL);
  }
}

/* The monitor's end. */

static _Noreturn void execute_command(char *text) {
  setpgid(0, 0);
  if (settings.has_terminal) tcsetpgrp(STDIN, getpid());
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  int score = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
  dprintf(score, "%s", settings.oom_score);
  umask(settings.umask);
  setpriority(PRIO_PROCESS, 0, settings.priority);
  char **list = calloc(settings.arguments + settings.variables + 2, sizeof *list);
  for (uint32_t at = 0; list && at < settings.arguments + settings.variables; at++, text += strlen(text) + 1) list[at + (at >= settings.arguments)] = text;
  for (int resource = 0; resource < RESOURCES; resource++) setrlimit(resource, settings.limits + resource);
  for (int number = 1; number < NSIG; number++) signal(number, settings.is_ignored[number] ? SIG_IGN : SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
  if (list) execve(*list, list, list + settings.arguments + 1);
  program_invocation_short_name = "apptainer";
  fail(FATAL, "error: the image's /bin/sh cannot be run: %m");
}

static void deliver_signal(void *unused) {
  (void)unused;
  Signal forwarded;
  if (!transfer(false, &forwarded, sizeof forwarded)) {
    kill(-command, SIGKILL);
    _exit(0);
  }
  /* When init signals the whole task, this process has the signal pending, and the command has had it already. */
  bool is_repeated = take_pending(forwarded.number) && forwarded.sender == 1 && forwarded.number != SIGCONT;
  if (!is_repeated) kill(forwarded.is_for_group ? -command : command, forwarded.number);
}

static void report_status(void *unused) {
  (void)unused;
  struct signalfd_siginfo caught;
  int status;
  if (read(signal_fd, &caught, sizeof caught) < 0 || waitpid(command, &status, WNOHANG | WUNTRACED) <= 0) return;
  if (!WIFSTOPPED(status) || WSTOPSIG(status) == SIGTSTP) transfer(true, &status, sizeof status);
  if (!WIFSTOPPED(status)) _exit(0);
}

int container_monitor_main(void) {
  int ready;
  do ready = poll(&(struct pollfd){.fd = LISTENER, .events = POLLIN}, 1, LISTEN_MS);
  while (ready < 0);
  if (ready == 0 || (peer = accept4(LISTENER, NULL, NULL, SOCK_CLOEXEC)) < 0) return 1;
  close(LISTENER);
  sigset_t set;
  sigfillset(&set);
  sigprocmask(SIG_BLOCK, &set, NULL);
  Buffer text = {0}, passed = {0};
  if (!transfer(false, &settings, sizeof settings) || !transfer(false, buffer_reserve(&text, settings.text_bytes), settings.text_bytes)) return 1;
  if (peer != settings.link && (dup3(peer, settings.link, O_CLOEXEC) < 0 || close(peer) < 0)) return 1;
  peer = settings.link;
  for (int number, fd = -1;; buffer_append_word(&passed, number)) {
    if (!transfer_descriptor(false, &number, &fd)) return 1;
    if (number == LAST_DESCRIPTOR) break;
    if (fd != number && (dup2(fd, number) < 0 || close(fd) < 0)) return 1;
  }
  if (settings.has_terminal) ioctl(STDIN, TIOCSCTTY, 0);
  sched_setaffinity(0, sizeof settings.cpus, &settings.cpus);
  if ((command = fork()) == 0) execute_command((char *)buffer_data(&text));
  if (command < 0) fail(FATAL, "error: cannot start the command: %m");
  setpgid(command, command);
  for (size_t at = settings.has_terminal; at < passed.length / 4; at++) close(word_at(buffer_data(&passed), at));
  sigemptyset(&set);
  sigaddset(&set, SIGCHLD);
  catch_signals(&set);
  for (;; loop_wait()) {
    loop_watch(signal_fd, POLLIN, report_status, NULL);
    loop_watch(peer, POLLIN, deliver_signal, NULL);
  }
}
