/*
 * Feeds arbitrary bytes to init as its link's input. The linker's --wrap replaces what would leave this process: no command is
 * started, and no connection is made.
 */
#include "link.c"

#include <assert.h>

void __real_init_receive(uint8_t type, uint32_t argument, const uint8_t *body, size_t length);

/* A body lies in a large buffer, where the sanitizer would not notice a read past its end. */
void __wrap_init_receive(uint8_t type, uint32_t argument, const uint8_t *body, size_t length) {
  uint8_t *copy = malloc(length);
  if (length > 0) memcpy(copy, body, length);
  if (type != FRAME_RELEASE) __real_init_receive(type, argument, copy, length);
  free(copy);
}

static void require_within(const char *text, const uint8_t *body, size_t length) {
  assert(text >= (const char *)body && text + strlen(text) < (const char *)body + length);
}

void __wrap_command_start(const uint8_t *body, size_t length) {
  Command command;
  if (!command_parse(&command, body, length)) return;
  require_within(command.caller_address, body, length);
  require_within(command.caller_token, body, length);
  require_within(command.directory, body, length);
  for (char **each = command.arguments; *each; each++) require_within(*each, body, length);
  for (char **each = command.environment; *each; each++) require_within(*each, body, length);
  free(command.arguments);
}

int __wrap_tcp_connect(const char *address, uint16_t port) {
  return strlen(address) > 0 && port > 0 ? open("/dev/null", O_RDONLY) : -1;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
  int ends[2];
  assert(pipe(ends) == 0 && write(ends[1], bytes, length) == (ssize_t)length);
  close(ends[1]);
  fd = ends[0];
  /* Output that is not acknowledged yet, for WELCOME and ACK to work on. */
  link_send(FRAME_DATA, STDOUT, "output", 6);
  while (fd >= 0) read_frames(NULL);
  channels_close_all();
  buffer_free(&unacknowledged);
  epoch = received = reported = acknowledged = 0;
  return 0;
}
