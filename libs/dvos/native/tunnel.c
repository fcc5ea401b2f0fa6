/*
 * The forwards of an `ssh` from a task to a job (slurm/ssh.ts). One end runs on each side, as the parent of a command: the
 * end L of `srun`, and the end R of the user's command.
 *
 *   drvs-tunnel L|R -[efq] PEER COUNT {L|R ADDRESS PORT ADDRESS PORT}... [COMMAND...]
 *
 * Each end listens for the forwards with its own letter, and on a port for its peer. It passes each connection to that port of
 * the peer, which connects to the destination. An end exits with its command's status, once its connections have ended too.
 *
 *   e  a port that is in use is fatal
 *   f  the end L goes to the background when both ends listen
 *   q  it then holds no standard stream
 */
#include "forward.h"
#include "job.h"

#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

/* The peer may be paused by a move before it has sent its greeting. */
enum { GREETING_TIMEOUT_SECONDS = 600, FORWARD_WORDS = 5, EXIT_SSH_FAILURE = 255 };
/* Passes the port and the token of the end L through `srun`. */
static const char VARIABLE[] = "DRVS_TUNNEL";

typedef struct {
  char side, *from, *to;
  uint16_t from_port, to_port;
  int fd;
} Forward;

/* Begins each connection between the ends. The first is the end R's announcement, in which its warnings follow. */
typedef struct {
  char token[TOKEN_BYTES];
  uint16_t forward, port;
} Greeting;

static Forward *forwards;
static int count, signal_fd = -1, listener, status;
static char side;
static const char *mode, *peer;
static Greeting own;
static uint16_t peer_port;
/* 0 unless it runs. */
static pid_t command;

static void stop_listening(void) {
  close_fd(&listener);
  for (int index = 0; index < count; index++) close_fd(&forwards[index].fd);
}

/* The child ends with this process. */
static pid_t fork_child(void) {
  pid_t child = fork();
  if (child != 0) return child;
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  close_fd(&signal_fd);
  stop_listening();
  return 0;
}

static void drop_streams(void) {
  int fd = open("/dev/null", O_RDWR);
  for (int stream = 0; stream < STREAMS; stream++) dup2(fd, stream);
  if (fd >= STREAMS) close(fd);
}

static void start_command(char **arguments) {
  if ((command = fork_child()) < 0) fail(EXIT_SSH_FAILURE, "cannot start the command: %m");
  if (command > 0) return;
  if (strchr(mode, 'q')) drop_streams();
  execvp(*arguments, arguments);
  fail(127, "%s: %m", *arguments);
}

static int greet(uint16_t forward) {
  int fd = forward_connect(peer, peer_port);
  own.forward = forward;
  if (fd < 0 || send(fd, &own, sizeof own, MSG_NOSIGNAL) != sizeof own) fail(EXIT_SSH_FAILURE, "cannot reach %s: %m", peer);
  tcp_keep_alive(fd);
  return fd;
}

static bool read_greeting(int fd, Greeting *greeting) {
  size_t length = 0;
  for (ssize_t read_now; length < sizeof *greeting; length += read_now > 0 ? read_now : 0) {
    if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, GREETING_TIMEOUT_SECONDS * 1000) == 0) return false;
    read_now = read(fd, (char *)greeting + length, sizeof *greeting - length);
    if (read_now <= 0 && !is_transient(read_now)) return false;
  }
  tcp_keep_alive(fd);
  uint8_t difference = 0;
  for (int index = 0; index < TOKEN_BYTES; index++) difference |= greeting->token[index] ^ own.token[index];
  return difference == 0;
}

/* Returns whether all ports were free. */
static bool listen_for_forwards(int warning_fd) {
  bool has_all = true;
  for (Forward *each = forwards; each < forwards + count; each++) {
    if (each->side != side || (each->fd = forward_listen(each->from, &each->from_port)) >= 0) continue;
    dprintf(warning_fd, "Warning: %s port forwarding failed for listen port %u: %m\n", side == 'L' ? "local" : "remote", each->from_port);
    has_all = false;
  }
  return has_all;
}

static void require_forwards(bool has_all) {
  if (!has_all && strchr(mode, 'e')) _exit(EXIT_SSH_FAILURE);
}

static void accept_client(void *context) {
  Forward *forward = context;
  int fd = accept4(forward->fd, NULL, NULL, SOCK_CLOEXEC);
  if (fd >= 0 && fork_child() == 0) forward_relay(fd, greet(forward - forwards));
  close_fd(&fd);
}

static void accept_peer(void *unused) {
  (void)unused;
  int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
  if (fd < 0 || fork_child() != 0) return close_fd(&fd);
  Greeting greeting;
  if (!read_greeting(fd, &greeting) || greeting.forward >= count || forwards[greeting.forward].side == side) _exit(1);
  const Forward *forward = &forwards[greeting.forward];
  int destination = forward_connect(forward->to, forward->to_port);
  if (destination < 0) fail(1, "connect to %s port %u failed: %m", forward->to, forward->to_port);
  forward_relay(fd, destination);
}

