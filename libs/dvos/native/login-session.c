/*
 * One session of a login task, with sshd's rules: it ends when its command has exited and its pipes are closed, and on a
 * terminal when the command has exited. When the client goes away, a terminal is hung up and pipes are closed.
 * A console on pipes ends and is hung up like one on a terminal.
 */
#include "login.h"

#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <termios.h>

enum { KEY_TIMEOUT_SECONDS = 120, MAX_QUEUED_BYTES = 4 * MAX_DATA_BYTES };

static int connection, signal_fd, fds[STREAMS] = {-1, -1, -1}, status = -1;
static Buffer incoming, outgoing, input;
static bool is_admitted, is_terminal, is_console, is_input_ended, is_finished;
static pid_t pid;

static void resize(uint32_t rows, uint32_t columns) {
  ioctl(fds[STDOUT], TIOCSWINSZ, &(struct winsize){.ws_row = rows, .ws_col = columns});
}

/* This process keeps the slave open, so that the terminal outlives a moment in which no other has it. */
static bool open_terminal(const Command *command, int child_fds[STREAMS]) {
  int master = fds[STDOUT] = open("/dev/ptmx", O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
  int slave = master < 0 || unlockpt(master) < 0 ? -1 : ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);
  struct termios modes;
  if (tcgetattr(slave, &modes) < 0) return false;
  modes.c_iflag |= IUTF8;
  tcsetattr(slave, TCSANOW, &modes);
  resize(command->rows, command->columns);
  fds[STDIN] = dup(master);
  for (int stream = 0; stream < STREAMS; stream++) child_fds[stream] = dup(slave);
  return true;
}

static bool open_pipes(int child_fds[STREAMS]) {
  for (int stream = 0, ends[2]; stream < STREAMS; stream++) {
    if (pipe2(ends, O_CLOEXEC) < 0) return false;
    fcntl(fds[stream] = ends[stream == STDIN], F_SETFL, O_NONBLOCK);
    child_fds[stream] = ends[stream != STDIN];
  }
  return true;
}

/* The task may have started with an earlier version of the software environment than the session names. */
static void unset_former_environment(char **variables) {
  static const char LIST[] = "DRVS_ENVIRONMENT_VARIABLES=";
  while (*variables && strncmp(*variables, LIST, sizeof LIST - 1) != 0) variables++;
  const char *former = getenv("DRVS_ENVIRONMENT_VARIABLES");
  char *names = *variables && former ? strdup(former) : NULL;
  for (char *name; (name = strsep(&names, " "));) unsetenv(name);
}

/* The session's variables are added to those of the task. */
static _Noreturn void run_shell(Command *command, const int child_fds[STREAMS]) {
  unsetenv("DRVS_LOGIN_KEY");
  unset_former_environment(command->environment);
  for (char **variable = command->environment; *variable; variable++) putenv(*variable);
  if (!getenv("SHELL") || access(getenv("SHELL"), X_OK) < 0) setenv("SHELL", "/bin/sh", 1);
  if (is_terminal && getenv("SSH_CONNECTION")) setenv("SSH_TTY", ptsname(fds[STDOUT]), 1);
  const char *notice = getenv("DRVS_GPU_NOTICE");
  if (notice && is_terminal && !command->arguments[2]) dprintf(child_fds[STDERR], "%s\n", notice);
  command->arguments[0] = getenv("SHELL");
  command->environment = environ;
  execute(command, child_fds, open("/dev/null", O_WRONLY | O_CLOEXEC));
}

static void start(const LoginFrame *frame) {
  Command command;
  int child_fds[STREAMS] = {-1, -1, -1};
  if (!command_parse(&command, frame->body, frame->length)) _exit(1);
  is_terminal = command.flags & IS_CONSOLE;
  is_console = command.flags & (IS_CONSOLE | IS_PIPED_CONSOLE);
  pid = (is_terminal ? open_terminal(&command, child_fds) : open_pipes(child_fds)) ? fork() : -1;
  if (pid == 0) run_shell(&command, child_fds);
  if (pid < 0) {
    char text[200];
    login_append(&outgoing, STDERR, text, sprintf(text, "drvs: cannot start the shell: %.100s\r\n", strerror(errno)));
    status = W_EXITCODE(126, 0);
  }
  for (int stream = 0; stream < STREAMS; stream++) close_fd(&child_fds[stream]);
}

