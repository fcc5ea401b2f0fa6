/*
 * A person's login task runs all their sessions, so that what one leaves behind stays for the next.
 *
 *   SSH ======== primary == init ==+
 *                                  +== login-server.c -- login-session.c -- the shell
 *   a console == login-client.c ===+
 */
#pragma once
#include "init.h"

/* Outside the range that the kernel assigns. */
enum { LOGIN_PORT = 61022 };

/* A frame is a type (1 byte), the body's length (3) and the body. Types 0 to 2 carry the standard streams. */
enum {
  LOGIN_KEY = STREAMS, /* the task's DRVS_LOGIN_KEY; always first */
  LOGIN_START,         /* a command (see command_parse), whose first argument stands for the shell */
  LOGIN_END_OF_INPUT,
  LOGIN_RESIZE, /* rows, columns */
  LOGIN_SIGNAL, /* its number */
  LOGIN_EXIT,   /* the wait status */
  LOGIN_REPAINT,
};

typedef struct {
  uint8_t type, *body;
  size_t length;
} LoginFrame;

static inline void login_append(Buffer *buffer, uint32_t type, const void *body, size_t length) {
  buffer_append_word(buffer, type << 24 | length);
  buffer_append(buffer, body, length);
}

/* The frame's body is valid until the buffer grows. */
static inline bool login_take(Buffer *buffer, LoginFrame *frame) {
  if (buffer->length < 4) return false;
  uint8_t *bytes = buffer_data(buffer);
  *frame = (LoginFrame){bytes[0], bytes + 4, word_at(bytes, 0) & 0xffffff};
  if (buffer->length < 4 + frame->length) return false;
  buffer_drop(buffer, 4 + frame->length);
  return true;
}

_Noreturn void login_session(int connection, const char *key);
