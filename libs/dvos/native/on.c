/*
 * `on`: asks the primary to start a task, and stands in for it. The task connects back (protocol.h), and gets its command
 * and streams from here. The exit status comes from the primary, which also knows when the task is lost.
 * Within a job, the step server of a running task takes the place of both (step-server.c).
 */
#include "job.h"

#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>

enum {
  /* Connections that have not shown the token yet. A new one replaces the oldest. */
  MAX_STRANGERS = 16,
  /* Of the arguments, only this much goes to the primary, for the task list. */
  MAX_SHOWN_ARGUMENTS = 32,
  MAX_SHOWN_BYTES = 256,
};

typedef struct {
  int from, to;
  Buffer bytes;
  size_t write_limit;
  bool is_done;
} Pump;

static char token[TOKEN_BYTES + 1];
static int listener, signal_fd, strangers[MAX_STRANGERS], connections[CALLER_CONNECTIONS];
static Pump pumps[CALLER_CONNECTIONS];
static Request request;
static int last_signal;
static bool is_ssh_step, is_console;

static void send_control(uint8_t byte) { buffer_append(&pumps[CALLER_CONTROL].bytes, &byte, 1); }

static void finish(Pump *pump) {
  int number = pump - pumps;
  pump->is_done = true;
  buffer_free(&pump->bytes);
  if (number == STDOUT || number == STDERR) send_control(CONTROL_CLOSE + number);
  else shutdown(pump->to, SHUT_WR);
}

static void read_pump(void *context) {
  Pump *pump = context;
  ssize_t count = buffer_read(&pump->bytes, pump->from);
  if (count <= 0 && !is_transient(count)) finish(pump);
}

static void write_pump(void *context) {
  Pump *pump = context;
  size_t length = pump->bytes.length < pump->write_limit ? pump->bytes.length : pump->write_limit;
  ssize_t count = write(pump->to, buffer_data(&pump->bytes), length);
  if (is_transient(count)) return;
  if (count < 0 && errno != EPIPE && pump->to < STREAMS) fail(1, "cannot write the output: %m");
  if (count >= 0) buffer_drop(&pump->bytes, count);
  if (count < 0 || (pump == &pumps[CALLER_COMMAND] && pump->bytes.length == 0)) finish(pump);
}

/* Standard output is shared and must stay blocking. After poll, a pipe takes PIPE_BUF bytes without blocking. */
static size_t write_limit_of(int fd) {
  struct stat file;
  return fstat(fd, &file) == 0 && S_ISREG(file.st_mode) ? SIZE_MAX : PIPE_BUF;
}

static void adopt(int number, int fd) {
  bool is_output = number == STDOUT || number == STDERR;
  connections[number] = fd;
  pumps[number].from = is_output ? fd : number == STDIN ? STDIN : -1;
  pumps[number].to = is_output ? number : fd;
  pumps[number].write_limit = is_output ? write_limit_of(number) : SIZE_MAX;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  for (number = 0; number < CALLER_CONNECTIONS; number++) {
    if (connections[number] < 0) return;
  }
  close_fd(&listener);
  for (int index = 0; index < MAX_STRANGERS; index++) {
    if (strangers[index] != fd) close_fd(&strangers[index]);
  }
}

/* The greeting is one small write, so it arrives whole. */
static void check_stranger(void *context) {
  int *fd = context;
  uint8_t greeting[TOKEN_BYTES + 1] = {0}, difference = 0;
  ssize_t count = read(*fd, greeting, sizeof greeting);
  if (is_transient(count)) return;
  for (int index = 0; index < TOKEN_BYTES; index++) difference |= greeting[index] ^ token[index];
  int number = greeting[TOKEN_BYTES];
  bool is_valid = count == sizeof greeting && difference == 0 && number < CALLER_CONNECTIONS;
  if (!is_valid || connections[number] >= 0) return close_fd(fd);
  adopt(number, *fd);
  *fd = -1;
}

static void accept_stranger(void *unused) {
  (void)unused;
  static unsigned next;
  int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) return;
  int *slot = &strangers[next++ % MAX_STRANGERS];
  close_fd(slot);
  *slot = fd;
}

static uint16_t start_listening(void) {
  struct sockaddr_in address = {.sin_family = AF_INET};
  uint8_t random[TOKEN_BYTES / 2];
  listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (listen(listener, MAX_STRANGERS) < 0 || getsockname(listener, (void *)&address, &(socklen_t){sizeof address}) < 0 ||
      getrandom(random, sizeof random, 0) != sizeof random) {
    fail(EXIT_OWN_FAILURE, "cannot listen for the task: %m");
  }
  for (size_t index = 0; index < sizeof random; index++) sprintf(token + 2 * index, "%02x", random[index]);
  memset(strangers, -1, sizeof strangers);
  memset(connections, -1, sizeof connections);
  return ntohs(address.sin_port);
}

