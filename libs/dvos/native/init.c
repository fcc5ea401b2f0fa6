#include "init.h"

#include <sys/prctl.h>

static void receive_for_stream(uint8_t type, int stream, const uint8_t *body, size_t length) {
  if (type == FRAME_DATA) streams_add_input(body, length);
  if (type == FRAME_END) streams_end_input();
  if (type == FRAME_CREDIT) streams_add_credit(stream, word_at(body, 0));
  if (type == FRAME_CLOSE) streams_close_output(stream);
}

static bool is_truncated(uint8_t type, const uint8_t *body, size_t length) {
  if (type == FRAME_OPEN) return length <= 4 || !memchr(body + 4, 0, length - 4);
  return length < (type == FRAME_RESIZE ? 8 : type == FRAME_CREDIT ? 4 : 0);
}

/* The primary is trusted. Truncated frames, and types that this version does not know, are ignored. */
void init_receive(uint8_t type, uint32_t argument, const uint8_t *body, size_t length) {
  if (is_truncated(type, body, length)) return;
  if (type == FRAME_START) command_start(body, length);
  else if (type == FRAME_SIGNAL) command_signal(argument);
  else if (type == FRAME_RESIZE) streams_resize(word_at(body, 0), word_at(body, 1));
  else if (type == FRAME_HANG_UP) command_hang_up();
  else if (type == FRAME_RELEASE) _exit(0);
  else if (type < FRAME_OPEN) return;
  else if (argument >= STREAMS) channels_receive(type, argument, body, length);
  else if (!caller_exists()) receive_for_stream(type, argument, body, length);
}

/* The primary's session is new and knows nothing of this task. */
void init_join_epoch(void) {
  channels_close_all();
  Buffer status = {0};
  buffer_append_word(&status, streams_input_offset() >> 32);
  buffer_append_word(&status, streams_input_offset());
  link_send(FRAME_STATUS, command_is_started(), buffer_data(&status), status.length);
  buffer_free(&status);
  command_report_again();
}

int init_main(void) {
  /* The kernel drops signals to pid 1 that have no handler. It stays dumpable, or CRIU could save it only once. */
  signal(SIGPIPE, SIG_IGN);
  command_open();
  channels_open();
  for (;;) {
    command_watch();
    step_memory_watch();
    streams_watch();
    caller_watch();
    channels_watch();
    /* Last, because it sends what the others queued, and its frames open descriptors. */
    link_watch();
    loop_wait();
  }
}
