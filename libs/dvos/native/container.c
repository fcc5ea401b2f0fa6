/*
 * The two ends of a container. No process of a task may change its root, so the agent starts a monitor in the container
 * (host/enter-container.c), and `apptainer` has that run the command in its place.
 *
 *     apptainer ── settings, command, variables, descriptors; then signals ──▶ monitor ─▶ command
 *               ◀── wait statuses, CPU time ──
 */
#include "job.h"

#include <dirent.h>
#include <sched.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <termios.h>

enum { FATAL = 255, LISTENER = 3, LISTEN_MS = 60000, RESOURCES = 16, IOPRIO_WHO_PROCESS = 1 };
/* `timeout` and `srun` signal this process first, and the others a moment later. */
enum { WITNESS_WAIT_MS = 100 };
/* For changes that the kernel does not report, such as the stop of a process that is no child. */
enum { CHECK_MS = 100 };
/* Another program that reads the terminal gets this long to take the keys first. */
enum { KEY_WAIT_MS = 20 };
/* Begins the names of variables whose values are the caller's variables. The image's scripts must not see those, and dash drops some names. */
#define HIDDEN "DRVS_HIDDEN_"

/* What a child would inherit. */
typedef struct {
  /* The numbers of the caller's socket and of the command's terminal, which none of its other descriptors has. */
  int link, terminal;
  pid_t caller, witness;
  uint32_t arguments, variables, text_bytes;
  int umask, priority, policy, io_priority, personality;
  char oom_score[8];
  bool leads_group, is_ignored[NSIG];
  sigset_t blocked;
  cpu_set_t cpus;
  struct rlimit limits[RESOURCES];
} Settings;

typedef struct {
  int number, sender, is_for_group;
} Signal;

static Settings settings;
static int peer, signal_fd;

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

static bool take_pending(int number, int wait_ms) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  return sigtimedwait(&set, NULL, &(struct timespec){0, wait_ms * 1000000L}) > 0;
}

static bool is_readable(int fd, int wait_ms) { return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, wait_ms) > 0; }
static bool is_stopped(pid_t pid) { return strncmp(stat_fields(pid), " T", 2) == 0; }

/*
 * The terminal. The command is in another session, so it gets a second terminal as its /dev/tty. An interactive command has that as
 * its streams too, and the caller's is raw meanwhile. Any other shares the caller's terminal, which then takes the modes of the second.
 */

static int outer = -1, master = -1;
static bool is_interactive, has_ended;
static struct termios known_modes;
static Buffer typed;

static bool is_foreground(void) { return tcgetpgrp(outer) == getpgrp(); }
static bool is_own_terminal(int fd) { return tcgetsid(fd) == getsid(0); }

static short master_events(void) {
  struct pollfd state = {.fd = master, .events = POLLIN};
  return master < 0 || poll(&state, 1, 0) < 0 ? POLLHUP : state.revents;
}

static void copy_modes(bool is_running) {
  struct termios modes = {0};
  struct winsize size;
  if (ioctl(outer, TIOCGWINSZ, &size) == 0) ioctl(master, TIOCSWINSZ, &size);
  if (has_ended || !is_foreground() || tcgetattr(is_interactive ? outer : master, &modes) < 0) return;
  struct termios wanted = modes;
  if (is_interactive) cfmakeraw(&wanted);
  /* A shell resets the terminal while its job is stopped. */
  bool has_changed = memcmp(&modes, is_interactive ? &wanted : &known_modes, sizeof modes) != 0;
  if (has_changed) known_modes = modes;
  wanted.c_lflag &= ~EXTPROC;
  if (is_interactive && !is_running) tcsetattr(outer, TCSADRAIN, &known_modes);
  else if (has_changed) tcsetattr(outer, TCSADRAIN, &wanted);
}

static int open_terminal(void) {
  if ((outer = open("/dev/tty", O_RDWR | O_NONBLOCK | O_CLOEXEC)) < 0) return -1;
  is_interactive = is_own_terminal(STDIN) && is_own_terminal(STDOUT) && (settings.leads_group || strcmp(getenv("DRVS_CONTAINER") ?: "", "shell") == 0);
  master = posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
  int inner = master < 0 || unlockpt(master) < 0 ? -1 : open(ptsname(master), O_RDWR | O_NOCTTY | O_CLOEXEC);
  /* In the background, the caller's terminal has the modes of a shell's line editor. */
  if (inner < 0 || tcgetattr(is_foreground() ? outer : inner, &known_modes) < 0) fail(FATAL, "error: cannot open a terminal: %m");
  /* The kernel then leaves echo, line editing and signals to the caller's terminal. */
  if (!is_interactive) known_modes.c_lflag |= EXTPROC;
  tcsetattr(inner, TCSANOW, &known_modes);
  copy_modes(true);
  return inner;
}

