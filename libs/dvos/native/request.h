/* A guest command's request to the primary, through its own init. guest-commands.ts serves it. */
#pragma once
#include "base.h"

/* Outside the range that the kernel assigns. */
enum { STEP_SERVER_PORT = 6818 };

typedef struct {
  Buffer fields, outgoing, incoming;
  /* If set, the request goes to the step server of the task with this address, and only once. */
  const char *server;
  int fd;
  int64_t retry_ms, delay_ms;
  /* If set, the response is due at once, and a long wait is reported on standard error under this command name. */
  const char *reported_as;
  int64_t tick_ms;
  int ticks;
  /* Set when the response is there: the exit code, and the text for standard output or, after a failure, standard error. */
  const char *text;
  int status;
} Request;

void request_add(Request *request, const char *field);
void request_free(Request *request);
void request_watch(Request *request);
_Noreturn void request_finish(const Request *request);
