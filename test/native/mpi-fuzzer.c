/*
 * Feeds arbitrary requests to srun's MPI server, for three ranks on two hosts. An input is a list of reads, each a byte that chooses
 * the connection, a byte with the length, and that many bytes. A length of 0 ends that rank.
 */
#include "mpi-server.c"

#include <assert.h>

enum { CONNECTIONS = 4, RANKS = 3 };

void actions_say(const char *format, ...) { (void)format; }

static void receive(Client *client, const uint8_t *bytes, size_t length) {
  int ends[2];
  assert(pipe(ends) == 0 && write(ends[1], bytes, length) == (ssize_t)length);
  close(ends[1]);
  if (client->fd < 0) {
    buffer_free(&client->input);
    buffer_free(&client->output);
    *client = (Client){.fd = ends[0], .rank = -1};
  } else {
    dup2(ends[0], client->fd);
    close(ends[0]);
  }
  read_requests(client);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
  Member members[RANKS];
  Client connections[CONNECTIONS];
  world = (World){.name = "job", .first_id = 10, .members = members};
  for (int rank = 0; rank < RANKS; rank++) add_member(rank < 2 ? "one" : "two");
  clients = connections;
  client_count = CONNECTIONS;
  for EACH_CLIENT(client) *client = (Client){.fd = -1, .rank = -1};
  for (size_t at = 0; at + 2 <= length && at + 2 + bytes[at + 1] <= length; at += 2 + bytes[at + 1]) {
    if (bytes[at + 1] == 0) mpi_rank_ended(bytes[at] % RANKS, bytes[at] / RANKS % 2);
    else receive(clients + bytes[at] % CONNECTIONS, bytes + at + 2, bytes[at + 1]);
    check_waits();
  }
  for EACH_CLIENT(client) {
    mpi_close(client);
    buffer_free(&client->input);
    buffer_free(&client->output);
  }
  assert(waits.length == 0);
  return 0;
}