static void read_keys(void *unused) {
  (void)unused;
  if (!is_interactive) poll(NULL, 0, KEY_WAIT_MS);
  /* After it has sent the last status, the monitor itself opens the terminal. */
  if (master_events() & POLLHUP || is_readable(peer, 0) || !is_foreground()) return;
  if (buffer_read(&typed, outer) == 0) buffer_append(&typed, known_modes.c_cc + VEOF, 1);
}

static void write_keys(void *unused) {
  (void)unused;
  buffer_write(&typed, master);
}

static void show_output(void *unused) {
  (void)unused;
  Buffer output = {0};
  buffer_read(&output, master);
  /* A program turns off the echo before it asks for a password. */
  copy_modes(true);
  while (output.length > 0 && (buffer_write(&output, outer) > 0 || is_transient(-1))) poll(&(struct pollfd){.fd = outer, .events = POLLOUT}, 1, CHECK_MS);
  buffer_free(&output);
}

/* The master reports POLLHUP while no process has its terminal open. Keys are then left for the caller. */
static void watch_terminal(void) {
  if (tcgetpgrp(outer) < 0) close_fd(&master);
  if (master < 0) return;
  short events = master_events();
  copy_modes(true);
  loop_wake_at(now_ms() + CHECK_MS);
  if (events != POLLHUP) loop_watch(master, POLLIN, show_output, NULL);
  if (events & POLLHUP) return;
  if (typed.length > 0) loop_watch(master, POLLOUT, write_keys, NULL);
  else if (is_foreground()) loop_watch(outer, POLLIN, read_keys, NULL);
}

static void release_terminal(void) {
  for (int reads = 0; reads < 64 && master_events() & POLLIN; reads++) show_output(NULL);
  copy_modes(false);
}

/* For processes that outlive the command. */
static void show_later_output(void) {
  if (master_events() == POLLHUP || fork() != 0) return;
  for (has_ended = true; master_events() != POLLHUP; loop_wait()) loop_watch(master, POLLIN, show_output, NULL);
  _exit(0);
}

/* The caller's end. */

static int witness_fd;
static char **words_end;
static bool ignores_sigpipe;

__attribute__((constructor)) static void remember_start(int count, char **words) {
  struct sigaction action;
  words_end = words + count;
  ignores_sigpipe = sigaction(SIGPIPE, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

/*
 * A child that stands in for the command's descendants. It answers whether it has got a signal too, which then was not for this process
 * alone. If it survives a SIGKILL of this process, it tells the monitor so.
 */
static void start_witness(void) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) < 0 || (settings.witness = fork()) < 0) fail(FATAL, "error: cannot start a process: %m");
  witness_fd = ends[settings.witness == 0];
  close(ends[settings.witness > 0]);
  close(STDERR);
  if (settings.witness > 0) return;
  prctl(PR_SET_PDEATHSIG, SIGCONT);
  for (uint8_t number; read(witness_fd, &number, 1) == 1;) send(witness_fd, &(bool){take_pending(number, WITNESS_WAIT_MS)}, 1, MSG_NOSIGNAL);
  transfer(true, &(Signal){.number = SIGKILL}, sizeof(Signal));
  poll(NULL, 0, WITNESS_WAIT_MS);
  transfer(true, &(char){0}, 1);
  show_later_output();
  _exit(0);
}

static bool is_for_group(uint8_t number) {
  if (number == SIGCONT && kill(settings.witness, SIGCONT) == 0) return true;
  bool is_witnessed;
  send(witness_fd, &number, 1, MSG_NOSIGNAL);
  while (!is_readable(witness_fd, CHECK_MS)) {
    if (is_stopped(settings.witness)) kill(settings.witness, SIGCONT);
  }
  if (read(witness_fd, &is_witnessed, 1) != 1) return true;
  /* This process may have got the group's signal after its own. */
  if (is_witnessed) take_pending(number, 0);
  return is_witnessed;
}

static void forward_signal(void *unused) {
  (void)unused;
  struct signalfd_siginfo caught;
  if (read(signal_fd, &caught, sizeof caught) != sizeof caught) return;
  int number = caught.ssi_signo;
  Signal forwarded = {number, caught.ssi_pid, is_for_group(number)};
  /* A key's signal is for the foreground job, also if the command has started that in a group of its own. */
  if (caught.ssi_code != SI_KERNEL || ioctl(master, TIOCSIG, number) < 0) transfer(true, &forwarded, sizeof forwarded);
}

/* The kernel discards the signal in an orphaned process group, so the command goes on then too. */
static void stop_with(int number) {
  sigset_t set, before;
  sigemptyset(&set);
  sigaddset(&set, number);
  signal(number, SIG_DFL);
  sigprocmask(SIG_UNBLOCK, &set, &before);
  raise(number);
  sigprocmask(SIG_SETMASK, &before, NULL);
  kill(getpid(), SIGCONT);
}

