/*
 * The connections of a task to the `on` that started it (protocol.h). They run over the private network, so they survive
 * a move of either task. They stay open to the end, because a checkpoint omits the unsent data of a closed socket.
 */
#include "init.h"

#include <sys/ioctl.h>

typedef struct {
  int fd;
  Buffer outgoing;
  bool is_finished;
} Connection;

static Connection connections[CALLER_CONTROL + 1];
static bool exists, is_closed, is_ending;

static void append_greeting(Buffer *buffer, const Command *command, uint8_t number) {
  buffer_append(buffer, command->caller_token, strlen(command->caller_token));
  buffer_append(buffer, &number, 1);
}

void caller_open(const Command *command) {
  exists = true;
  for (int number = 0; number <= CALLER_CONTROL; number++) {
    connections[number].fd = tcp_connect(command->caller_address, command->caller_port);
    append_greeting(&connections[number].outgoing, command, number);
  }
  tcp_keep_alive(connections[CALLER_CONTROL].fd);
}

/* Runs in the child, and blocks. */
bool caller_fetch_command(const Command *command, Buffer *body) {
  int fd = tcp_connect(command->caller_address, command->caller_port);
  if (fd < 0) return false;
  fcntl(fd, F_SETFL, 0);
  append_greeting(body, command, CALLER_COMMAND);
  ssize_t count;
  do count = buffer_write(body, fd);
  while (is_transient(count));
  while (count > 0 || is_transient(count)) count = buffer_read(body, fd);
  return count == 0;
}

bool caller_exists(void) { return exists; }
bool caller_is_closed(void) { return is_closed; }
size_t caller_room(int stream) { return connections[stream].outgoing.length == 0 ? MAX_DATA_BYTES : 0; }

void caller_send(int stream, const uint8_t *bytes, size_t length) {
  if (!connections[stream].is_finished) buffer_append(&connections[stream].outgoing, bytes, length);
}

static void finish_output(int stream) {
  connections[stream].is_finished = true;
  buffer_free(&connections[stream].outgoing);
  streams_close_output(stream);
}

void caller_close(void) {
  if (!exists || is_closed) return;
  is_closed = true;
  for (int number = 0; number <= CALLER_CONTROL; number++) close_fd(&connections[number].fd);
  streams_end_input();
  finish_output(STDOUT);
  finish_output(STDERR);
}

/* Ends the output, and returns true once `on` has all of it. */
bool caller_finish(void) {
  is_ending = true;
  return !exists || (connections[STDOUT].is_finished && connections[STDERR].is_finished);
}

static void write_connection(void *context) {
  Connection *connection = context;
  if (is_closed || connection->outgoing.length == 0) return;
  ssize_t count = buffer_write(&connection->outgoing, connection->fd);
  if (count < 0 && !is_transient(count)) command_hang_up();
}

static void read_input(void *unused) {
  (void)unused;
  static uint8_t bytes[MAX_DATA_BYTES];
  ssize_t count = read(connections[STDIN].fd, bytes, sizeof bytes);
  if (count > 0) streams_add_input(bytes, count);
  else if (!is_transient(count)) streams_end_input();
}

static void read_control(void *unused) {
  (void)unused;
  static struct winsize size;
  static size_t size_left;
  uint8_t byte;
  ssize_t count = read(connections[CALLER_CONTROL].fd, &byte, 1);
  if (is_closed || is_transient(count)) return;
  if (count <= 0) command_hang_up();
  else if (size_left > 0) {
    ((uint8_t *)&size)[sizeof size - size_left] = byte;
    if (--size_left == 0) streams_resize(size.ws_row, size.ws_col);
  } else if (byte == CONTROL_RESIZE) size_left = sizeof size;
  else if (byte == CONTROL_CLOSE + STDOUT || byte == CONTROL_CLOSE + STDERR) finish_output(byte - CONTROL_CLOSE);
  else command_signal(byte);
}

void caller_watch(void) {
  if (!exists || is_closed) return;
  for (int number = 0; number <= CALLER_CONTROL; number++) {
    Connection *connection = &connections[number];
    if (connection->fd < 0) {
      command_hang_up();
      return loop_wake_at(0);
    }
    if (connection->outgoing.length > 0) loop_watch(connection->fd, POLLOUT, write_connection, connection);
    else if (is_ending && (number == STDOUT || number == STDERR)) shutdown(connection->fd, SHUT_WR);
  }
  if (streams_want_input()) loop_watch(connections[STDIN].fd, POLLIN, read_input, NULL);
  loop_watch(connections[CALLER_CONTROL].fd, POLLIN, read_control, NULL);
}