static void take_signal(void *unused) {
  (void)unused;
  struct signalfd_siginfo signal;
  if (read(signal_fd, &signal, sizeof signal) != sizeof signal) return;
  pid_t child;
  for (int ended; (child = waitpid(-1, &ended, WNOHANG)) > 0;) {
    if (child != command) continue;
    status = ended;
    command = 0;
    stop_listening();
    for (Forward *each = forwards; each < forwards + count; each++) {
      if (each->side == side && *each->from == '/') unlink(each->from);
    }
  }
  if (child < 0 && listener < 0) _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
  /* A command that runs has got the signal too, and decides. */
  if (signal.ssi_signo != SIGCHLD && command == 0) die_of(signal.ssi_signo);
}

static void take_announcement(void *unused) {
  (void)unused;
  Greeting greeting;
  int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
  if (fd < 0 || !read_greeting(fd, &greeting)) return close_fd(&fd);
  Buffer warnings = {0};
  for (ssize_t length; (length = buffer_read(&warnings, fd)) > 0 || is_transient(length);) continue;
  close(fd);
  bool has_all = warnings.length == 0;
  if (!has_all) buffer_write(&warnings, STDERR);
  require_forwards(has_all);
  peer_port = greeting.port;
}

/* Returns in a child, which writes to the descriptor when the caller may go on. */
static int detach(void) {
  int ends[2];
  pid_t child = pipe2(ends, O_CLOEXEC) < 0 ? -1 : fork();
  if (child < 0) fail(EXIT_SSH_FAILURE, "cannot go to the background: %m");
  close(ends[child > 0]);
  if (child > 0) _exit(read(ends[0], &(char){0}, 1) == 1 ? 0 : EXIT_SSH_FAILURE);
  setsid();
  return ends[1];
}

static void start_local_end(char **arguments) {
  uint8_t random[TOKEN_BYTES / 2];
  char text[TOKEN_BYTES + 16];
  if (getrandom(random, sizeof random, 0) != sizeof random) fail(EXIT_SSH_FAILURE, "getrandom: %m");
  for (size_t index = 0; index < sizeof random; index++) sprintf(text + 2 * index, "%02x", random[index]);
  memcpy(own.token, text, TOKEN_BYTES);
  sprintf(text + TOKEN_BYTES, "%u", own.port);
  setenv(VARIABLE, text, 1);
  require_forwards(listen_for_forwards(STDERR));
  int ready_fd = strchr(mode, 'f') ? detach() : -1;
  signal_fd = open_signal_fd((int[]){SIGCHLD, 0});
  for (start_command(arguments); peer_port == 0; loop_wait()) {
    loop_watch(listener, POLLIN, take_announcement, NULL);
    loop_watch(signal_fd, POLLIN, take_signal, NULL);
  }
  if (strchr(mode, 'q')) drop_streams();
  if (ready_fd >= 0 && write(ready_fd, "", 1) < 0) _exit(EXIT_SSH_FAILURE);
  close_fd(&ready_fd);
}

static void start_remote_end(char **arguments) {
  const char *text = getenv(VARIABLE) ?: "";
  if (strlen(text) <= TOKEN_BYTES) fail(EXIT_SSH_FAILURE, "%s is not set", VARIABLE);
  memcpy(own.token, text, TOKEN_BYTES);
  peer_port = atoi(text + TOKEN_BYTES);
  unsetenv(VARIABLE);
  int fd = greet(0);
  bool has_all = listen_for_forwards(fd);
  /* A checkpoint omits the unsent data of a closed socket. */
  shutdown(fd, SHUT_WR);
  while (is_transient(read(fd, &(char){0}, 1))) continue;
  close(fd);
  require_forwards(has_all);
  signal_fd = open_signal_fd((int[]){SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, 0});
  if (*arguments) start_command(arguments);
}

int tunnel_main(char **arguments) {
  program_invocation_short_name = "ssh";
  prctl(PR_SET_NAME, "ssh");
  count = count_of(arguments) < 4 ? -1 : atoi(arguments[3]);
  if (count < 0 || (count_of(arguments) - 4) / FORWARD_WORDS < (uint32_t)count) fail(2, "this program carries the forwards of ssh");
  side = *arguments[0];
  mode = arguments[1];
  peer = arguments[2];
  arguments += 4;
  forwards = calloc(count + 1, sizeof *forwards);
  listener = forward_listen("0.0.0.0", &own.port);
  if (!forwards || listener < 0) fail(EXIT_SSH_FAILURE, "cannot listen for forwarded connections: %m");
  for (int index = 0; index < count; index++, arguments += FORWARD_WORDS) {
    forwards[index] = (Forward){*arguments[0], arguments[1], arguments[3], atoi(arguments[2]), atoi(arguments[4]), -1};
  }
  signal(SIGCHLD, SIG_DFL);
  if (side == 'L') start_local_end(arguments);
  else start_remote_end(arguments);
  for (;; loop_wait()) {
    loop_watch(listener, POLLIN, accept_peer, NULL);
    for (int index = 0; index < count; index++) loop_watch(forwards[index].fd, POLLIN, accept_client, &forwards[index]);
    loop_watch(signal_fd, POLLIN, take_signal, NULL);
  }
}