static void flush_control(void) {
  if (connections[CALLER_CONTROL] >= 0) write_pump(&pumps[CALLER_CONTROL]);
}

/* A shell leaves a loop at Ctrl-C only if the command died of the signal. */
void die_of(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
  signal(number, SIG_DFL);
  raise(number);
  sigprocmask(SIG_UNBLOCK, &set, NULL);
  _exit(128 + number);
}

static void send_size(void) {
  struct winsize size;
  if (!is_console || ioctl(STDIN, TIOCGWINSZ, &size) < 0) return;
  send_control(CONTROL_RESIZE);
  buffer_append(&pumps[CALLER_CONTROL].bytes, &size, sizeof size);
}

static void forward_signal(void *unused) {
  (void)unused;
  struct signalfd_siginfo signal;
  if (read(signal_fd, &signal, sizeof signal) != sizeof signal) return;
  int number = signal.ssi_signo;
  if (number == SIGWINCH) return send_size();
  /* Before the task has connected, and after it has ended, there is nobody else to take the signal. */
  bool is_alone = connections[CALLER_CONTROL] < 0 || request.text;
  if (is_alone && number != SIGCONT && number != SIGTSTP) die_of(number);
  if (number != SIGCONT && number != SIGTSTP) last_signal = number;
  send_control(number == SIGTSTP ? SIGSTOP : number);
  if (number != SIGTSTP) return;
  flush_control();
  raise(SIGSTOP);
}

/* A signal that is ignored here, as under nohup, is not forwarded. */
static void catch_signals(void) {
  static const int forwarded[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGTSTP, SIGCONT, SIGWINCH, 0};
  int caught[sizeof forwarded / sizeof *forwarded] = {0}, count = 0;
  for (const int *number = forwarded; *number; number++) {
    if (signal(*number, SIG_DFL) == SIG_IGN) signal(*number, SIG_IGN);
    else caught[count++] = *number;
  }
  signal_fd = open_signal_fd(caught);
  signal(SIGPIPE, SIG_IGN);
  /* In the background, reading the terminal then fails, which ends the input. */
  signal(SIGTTIN, SIG_IGN);
}

uint32_t count_of(char **list) {
  uint32_t count = 0;
  while (list[count]) count++;
  return count;
}

/* In the format of command_parse. */
static void encode_command(Buffer *body, char **arguments) {
  char *directory = getcwd(NULL, 0);
  if (!directory) fail(EXIT_OWN_FAILURE, "cannot find the current directory: %m");
  for (int unused = 0; unused < 4; unused++) buffer_append_word(body, 0);
  buffer_append_word(body, count_of(arguments));
  buffer_append_word(body, count_of(environ));
  buffer_append(body, "\0", 2);
  buffer_append_string(body, directory);
  for (char **next = arguments; *next; next++) buffer_append_string(body, *next);
  for (char **next = environ; *next; next++) buffer_append_string(body, *next);
}

static void prepare_request(const char *node, uint16_t port, char **arguments, bool is_remote_shell) {
  char text[MAX_SHOWN_BYTES];
  request_add(&request, is_remote_shell ? "on-ssh" : "on");
  request_add(&request, node);
  request_add(&request, token);
  snprintf(text, sizeof text, "%d", port);
  request_add(&request, text);
  int terminals = is_remote_shell ? 0 : isatty(STDIN) | isatty(STDOUT) << 1 | isatty(STDERR) << 2;
  snprintf(text, sizeof text, "%d", (is_console ? IS_CONSOLE | 7 : terminals) | (is_ssh_step ? IS_SSH_STEP : 0));
  request_add(&request, text);
  for (int index = 0; index < MAX_SHOWN_ARGUMENTS && arguments[index]; index++) {
    snprintf(text, sizeof text, "%s", arguments[index]);
    request_add(&request, text);
  }
}

static void watch_pump(Pump *pump) {
  if (pump->is_done) return;
  if (pump->bytes.length > 0) loop_watch(pump->to, POLLOUT, write_pump, pump);
  else loop_watch(pump->from, POLLIN, read_pump, pump);
}

/* A task that was killed or lost does not end its output, so only what has arrived counts. */
static bool has_output(int stream) {
  int unread = 0;
  if (connections[stream] < 0 || pumps[stream].is_done) return false;
  return pumps[stream].bytes.length > 0 || (ioctl(connections[stream], FIONREAD, &unread) == 0 && unread > 0);
}

