/*
 * The connection to the supervisor, which relays it to the primary. Frames stay queued until they are acknowledged, so
 * the connection may break at any byte. Init always reads it: flow control limits what the primary sends.
 */
#include "init.h"

enum {
  /* No data is read for the primary while this much is unacknowledged. */
  MAX_QUEUED_BYTES = 384 * 1024,
  /* A move ends soon by the task's clock, which stands still meanwhile. A longer outage is polled less often. */
  FAST_RETRY_MS = 2,
  FAST_RETRY_PERIOD_MS = 5000,
  SLOW_RETRY_MS = 50,
  /* Longer than the moments around a checkpoint. */
  DOWN_AFTER_MS = 2000,
};

static int fd = -1;
static bool is_welcomed;
static int64_t closed_ms, retry_ms;
static Buffer incoming;
/* Copies of frames for the current connection. */
static Buffer outgoing;
static Buffer unacknowledged;
static uint32_t epoch, received, reported, acknowledged;
/* Over all epochs. By it, a new primary finds the output that its predecessor has already stored. */
static uint64_t acknowledged_output;

static size_t frame_length(const uint8_t *frame) { return HEADER_BYTES + (word_at(frame, 0) & 0xffffff); }
static bool is_output(const uint8_t *frame) { return frame[0] == FRAME_DATA && word_at(frame, 1) < STREAMS; }

static void append_header(Buffer *buffer, uint8_t type, uint32_t argument, size_t length) {
  buffer_append_word(buffer, (uint32_t)type << 24 | length);
  buffer_append_word(buffer, argument);
}

bool link_has_room(void) { return is_welcomed && unacknowledged.length < MAX_QUEUED_BYTES; }

bool link_is_down(void) {
  if (is_welcomed) return false;
  if (now_ms() >= closed_ms + DOWN_AFTER_MS) return true;
  loop_wake_at(closed_ms + DOWN_AFTER_MS);
  return false;
}

void link_send(uint8_t type, uint32_t argument, const void *body, size_t length) {
  size_t offset = unacknowledged.length;
  append_header(&unacknowledged, type, argument, length);
  buffer_append(&unacknowledged, body, length);
  if (is_welcomed) buffer_append(&outgoing, buffer_data(&unacknowledged) + offset, HEADER_BYTES + length);
}

void link_send_word(uint8_t type, uint32_t argument, uint32_t word) {
  link_send(type, argument, (uint8_t[]){word >> 24, word >> 16, word >> 8, word}, 4);
}

static void disconnect(void) {
  close_fd(&fd);
  is_welcomed = false;
  buffer_free(&incoming);
  buffer_free(&outgoing);
  closed_ms = now_ms();
  retry_ms = closed_ms + FAST_RETRY_MS;
}

static void try_connect(void) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path, link_path(), sizeof address.sun_path - 1);
  int64_t now = now_ms();
  if (closed_ms == 0) closed_ms = now;
  retry_ms = now + (now - closed_ms < FAST_RETRY_PERIOD_MS ? FAST_RETRY_MS : SLOW_RETRY_MS);
  /* Checked first, so that a checkpoint does not meet a socket that is half set up. */
  if (access(address.sun_path, F_OK) < 0) return;
  fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (connect(fd, (void *)&address, sizeof address) < 0) return close_fd(&fd);
  append_header(&outgoing, FRAME_HELLO, PROTOCOL_VERSION, 16);
  buffer_append_word(&outgoing, epoch);
  buffer_append_word(&outgoing, received);
  buffer_append_word(&outgoing, acknowledged_output >> 32);
  buffer_append_word(&outgoing, acknowledged_output);
}

static void acknowledge(uint32_t count) {
  for (; acknowledged != count && unacknowledged.length > 0; acknowledged++) {
    const uint8_t *frame = buffer_data(&unacknowledged);
    if (is_output(frame)) acknowledged_output += frame_length(frame) - HEADER_BYTES;
    buffer_drop(&unacknowledged, frame_length(frame));
  }
}

/* Of the frames for an earlier session, only the command's output still means something. */
static void join_epoch(uint32_t new_epoch) {
  Buffer earlier = unacknowledged;
  unacknowledged = (Buffer){0};
  epoch = new_epoch;
  received = acknowledged = 0;
  streams_reset_credit();
  while (earlier.length > 0) {
    const uint8_t *frame = buffer_data(&earlier);
    size_t length = frame_length(frame);
    if (is_output(frame)) {
      buffer_append(&unacknowledged, frame, length);
      streams_add_credit(word_at(frame, 1), -(int64_t)(length - HEADER_BYTES));
    }
    buffer_drop(&earlier, length);
  }
  buffer_free(&earlier);
  init_join_epoch();
}

static void welcome(uint32_t new_epoch, uint32_t count) {
  if (new_epoch == epoch) acknowledge(count);
  else join_epoch(new_epoch);
  is_welcomed = true;
  reported = received;
  buffer_append(&outgoing, buffer_data(&unacknowledged), unacknowledged.length);
}

static void read_frames(void *unused) {
  (void)unused;
  ssize_t count = buffer_read(&incoming, fd);
  if (is_transient(count)) return;
  if (count <= 0) return disconnect();
  while (incoming.length >= HEADER_BYTES && incoming.length >= frame_length(buffer_data(&incoming))) {
    const uint8_t *frame = buffer_data(&incoming), *body = frame + HEADER_BYTES;
    uint32_t argument = word_at(frame, 1);
    if (frame[0] == FRAME_DETACH) return disconnect();
    if (frame[0] == FRAME_WELCOME && frame_length(frame) < HEADER_BYTES + 4) return disconnect();
    if (frame[0] == FRAME_WELCOME) welcome(argument, word_at(body, 0));
    else if (frame[0] == FRAME_ACK) acknowledge(argument);
    else {
      received++;
      init_receive(frame[0], argument, body, frame_length(frame) - HEADER_BYTES);
    }
    buffer_drop(&incoming, frame_length(frame));
  }
}

void link_watch(void) {
  if (fd < 0 && now_ms() >= retry_ms) try_connect();
  if (fd < 0) return loop_wake_at(retry_ms);
  if (is_welcomed && reported != received) append_header(&outgoing, FRAME_ACK, reported = received, 0);
  /* After a failed write, the read reports the end. */
  if (outgoing.length > 0) buffer_write(&outgoing, fd);
  loop_watch(fd, outgoing.length > 0 ? POLLIN | POLLOUT : POLLIN, read_frames, NULL);
}
