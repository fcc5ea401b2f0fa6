/* A guest command's request to the primary, through its own init. guest-commands.ts serves it. */
#pragma once
#include "base.h"

typedef struct {
  Buffer fields, outgoing, incoming;
  int fd;
  int64_t retry_ms, delay_ms;
  /* Set when the response is there: the exit code, and the text for standard output or, after a failure, standard error. */
  const char *text;
  int status;
} Request;

void request_add(Request *request, const char *field);
void request_watch(Request *request);
_Noreturn void request_finish(const Request *request);