static _Noreturn void run(const char *node, char **arguments, bool is_remote_shell, bool has_input) {
  /* A closed standard stream must not lend its number to a socket. */
  for (int fd = 0; fd < STREAMS; fd++) {
    if (fcntl(fd, F_GETFD) < 0) open("/dev/null", O_RDWR);
  }
  if (!has_input) dup2(open("/dev/null", O_RDONLY), STDIN);
  catch_signals();
  encode_command(&pumps[CALLER_COMMAND].bytes, arguments);
  prepare_request(node, start_listening(), arguments, is_remote_shell);
  while (!request.text || has_output(STDOUT) || has_output(STDERR)) {
    for (int number = 0; number < CALLER_CONNECTIONS; number++) {
      if (connections[number] >= 0) watch_pump(&pumps[number]);
    }
    for (int index = 0; index < MAX_STRANGERS; index++) {
      loop_watch(strangers[index], POLLIN, check_stranger, &strangers[index]);
    }
    loop_watch(listener, POLLIN, accept_stranger, NULL);
    loop_watch(signal_fd, POLLIN, forward_signal, NULL);
    if (!request.text) request_watch(&request);
    loop_wait();
  }
  if (request.server && strcmp(request.text, STEP_MEMORY_KILL) == 0) step_memory_mark(getppid());
  if (request.status < 0) die_of(-request.status);
  if (last_signal != 0 && request.status == 128 + last_signal) die_of(last_signal);
  request_finish(&request);
}

/* DRVS_JOB_HOSTS is a list of ` HOST=ADDRESS`. Returns NULL for a host that is not one of the job's. */
static const char *job_address_of(const char *host) {
  char *hosts = getenv("DRVS_JOB_HOSTS"), *entry, *found;
  if (!hosts || !getenv("DRVS_JOB_KEY") || asprintf(&entry, " %s=", host) < 0) return NULL;
  if (!(found = strstr(hosts, entry))) return NULL;
  found += strlen(entry);
  return strndup(found, strcspn(found, " "));
}

void on_job_host(const char *host, bool wants_console, char **arguments) {
  if (!(request.server = job_address_of(host))) fail(EXIT_OWN_FAILURE, "%s is not a node of this job", host);
  is_console = wants_console;
  is_ssh_step = strcmp(getenv("DRVS_SSH_HOST") ?: "", host) == 0;
  unsetenv("DRVS_SSH_HOST");
  send_size();
  run(getenv("DRVS_JOB_KEY"), arguments, true, true);
}

static const char USAGE[] = "usage: on [-n] NODE|any COMMAND [ARGUMENT...]\n"
                            "Runs COMMAND as a new task on NODE, or on the least loaded node.\n"
                            "  -n  do not read standard input\n";

int on_main(char **arguments) {
  bool has_input = !(arguments[0] && strcmp(arguments[0], "-n") == 0);
  if (!has_input) arguments++;
  bool is_help = arguments[0] && (strcmp(arguments[0], "--help") == 0 || strcmp(arguments[0], "-h") == 0);
  if (count_of(arguments) >= 2 && arguments[0][0] != '-') run(arguments[0], arguments + 1, false, has_input);
  dprintf(is_help ? STDOUT : STDERR, "%s", USAGE);
  return is_help ? 0 : 2;
}

/* Takes ssh's arguments: options, the host, and words that a shell there evaluates. Only -n has an effect. */
int remote_shell_main(char **arguments) {
  const char *node = NULL;
  bool has_input = true;
  for (; *arguments && (!node || **arguments == '-'); arguments++) {
    const char *word = *arguments;
    if (word[0] != '-') node = strchr(word, '@') ? strrchr(word, '@') + 1 : word;
    else if (strcmp(word, "-n") == 0) has_input = false;
    else if (word[1] && !word[2] && strchr("bcEeFIiJLlmOopRSWw", word[1]) && arguments[1]) arguments++;
  }
  if (!*arguments) fail(2, "usage: on-ssh [OPTION...] NODE|any SHELL-COMMAND...");
  Buffer script = {0};
  for (; *arguments; arguments++) {
    buffer_append(&script, *arguments, strlen(*arguments));
    buffer_append(&script, arguments[1] ? " " : "", 1);
  }
  char *shell = getenv("SHELL");
  if (!shell || access(shell, X_OK) < 0) shell = "/bin/sh";
  if ((request.server = job_address_of(node))) node = getenv("DRVS_JOB_KEY");
  run(node, (char *[]){shell, "-c", (char *)buffer_data(&script), NULL}, true, has_input);
}
