/*
 * Carries the unread input and output of a task's pseudo-terminals. CRIU misses a half-typed line, echoes and translates the rest
 * a second time, and after an undone dump leaves the queues empty and the descriptors non-blocking. So it is given empty queues.
 */
#include "stopped-task.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

/* The line discipline holds this many characters. Up to 128 KiB more wait before it, not yet echoed or translated. */
enum { LINE_BUFFER = 4095, MAX_QUEUED = 256 * 1024 };
/* Stands for Ctrl-D among the characters of the input. */
enum { END_OF_FILE = 256, CONTROL_D = 4 };
enum { WRITE_TIMEOUT_MS = 2000 };
/* The smallest and the largest buffer of a terminal's queue. Each takes two writes of its size (drivers/tty/tty_buffer.c). */
enum { SMALL_WRITE = 256, LARGE_WRITE = 1792 };

/* An entry of terminals.img, which is followed by its input and its output. */
typedef struct {
  uint32_t index, is_slave_closed, input_count, output_count;
} Header;

typedef struct Terminal {
  Header header;
  uint16_t *input;
  uint8_t *output;
  int master;
  bool has_slave;
  struct Terminal *next;
} Terminal;

typedef struct Descriptor {
  const Process *process;
  int fd, flags;
  struct Descriptor *next;
} Descriptor;

static Terminal *terminals;
static Descriptor *descriptors;
static bool is_out_of_memory;

static Terminal *terminal_at(uint32_t index) {
  Terminal *terminal = terminals;
  while (terminal && terminal->header.index != index) terminal = terminal->next;
  if (terminal || !(terminal = malloc(sizeof *terminal))) return terminal;
  *terminal = (Terminal){{.index = index}, malloc(2 * MAX_QUEUED), malloc(MAX_QUEUED), -1, false, terminals};
  return terminal->input && terminal->output ? terminals = terminal : NULL;
}

static void note_descriptor(const Process *process, int fd, const char *target) {
  unsigned index;
  bool is_slave = sscanf(target, "/dev/pts/%u", &index) == 1;
  if (!is_slave && strcmp(target, "/dev/pts/ptmx") != 0 && strcmp(target, "/dev/ptmx") != 0) return;
  int copy = copy_descriptor(process, fd);
  if (is_slave || ioctl(copy, TIOCGPTN, &index) == 0) {
    Terminal *terminal = terminal_at(index);
    Descriptor *descriptor = terminal ? malloc(sizeof *descriptor) : NULL;
    if (descriptor) {
      *descriptor = (Descriptor){process, fd, fcntl(copy, F_GETFL), descriptors};
      descriptors = descriptor;
      terminal->has_slave |= is_slave;
      if (!is_slave && terminal->master < 0) terminal->master = fcntl(copy, F_DUPFD_CLOEXEC, 0);
    } else is_out_of_memory = true;
  }
  close(copy);
}

static int events_of(int fd, int wanted, int timeout_ms) {
  struct pollfd state = {.fd = fd, .events = wanted};
  return poll(&state, 1, timeout_ms) > 0 ? state.revents : 0;
}