static void read_status(void *unused) {
  (void)unused;
  int status;
  bool is_known = transfer(false, &status, sizeof status);
  if (is_known && WIFSTOPPED(status)) {
    release_terminal();
    return stop_with(WSTOPSIG(status));
  }
  transfer(false, &(char){0}, 1);
  kill(settings.witness, SIGKILL);
  release_terminal();
  show_later_output();
  /* A command whose monitor was killed gets SIGKILL too. */
  if (!is_known) die_of(SIGKILL);
  if (WIFSIGNALED(status)) die_of(WTERMSIG(status));
  _exit(WEXITSTATUS(status));
}

/* Its own copies are closed, so that a pipe ends when the command closes it. */
static void send_descriptors(void) {
  DIR *list = opendir("/proc/self/fd");
  if (!list) fail(FATAL, "error: cannot list the open files: %m");
  for (struct dirent *entry; (entry = readdir(list));) {
    int number = atoi(entry->d_name);
    if (entry->d_name[0] == '.' || (fcntl(number, F_GETFD) != 0 && number != settings.terminal)) continue;
    /* A command in the background must not take the keys of its shell. */
    bool is_replaced = master >= 0 && is_own_terminal(number) && (is_interactive || (number == STDIN && !is_foreground()));
    if (!transfer_descriptor(true, &number, &(int){is_replaced ? settings.terminal : number})) fail(FATAL, "error: cannot pass descriptor %d to the container: %m", number);
    if (number != STDERR && number != settings.terminal) close(number);
  }
  closedir(list);
  close_fd(&settings.terminal);
}

void container_run(const char *name, char **arguments) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path + 1, name, sizeof address.sun_path - 2);
  peer = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (connect(peer, (void *)&address, offsetof(struct sockaddr_un, sun_path) + 1 + strlen(address.sun_path + 1)) < 0) return close_fd(&peer);
  Buffer text = {0};
  /* The primary has only counted the last words of the command line, which need not be UTF-8. */
  int own_count = atoi(*arguments++);
  for (char **next = arguments; *next; next++) buffer_append_string(&text, *next);
  for (char **next = words_end - own_count; *next; next++) buffer_append_string(&text, *next);
  for (char **next = environ; *next; next++) {
    text.length += sprintf((char *)buffer_reserve(&text, 32), HIDDEN "%td=", next - environ);
    buffer_append_string(&text, *next);
  }
  settings = (Settings){.link = peer, .caller = getpid(), .leads_group = getpgrp() == getpid(), .is_ignored[SIGPIPE] = ignores_sigpipe,
                        .arguments = count_of(arguments) + own_count, .variables = count_of(environ), .text_bytes = text.length,
                        .umask = umask(0), .priority = getpriority(PRIO_PROCESS, 0), .policy = sched_getscheduler(0),
                        .io_priority = syscall(SYS_ioprio_get, IOPRIO_WHO_PROCESS, 0), .personality = personality(-1)};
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
  sigprocmask(SIG_BLOCK, &forwarded, &settings.blocked);
  if ((signal_fd = signalfd(-1, &forwarded, SFD_NONBLOCK | SFD_CLOEXEC)) < 0) fail(FATAL, "signalfd: %m");
  settings.terminal = open_terminal();
  if (transfer(true, &settings, sizeof settings) && transfer(true, buffer_data(&text), text.length)) send_descriptors();
  start_witness();
  transfer(true, &(int){-settings.witness}, sizeof(int));
  /* Until the command has started, keys and their signals would go to the monitor. */
  transfer(false, &(char){0}, 1);
  for (;; loop_wait()) {
    loop_watch(signal_fd, POLLIN, forward_signal, NULL);
    watch_terminal();
    loop_watch(peer, POLLIN, read_status, NULL);
  }
}

/* The monitor's end. */

static pid_t command, group;
/* Which of the two has stopped first. The other one follows it. */
static enum { NEITHER, CALLER, COMMAND } stopped;

static void take_foreground(void) {
  int fd = open("/dev/tty", O_RDWR | O_CLOEXEC);
  tcsetpgrp(fd, getpgrp());
  close_fd(&fd);
}