static void take_frame(const LoginFrame *frame, const char *key) {
  if (!is_admitted) {
    is_admitted = frame->type == LOGIN_KEY && frame->length == strlen(key) && !memcmp(frame->body, key, frame->length);
    if (!is_admitted) _exit(1);
    alarm(0);
  }
  if (frame->type == LOGIN_START && pid == 0) start(frame);
  if (frame->type == STDIN && fds[STDIN] >= 0) buffer_append(&input, frame->body, frame->length);
  if (frame->type == LOGIN_END_OF_INPUT) is_input_ended = true;
  if (frame->type == LOGIN_RESIZE && frame->length == 8) resize(word_at(frame->body, 0), word_at(frame->body, 1));
  pid_t foreground = frame->type == LOGIN_REPAINT ? tcgetpgrp(fds[STDOUT]) : 0;
  if (foreground > 1) kill(-foreground, SIGWINCH);
  if (frame->type == LOGIN_SIGNAL && frame->length == 4 && pid > 0 && status < 0) kill(-pid, word_at(frame->body, 0));
}

/* What a console on pipes has left in the background must not die of SIGPIPE, so its further output is read and dropped. */
static _Noreturn void leave(void) {
  if (!is_console || is_terminal) _exit(0);
  if (pid > 0 && status < 0) kill(-pid, SIGHUP);
  close(connection);
  close_fd(&fds[STDIN]);
  struct pollfd pipes[] = {{.fd = fds[STDOUT], .events = POLLIN}, {.fd = fds[STDERR], .events = POLLIN}};
  while (pipes[0].fd >= 0 || pipes[1].fd >= 0) {
    poll(pipes, 2, -1);
    for (int index = 0; index < 2; index++) {
      char bytes[4096];
      ssize_t count = read(pipes[index].fd, bytes, sizeof bytes);
      if (count <= 0 && !is_transient(count)) close_fd(&pipes[index].fd);
    }
  }
  _exit(0);
}

static void read_connection(void *key) {
  ssize_t count = buffer_read(&incoming, connection);
  if (count <= 0 && !is_transient(count)) leave();
  for (LoginFrame frame; login_take(&incoming, &frame);) take_frame(&frame, key);
  if (!is_admitted && incoming.length > 4 + strlen(key)) _exit(1);
}

static void write_connection(void *unused) {
  (void)unused;
  ssize_t count = buffer_write(&outgoing, connection);
  if (count < 0 && !is_transient(count)) leave();
}

static void write_input(void *unused) {
  (void)unused;
  ssize_t count = buffer_write(&input, fds[STDIN]);
  if (count >= 0 || is_transient(count)) return;
  close_fd(&fds[STDIN]);
  buffer_free(&input);
}

static void read_output(void *context) {
  static uint8_t bytes[MAX_DATA_BYTES];
  int *fd = context;
  ssize_t count = read(*fd, bytes, sizeof bytes);
  if (count > 0) login_append(&outgoing, fd - fds, bytes, count);
  else if (!is_transient(count) || (is_terminal && status >= 0)) close_fd(fd);
}

static void reap(void *unused) {
  (void)unused;
  struct signalfd_siginfo signal;
  while (read(signal_fd, &signal, sizeof signal) > 0) continue;
  if (pid > 0 && status < 0) waitpid(pid, &status, WNOHANG);
}

/* The client closes the connection, because a checkpoint omits the unsent data of a closed socket. */
static void finish(void) {
  while (is_terminal && fds[STDOUT] >= 0 && outgoing.length < 4 * MAX_QUEUED_BYTES) read_output(&fds[STDOUT]);
  for (int stream = STDOUT, left; !is_terminal && stream < STREAMS; stream++) {
    if (ioctl(fds[stream], FIONREAD, &left) < 0) continue;
    for (; left > 0 && fds[stream] >= 0; left -= MAX_DATA_BYTES) read_output(&fds[stream]);
  }
  close_fd(&fds[STDIN]);
  if (is_terminal) close_fd(&fds[STDOUT]);
  buffer_free(&input);
  buffer_append_word(&outgoing, LOGIN_EXIT << 24 | 4);
  buffer_append_word(&outgoing, status);
  is_finished = true;
}

void login_session(int fd, const char *key) {
  tcp_keep_alive(connection = fd);
  alarm(KEY_TIMEOUT_SECONDS);
  signal_fd = open_signal_fd((int[]){SIGCHLD, 0});
  for (;;) {
    if (status >= 0 && !is_finished && (is_console || (fds[STDOUT] < 0 && fds[STDERR] < 0))) finish();
    if (is_input_ended && input.length == 0) close_fd(&fds[STDIN]);
    loop_watch(signal_fd, POLLIN, reap, NULL);
    loop_watch(connection, input.length < MAX_QUEUED_BYTES ? POLLIN : POLLRDHUP, read_connection, (void *)key);
    if (input.length > 0) loop_watch(fds[STDIN], POLLOUT, write_input, NULL);
    if (outgoing.length > 0) loop_watch(connection, POLLOUT, write_connection, NULL);
    for (int stream = STDOUT; stream < STREAMS && !is_finished && outgoing.length < MAX_QUEUED_BYTES; stream++) {
      loop_watch(fds[stream], POLLIN, read_output, &fds[stream]);
    }
    loop_wait();
  }
}
