#include "base.h"

uint8_t *buffer_data(const Buffer *buffer) { return buffer->memory ? buffer->memory + buffer->start : NULL; }

/* Returns room for `length` more bytes. The caller adds what it used to `buffer->length`. */
uint8_t *buffer_reserve(Buffer *buffer, size_t length) {
  size_t needed = buffer->length + length;
  if (buffer->start + needed > buffer->capacity) {
    if (buffer->start > 0) memmove(buffer->memory, buffer_data(buffer), buffer->length);
    buffer->start = 0;
    /* Twice the need, so that bytes are seldom moved. */
    if (2 * needed > buffer->capacity) {
      buffer->capacity = 2 * needed;
      buffer->memory = realloc(buffer->memory, buffer->capacity);
      if (!buffer->memory) fail(EXIT_OWN_FAILURE, "out of memory");
    }
  }
  return buffer_data(buffer) + buffer->length;
}

void buffer_append(Buffer *buffer, const void *bytes, size_t length) {
  if (length == 0) return;
  memcpy(buffer_reserve(buffer, length), bytes, length);
  buffer->length += length;
}

void buffer_append_word(Buffer *buffer, uint32_t word) {
  uint8_t bytes[] = {word >> 24, word >> 16, word >> 8, word};
  buffer_append(buffer, bytes, sizeof bytes);
}

void buffer_append_string(Buffer *buffer, const char *text) { buffer_append(buffer, text, strlen(text) + 1); }

void buffer_drop(Buffer *buffer, size_t length) {
  buffer->length -= length;
  buffer->start = buffer->length == 0 ? 0 : buffer->start + length;
}

void buffer_free(Buffer *buffer) {
  free(buffer->memory);
  *buffer = (Buffer){0};
}

ssize_t buffer_read(Buffer *buffer, int fd) {
  ssize_t count = read(fd, buffer_reserve(buffer, MAX_DATA_BYTES), MAX_DATA_BYTES);
  if (count > 0) buffer->length += count;
  return count;
}

ssize_t buffer_write(Buffer *buffer, int fd) {
  ssize_t count = write(fd, buffer_data(buffer), buffer->length);
  if (count > 0) buffer_drop(buffer, count);
  return count;
}

uint32_t word_at(const uint8_t *bytes, size_t index) {
  bytes += 4 * index;
  return (uint32_t)bytes[0] << 24 | bytes[1] << 16 | bytes[2] << 8 | bytes[3];
}
