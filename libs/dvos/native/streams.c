/* The command's standard streams: pipes and at most one terminal, relayed to the primary or to the caller. */
#include "init.h"

#include <sys/ioctl.h>
#include <termios.h>

/* End of file on a terminal lasts for one read, so it is repeated. */
enum { EOF_REPEAT_MS = 100 };
/* It counts as the task's memory, of which a few MiB are kept free. */
enum { MAX_SPOOL_BYTES = 2 * 1024 * 1024 };

typedef struct {
  int fd, stream;
} Source;

enum { TERMINAL, SOURCES = 3 };
static Source sources[SOURCES] = {{-1, STDERR}, {-1, STDOUT}, {-1, STDERR}};
static int64_t credit[STREAMS];
/* Output from while the primary was away. A record is a word with the stream (1 byte) and the length (3), then the bytes. */
static Buffer spool;
/* Held open, so that the terminal outlives a moment in which no process has it open. */
static int terminal_slave = -1;
static uint32_t flags;

static int input_fd = -1;
static Buffer input;
static bool is_open, is_input_ended;
static uint64_t input_offset;
static int64_t next_eof_ms;

static bool is_terminal(int stream) { return flags & 1 << stream; }

/* The user's own terminal has echoed and edited the input already, and translates the output. */
static void pass_bytes_unchanged(int fd) {
  struct termios modes;
  tcgetattr(fd, &modes);
  modes.c_iflag = IUTF8;
  modes.c_oflag &= ~OPOST;
  modes.c_lflag = ICANON;
  modes.c_cc[VERASE] = modes.c_cc[VKILL] = _POSIX_VDISABLE;
  tcsetattr(fd, TCSANOW, &modes);
}

static void use_utf8(int fd) {
  struct termios modes;
  tcgetattr(fd, &modes);
  modes.c_iflag |= IUTF8;
  tcsetattr(fd, TCSANOW, &modes);
}

static bool open_terminal(const Command *command) {
  int master = sources[TERMINAL].fd = open("/dev/ptmx", O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
  if (master < 0 || unlockpt(master) < 0) return false;
  terminal_slave = ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);
  if (terminal_slave < 0) return false;
  if (is_terminal(STDOUT)) sources[TERMINAL].stream = STDOUT;
  if (flags & IS_CONSOLE) use_utf8(terminal_slave);
  else pass_bytes_unchanged(terminal_slave);
  streams_resize(command->rows, command->columns);
  return true;
}

static int duplicate(int fd) { return fcntl(fd, F_DUPFD_CLOEXEC, STREAMS); }

/* Returns the command's end of the stream, or -1. */
static int open_stream(int stream) {
  if (stream == STDIN && !(flags & HAS_STDIN)) return open("/dev/null", O_RDONLY | O_CLOEXEC);
  if (is_terminal(stream)) {
    if (stream == STDIN) input_fd = duplicate(sources[TERMINAL].fd);
    return duplicate(terminal_slave);
  }
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) < 0) return -1;
  int own = ends[stream == STDIN];
  fcntl(own, F_SETFL, O_NONBLOCK);
  if (stream == STDIN) input_fd = own;
  else sources[stream].fd = own;
  return ends[stream != STDIN];
}

static void close_input(void) {
  close_fd(&input_fd);
  buffer_free(&input);
  link_send(FRAME_CLOSE, STDIN, NULL, 0);
}

bool streams_open(const Command *command, int child_fds[STREAMS]) {
  flags = command->flags;
  is_open = true;
  if ((is_terminal(STDIN) || is_terminal(STDOUT) || is_terminal(STDERR)) && !open_terminal(command)) return false;
  for (int stream = STDERR; stream >= STDIN; stream--) {
    if ((child_fds[stream] = open_stream(stream)) < 0) return false;
  }
  if (input_fd < 0) close_input();
  return true;
}

void streams_add_input(const uint8_t *bytes, size_t length) {
  input_offset += length;
  if (!is_open || (input_fd >= 0 && !is_input_ended)) buffer_append(&input, bytes, length);
  else close_input();
}

void streams_end_input(void) { is_input_ended = true; }
bool streams_want_input(void) { return input_fd >= 0 && input.length == 0 && !is_input_ended; }
uint64_t streams_input_offset(void) { return input_offset; }

static void write_input(void *unused) {
  (void)unused;
  if (input_fd < 0) return;
  ssize_t count = buffer_write(&input, input_fd);
  if (count < 0 && !is_transient(count)) close_input();
  if (count > 0 && !caller_exists()) link_send_word(FRAME_CREDIT, STDIN, count);
}