static _Noreturn void execute_command(char *text) {
  setpgid(0, group);
  take_foreground();
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  transfer(true, &(char){0}, 1);
  int score = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
  dprintf(score, "%s", settings.oom_score);
  umask(settings.umask);
  setpriority(PRIO_PROCESS, 0, settings.priority);
  sched_setscheduler(0, settings.policy, &(struct sched_param){0});
  syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, settings.io_priority);
  personality(settings.personality);
  char **list = calloc(settings.arguments + settings.variables + 2, sizeof *list);
  for (uint32_t at = 0; list && at < settings.arguments + settings.variables; at++, text += strlen(text) + 1) list[at + (at >= settings.arguments)] = text;
  for (int resource = 0; resource < RESOURCES; resource++) setrlimit(resource, settings.limits + resource);
  for (int number = 1; number < NSIG; number++) signal(number, settings.is_ignored[number] ? SIG_IGN : SIG_DFL);
  sigprocmask(SIG_SETMASK, &settings.blocked, NULL);
  if (list) execve(*list, list, list + settings.arguments + 1);
  program_invocation_short_name = "apptainer";
  fail(FATAL, "error: the image's /bin/sh cannot be run: %m");
}

static void signal_command(int number, bool is_for_group) {
  if (is_for_group) kill(-group, number);
  if (!is_for_group || getpgid(command) != group) kill(command, number);
}

static void deliver_signal(void *unused) {
  (void)unused;
  Signal forwarded;
  if (!transfer(false, &forwarded, sizeof forwarded) || forwarded.number == SIGKILL) {
    kill(command, SIGKILL);
    if (!transfer(false, &(char){0}, 1)) kill(-group, SIGKILL);
    take_foreground();
    _exit(0);
  }
  if (forwarded.sender == getpid()) return;
  if (forwarded.number == SIGCONT) stopped = NEITHER;
  /* When init signals the whole task, this process has the signal pending, and the command has had it already. */
  bool is_repeated = take_pending(forwarded.number, 0) && forwarded.sender == 1 && forwarded.number != SIGCONT;
  if (!is_repeated) signal_command(forwarded.number, forwarded.is_for_group);
}

static void report_status(void *unused) {
  (void)unused;
  struct signalfd_siginfo caught;
  int status;
  if (read(signal_fd, &caught, sizeof caught) < 0 || waitpid(command, &status, WNOHANG | WUNTRACED | WCONTINUED) <= 0) return;
  if (WIFSTOPPED(status)) {
    if (stopped != NEITHER) return;
    stopped = COMMAND;
    if (WSTOPSIG(status) == SIGSTOP) kill(settings.caller, SIGSTOP);
    else transfer(true, &status, sizeof status);
    return;
  }
  if (stopped == COMMAND && kill(settings.caller, SIGCONT) == 0) stopped = NEITHER;
  if (WIFCONTINUED(status)) return;
  transfer(true, &status, sizeof status);
  /* The end of a session sends SIGHUP to its foreground group, which may have processes that outlive the command. */
  take_foreground();
  /* The caller keeps the terminal until it has this. */
  transfer(true, &(char){0}, 1);
  _exit(0);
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
    /* The list ends with the witness's pid, negated. */
    if ((settings.witness = -number) > 0) break;
    if (fd != number && (dup2(fd, number) < 0 || close(fd) < 0)) return 1;
  }
  if (ioctl(settings.terminal, TIOCSCTTY, 0) == 0) close(settings.terminal);
  sched_setaffinity(0, sizeof settings.cpus, &settings.cpus);
  /* The command leads its group only if `apptainer` does, since a leader cannot call setsid. */
  if (!settings.leads_group && (group = fork()) == 0) _exit(setpgid(0, 0));
  if (group > 0) setpgid(group, group);
  if ((command = fork()) == 0) execute_command((char *)buffer_data(&text));
  if (command < 0) fail(FATAL, "error: cannot start the command: %m");
  setpgid(command, group);
  if (group > 0) waitpid(group, NULL, 0);
  else group = command;
  for (size_t at = 0; at < passed.length / 4; at++) close(word_at(buffer_data(&passed), at));
  signal_fd = open_signal_fd((int[]){SIGCHLD, 0});
  for (;; loop_wait()) {
    if (stopped != COMMAND && is_stopped(settings.caller)) {
      stopped = CALLER;
      signal_command(SIGSTOP, is_stopped(settings.witness));
    }
    /* The witness may stop later than the caller. */
    if (stopped != COMMAND) loop_wake_at(now_ms() + CHECK_MS);
    loop_watch(signal_fd, POLLIN, report_status, NULL);
    loop_watch(peer, POLLIN, deliver_signal, NULL);
  }
}

/* The shell that has read the image's scripts executes this. Its variables outrank the caller's, except those about itself. */
int container_command_main(char **words) {
  unsetenv("SHLVL");
  unsetenv("OLDPWD");
  char **all = environ;
  environ = NULL;
  for (char **next = all; *next; next++) {
    if (strstr(*next, HIDDEN) == *next) putenv(strchr(*next, '=') + 1);
  }
  for (char **next = all; *next; next++) {
    if (strstr(*next, HIDDEN) != *next) putenv(*next);
  }
  execvp(*words, words);
  program_invocation_short_name = "apptainer";
  fail(FATAL, "error: %s cannot be run: %m", *words);
}