static int open_slave(const Terminal *terminal) {
  return ioctl(terminal->master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
}

static bool is_canonical(const struct termios *modes) { return (modes->c_lflag & (ICANON | EXTPROC)) == ICANON; }

/* In canonical mode each read returns one line. A line without a delimiter was ended by Ctrl-D. */
static void read_input(Terminal *terminal, int slave, const struct termios *modes) {
  uint8_t line[LINE_BUFFER + 1];
  uint32_t *count = &terminal->header.input_count;
  tcsetattr(slave, TCSANOW, modes);
  for (ssize_t length; *count + sizeof line < MAX_QUEUED && (length = read(slave, line, sizeof line)) >= !is_canonical(modes);) {
    for (ssize_t at = 0; at < length; at++) terminal->input[(*count)++] = line[at];
    uint8_t last = length > 0 ? line[length - 1] : 0;
    bool is_delimited = last && (last == '\n' || last == modes->c_cc[VEOL] || last == modes->c_cc[VEOL2]);
    if (is_canonical(modes) && !is_delimited) terminal->input[(*count)++] = END_OF_FILE;
  }
}

static void take_input(Terminal *terminal, const struct termios *modes) {
  int slave = open_slave(terminal);
  struct termios silent = *modes;
  silent.c_lflag &= ~(ECHO | ECHONL);
  silent.c_cc[VMIN] = 1;
  if (is_canonical(modes)) read_input(terminal, slave, &silent);
  silent.c_lflag &= ~ICANON;
  read_input(terminal, slave, &silent);
  tcsetattr(slave, TCSANOW, modes);
  close(slave);
}

static void take_output(Terminal *terminal) {
  int master = terminal->master, is_packet_mode = 0;
  uint32_t *count = &terminal->header.output_count;
  ioctl(master, TIOCGPKT, &is_packet_mode);
  ioctl(master, TIOCPKT, &(int){0});
  for (ssize_t length; events_of(master, POLLIN, 0) & POLLIN && (length = read(master, terminal->output + *count, MAX_QUEUED - *count)) > 0;) {
    *count += length;
  }
  ioctl(master, TIOCPKT, &is_packet_mode);
}

bool take_terminals(FILE *facts, bool takes_queues) {
  for_each_descriptor(note_descriptor);
  for (const Descriptor *each = descriptors; each; each = each->next) {
    fprintf(facts, "terminal descriptor %d of process %d\tflags %o\n", each->fd, each->process->pid, each->flags & (O_APPEND | O_NONBLOCK | O_ASYNC));
  }
  for (Terminal *terminal = terminals; terminal && takes_queues; terminal = terminal->next) {
    Header *header = &terminal->header;
    struct termios modes = {0};
    struct winsize size;
    if (tcgetattr(terminal->master, &modes) < 0 || ioctl(terminal->master, TIOCGWINSZ, &size) < 0) continue;
    header->is_slave_closed = (events_of(terminal->master, 0, 0) & POLLHUP) != 0;
    /* Opening and closing a slave that nobody has opened yet would hang the master up. */
    if (terminal->has_slave || header->is_slave_closed) take_input(terminal, &modes);
    take_output(terminal);
    fprintf(facts, "settings of terminal %u\t%ux%u, modes %x:%x:%x, keys %08x%s\n", header->index, size.ws_col, size.ws_row, modes.c_iflag,
            modes.c_oflag, modes.c_lflag, add_to_hash(EMPTY_HASH, modes.c_cc, VEOL2 + 1), header->is_slave_closed ? ", closed" : "");
    fprintf(facts, "input of terminal %u\t%u unread characters (%08x)\n", header->index, header->input_count,
            add_to_hash(EMPTY_HASH, terminal->input, 2 * header->input_count));
    fprintf(facts, "output of terminal %u\t%u unread bytes (%08x)\n", header->index, header->output_count,
            add_to_hash(EMPTY_HASH, terminal->output, header->output_count));
  }
  return !is_out_of_memory;
}

/*
 * How much a queue holds depends on the sizes of the writes. Small buffers waste nothing, and the last one may exceed the limit,
 * so this order also fits what was a full queue. The kernel makes room in the background, and does not always announce that.
 */
static bool write_all(int fd, const uint8_t *bytes, size_t count) {
  for (int waited_ms = 0; count > 0 && waited_ms < WRITE_TIMEOUT_MS;) {
    ssize_t written = write(fd, bytes, count > 2 * LARGE_WRITE ? SMALL_WRITE : count > LARGE_WRITE ? LARGE_WRITE : count);
    if (written > 0) bytes += written, count -= written;
    else if (errno == EAGAIN) usleep(1000), waited_ms++;
    else break;
  }
  return count == 0;
}

/* Modes in which characters pass unchanged, and only line delimiters are special. */
static struct termios verbatim(struct termios modes) {
  modes.c_iflag &= ~(ICRNL | INLCR | IGNCR | ISTRIP | IUCLC | PARMRK);
  modes.c_oflag &= ~OPOST;
  modes.c_lflag &= ~(ECHO | ECHONL | ISIG);
  const int keys[] = {VEOF, VERASE, VKILL, VWERASE, VLNEXT, VREPRINT, VSTART, VSTOP};
  for (size_t at = 0; at < sizeof keys / sizeof *keys; at++) modes.c_cc[keys[at]] = _POSIX_VDISABLE;
  return modes;
}

/* TIOCSTI acts at once. A write to the master would be processed later, perhaps in the task's own modes. */
static bool type_character(int slave, uint16_t character, const struct termios *modes) {
  if (character != END_OF_FILE) return ioctl(slave, TIOCSTI, &(char){character}) == 0;
  struct termios with_end = *modes;
  with_end.c_cc[VEOF] = CONTROL_D;
  return tcsetattr(slave, TCSANOW, &with_end) == 0 && ioctl(slave, TIOCSTI, &(char){CONTROL_D}) == 0 && tcsetattr(slave, TCSANOW, modes) == 0;
}

static bool refill_output(const Terminal *terminal, int slave) {
  uint32_t count = terminal->header.output_count, at = 0;
  while (at < count && at < LINE_BUFFER && ioctl(terminal->master, TIOCSTI, terminal->output + at) == 0) at++;
  /* Output that Ctrl-S has stopped must go on. */
  if (at < count && !events_of(slave, POLLOUT, 0) && tcflow(slave, TCOOFF) == 0) tcflow(slave, TCOON);
  return write_all(slave, terminal->output + at, count - at);
}

static bool refill(const Terminal *terminal) {
  const Header *header = &terminal->header;
  if (!header->input_count && !header->output_count && !header->is_slave_closed) return true;
  struct termios modes;
  int slave = open_slave(terminal);
  if (tcgetattr(slave, &modes) < 0) return false;
  struct termios plain = verbatim(modes);
  bool is_whole = tcsetattr(slave, TCSANOW, &plain) == 0 && refill_output(terminal, slave);
  size_t waiting = 0;
  for (uint32_t at = 0; at < header->input_count; at++) {
    uint16_t character = terminal->input[at];
    if (at < LINE_BUFFER) is_whole &= type_character(slave, character, &plain);
    else terminal->output[waiting++] = character == END_OF_FILE ? modes.c_cc[VEOF] : character;
  }
  is_whole &= tcsetattr(slave, TCSANOW, &modes) == 0;
  fcntl(terminal->master, F_SETFL, O_NONBLOCK);
  is_whole &= write_all(terminal->master, terminal->output, waiting);
  close(slave);
  return is_whole;
}

bool refill_terminals(void) {
  bool is_whole = true;
  for (Terminal *terminal; (terminal = terminals); free(terminal)) {
    is_whole &= refill(terminal);
    close(terminal->master);
    free(terminal->input);
    free(terminal->output);
    terminals = terminal->next;
  }
  for (Descriptor *each; (each = descriptors); free(each)) {
    int copy = copy_descriptor(each->process, each->fd);
    fcntl(copy, F_SETFL, each->flags);
    close(copy);
    descriptors = each->next;
  }
  return is_whole;
}

bool save_terminals(FILE *image) {
  for (const Terminal *terminal = terminals; terminal; terminal = terminal->next) {
    fwrite(&terminal->header, sizeof terminal->header, 1, image);
    fwrite(terminal->input, 2, terminal->header.input_count, image);
    fwrite(terminal->output, 1, terminal->header.output_count, image);
  }
  return !ferror(image);
}

bool load_terminals(FILE *image) {
  for_each_descriptor(note_descriptor);
  for (Header header; fread(&header, sizeof header, 1, image) == 1;) {
    Terminal *terminal = terminal_at(header.index);
    if (!terminal || header.input_count > MAX_QUEUED || header.output_count > MAX_QUEUED) return false;
    terminal->header = header;
    if (fread(terminal->input, 2, header.input_count, image) != header.input_count) return false;
    if (fread(terminal->output, 1, header.output_count, image) != header.output_count) return false;
  }
  return !is_out_of_memory;
}
