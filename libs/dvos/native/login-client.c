/* The command of a console that joins its person's login task: it connects its own terminal or pipes to a session there. */
#include "login.h"
#include "request.h"

#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <termios.h>

static int connection, signal_fd;
static Buffer incoming, outgoing;
static bool is_terminal, is_lost, is_input_ended;

static void append_size(Buffer *buffer) {
  struct winsize size = {0};
  ioctl(STDIN, TIOCGWINSZ, &size);
  buffer_append_word(buffer, size.ws_row);
  buffer_append_word(buffer, size.ws_col);
}

static void send_start(char **variables) {
  Buffer body = {0};
  uint32_t count = 0;
  while (variables[count]) count++;
  uint32_t numbers[] = {0, 2, count};
  const char *strings[] = {"", "", getenv("DRVS_HOME") ?: "/home", "shell", "-l"};
  buffer_append_word(&body, is_terminal ? IS_CONSOLE : IS_PIPED_CONSOLE);
  append_size(&body);
  for (int index = 0; index < 3; index++) buffer_append_word(&body, numbers[index]);
  for (int index = 0; index < 5; index++) buffer_append_string(&body, strings[index]);
  for (; *variables; variables++) {
    buffer_append(&body, *variables, strlen(*variables));
    buffer_append(&body, "=", 1);
    buffer_append_string(&body, getenv(*variables) ?: "");
  }
  login_append(&outgoing, LOGIN_START, buffer_data(&body), body.length);
  buffer_free(&body);
}

/* The primary starts the login task if it must, and responds with its address and key. */
static void join(char **variables) {
  Request request = {0};
  char address[64], key[64];
  request_add(&request, "login");
  while (!request.text) {
    request_watch(&request);
    loop_wait();
  }
  if (request.status != 0 || sscanf(request.text, "%63s %63s", address, key) != 2) request_finish(&request);
  request_free(&request);
  connection = tcp_connect(address, LOGIN_PORT);
  if (connection < 0) fail(EXIT_OWN_FAILURE, "cannot reach the login task: %m");
  tcp_keep_alive(connection);
  login_append(&outgoing, LOGIN_KEY, key, strlen(key));
  send_start(variables);
}

static void read_keys(void *unused) {
  (void)unused;
  char bytes[4096];
  ssize_t count = read(STDIN, bytes, sizeof bytes);
  if (count > 0) login_append(&outgoing, STDIN, bytes, count);
  if (count > 0 || is_transient(count)) return;
  if (is_terminal) _exit(128 + SIGHUP);
  buffer_append_word(&outgoing, LOGIN_END_OF_INPUT << 24);
  is_input_ended = true;
}

static void send_size(void *unused) {
  (void)unused;
  struct signalfd_siginfo signal;
  while (read(signal_fd, &signal, sizeof signal) > 0) continue;
  buffer_append_word(&outgoing, LOGIN_RESIZE << 24 | 8);
  append_size(&outgoing);
  /* A new viewer asks for a repaint by changing the size and changing it back, which may look like no change here. */
  buffer_append_word(&outgoing, LOGIN_REPAINT << 24);
}

static void read_connection(void *unused) {
  (void)unused;
  ssize_t count = buffer_read(&incoming, connection);
  is_lost = count <= 0 && !is_transient(count);
  for (LoginFrame frame; login_take(&incoming, &frame);) {
    int status = frame.type == LOGIN_EXIT ? (int)word_at(frame.body, 0) : -1;
    if (status >= 0) _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
    FILE *stream = frame.type == STDERR ? stderr : stdout;
    fwrite(frame.body, 1, frame.length, stream);
    fflush(stream);
  }
}

static void write_connection(void *unused) {
  (void)unused;
  buffer_write(&outgoing, connection);
}

/* The arguments name the variables that the shell gets. */
int login_client_main(char **variables) {
  struct termios modes;
  is_terminal = tcgetattr(STDIN, &modes) == 0;
  if (is_terminal) {
    cfmakeraw(&modes);
    tcsetattr(STDIN, TCSANOW, &modes);
  }
  signal(SIGPIPE, SIG_IGN);
  signal_fd = open_signal_fd((int[]){SIGWINCH, 0});
  for (join(variables); !is_lost; loop_wait()) {
    loop_watch(signal_fd, POLLIN, send_size, NULL);
    loop_watch(connection, POLLIN, read_connection, NULL);
    if (outgoing.length > 0) loop_watch(connection, POLLOUT, write_connection, NULL);
    else if (!is_input_ended) loop_watch(STDIN, POLLIN, read_keys, NULL);
  }
  fail(EXIT_OWN_FAILURE, "the login task has ended\r");
}
