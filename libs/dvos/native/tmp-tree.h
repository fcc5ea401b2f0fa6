/* The files of a /tmp as a stream of records, for tmp-exchange.c. Sockets, FIFOs and devices are left out. */
#pragma once
#include "base.h"

/* Sends the trees at these paths, and remembers the state of each file. Returns false if the peer is gone. */
bool tree_send(FILE *stream, char **paths, size_t count);
/* Sends what was created, changed or deleted in these trees since `tree_receive`. */
bool tree_send_changes(FILE *stream, char **paths, size_t count);
/*
 * Applies the records of a stream. A file that has changed here since it was sent is kept, and the peer's version is put
 * beside it. Returns false, after a message, unless everything was applied.
 */
bool tree_receive(FILE *stream);