static void type_end_of_file(void) {
  if (now_ms() >= next_eof_ms) {
    next_eof_ms = now_ms() + EOF_REPEAT_MS;
    struct termios modes;
    bool is_unread = poll(&(struct pollfd){.fd = terminal_slave, .events = POLLIN}, 1, 0) != 0;
    if (!is_unread && tcgetattr(terminal_slave, &modes) == 0) buffer_append(&input, &modes.c_cc[VEOF], 1);
  }
  loop_wake_at(next_eof_ms);
}

static void watch_input(void) {
  if (input_fd >= 0 && input.length == 0 && is_input_ended) {
    if (is_terminal(STDIN)) type_end_of_file();
    else close_fd(&input_fd);
  }
  if (input.length > 0) loop_watch(input_fd, POLLOUT, write_input, NULL);
}

void streams_add_credit(int stream, int64_t bytes) { credit[stream] += bytes; }
void streams_reset_credit(void) { credit[STDOUT] = credit[STDERR] = 0; }

static size_t room_for(int stream) {
  if (caller_exists()) return caller_room(stream);
  if (link_is_down()) return spool.length < MAX_SPOOL_BYTES ? MAX_DATA_BYTES : 0;
  if (spool.length > 0) return 0;
  return credit[stream] <= 0 ? 0 : credit[stream] < MAX_DATA_BYTES ? credit[stream] : MAX_DATA_BYTES;
}

static bool may_read(const Source *source) {
  return source->fd >= 0 && room_for(source->stream) > 0 && (caller_exists() || link_has_room() || link_is_down());
}

static void send_output(int stream, const uint8_t *bytes, size_t length) {
  credit[stream] -= length;
  link_send(FRAME_DATA, stream, bytes, length);
}

static void send_spool(void) {
  while (spool.length > 0 && link_has_room()) {
    const uint8_t *record = buffer_data(&spool);
    int64_t length = word_at(record, 0) & 0xffffff;
    if (credit[record[0]] < length) return;
    send_output(record[0], record + 4, length);
    buffer_drop(&spool, 4 + length);
  }
  if (spool.length == 0) buffer_free(&spool);
}

static void close_source(Source *source) {
  close_fd(&source->fd);
  if (source != &sources[TERMINAL] || terminal_slave < 0) return;
  close_fd(&terminal_slave);
  if (is_terminal(STDIN)) close_input();
}

/* Returns false if the source is empty for now. */
static bool relay(Source *source) {
  static uint8_t bytes[MAX_DATA_BYTES];
  ssize_t count = read(source->fd, bytes, room_for(source->stream));
  if (is_transient(count)) return errno == EINTR;
  if (count <= 0) close_source(source);
  else if (caller_exists()) caller_send(source->stream, bytes, count);
  else if (!link_is_down()) send_output(source->stream, bytes, count);
  else {
    buffer_append_word(&spool, source->stream << 24 | count);
    buffer_append(&spool, bytes, count);
  }
  return true;
}

static void read_source(void *context) {
  Source *source = context;
  if (source->fd >= 0 && room_for(source->stream) > 0) relay(source);
}

void streams_watch(void) {
  watch_input();
  send_spool();
  for (Source *source = sources; source < sources + SOURCES; source++) {
    if (may_read(source)) loop_watch(source->fd, POLLIN, read_source, source);
  }
}

/* After the task's processes are killed: relays what they left, and returns true once that is done. */
bool streams_drain(void) {
  bool is_done = true;
  send_spool();
  for (Source *source = sources; source < sources + SOURCES; source++) {
    while (may_read(source) && relay(source)) continue;
    struct pollfd state = {.fd = source->fd, .events = POLLIN};
    if (poll(&state, 1, 0) < 0 || state.revents & POLLIN) is_done = false;
    else close_source(source);
  }
  return is_done && spool.length == 0;
}

bool streams_have_open_pipe(void) { return sources[STDOUT].fd >= 0 || sources[STDERR].fd >= 0; }

void streams_close_output(int stream) {
  for (Source *source = sources; source < sources + SOURCES; source++) {
    /* Closing the terminal hangs the command up, so it stays while it serves another stream. */
    bool is_needed = source == &sources[TERMINAL] && !is_terminal(stream);
    if (source->stream == stream && !is_needed) close_source(source);
  }
}

void streams_resize(uint32_t rows, uint32_t columns) {
  ioctl(sources[TERMINAL].fd, TIOCSWINSZ, &(struct winsize){.ws_row = rows, .ws_col = columns});
}

void streams_hang_up(void) { close_source(&sources[TERMINAL]); }
