/* PMI-1, for MPICH and the libraries that derive from it. Each request and response is a line of words NAME=VALUE. */
#include "mpi-server.h"

#include <search.h>
#include <stdarg.h>

enum { MAX_KEY_BYTES = 64, MAX_VALUE_BYTES = 1024 };

/* A tree of strings: each key, followed by its value. */
static void *store;

__attribute__((format(printf, 2, 3))) static void respond(Client *client, const char *format, ...) {
  char line[2 * MAX_VALUE_BYTES];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(line, sizeof line, format, arguments);
  va_end(arguments);
  buffer_append(&client->output, line, strlen(line));
  buffer_append(&client->output, "\n", 1);
}

/* The request's words are separated by zero bytes, and end at `end`. */
static const char *value_of(const char *word, const char *end, const char *name) {
  size_t length = strlen(name);
  for (; word < end; word += strlen(word) + 1) {
    if (strncmp(word, name, length) == 0 && word[length] == '=') return word + length + 1;
  }
  return "";
}

static int compare(const void *a, const void *b) { return strcmp(a, b); }

/* The programs that a step of one rank starts do not share their keys. */
static unsigned space_of(const Client *client) { return world.size == 1 ? client->serial : 0; }

static char *entry_of(const Client *client, const char *key, const char *value) {
  char *entry;
  if (asprintf(&entry, "%u %s%c%s", space_of(client), key, 0, value) < 0) fail(EXIT_OWN_FAILURE, "out of memory");
  return entry;
}

static void put(char *entry) {
  char **found = tsearch(entry, &store, compare);
  if (!found) fail(EXIT_OWN_FAILURE, "out of memory");
  if (*found != entry) free(*found);
  *found = entry;
}

static int run_at(int rank) {
  int length = 1;
  while (rank + length < world.size && world.members[rank + length].node == world.members[rank].node) length++;
  return length;
}

/* Blocks of (first node, nodes, ranks on each). Without them, the ranks exchange their host names. */
const char *pmi_mapping(void) {
  static char text[MAX_VALUE_BYTES];
  strcpy(text, "(vector");
  for (int rank = 0; rank < world.size;) {
    int first = world.members[rank].node, each = run_at(rank), nodes = 0;
    for (; rank < world.size && world.members[rank].node == first + nodes && run_at(rank) == each; rank += each) nodes++;
    if (strlen(text) > sizeof text - 48) return NULL;
    sprintf(strchr(text, 0), ",(%d,%d,%d)", first, nodes, each);
  }
  return strcat(text, ")");
}

static void greet(Client *client, const char *id) {
  long long rank = *id ? atoll(id) : -1;
  if (rank < world.first_id || rank >= world.first_id + world.size) return mpi_close(client);
  client->rank = rank - world.first_id;
  mpi_join(client);
  respond(client, "cmd=initack\ncmd=set size=%d\ncmd=set rank=%d\ncmd=set debug=0", world.size, client->rank);
}

static void get(Client *client, const char *key) {
  char *entry = entry_of(client, key, ""), **found = tfind(entry, &store, compare);
  const char *value = found ? strchr(*found, 0) + 1 : strcmp(key, "PMI_process_mapping") == 0 ? pmi_mapping() : NULL;
  free(entry);
  if (value) respond(client, "cmd=get_result rc=0 msg=success value=%s", value);
  else respond(client, "cmd=get_result rc=-1 msg=not_found value=unknown");
}

static void end_barrier(const Wait *wait) { respond(wait->client, "cmd=barrier_out"); }

static void refuse(Client *client, const char *what) {
  mpi_refuse(what);
  mpi_close(client);
}

size_t pmi_serve(Client *client) {
  char *line = (char *)buffer_data(&client->input), *end = memchr(line, '\n', client->input.length);
  if (!end) return 0;
  for (char *each = line; each <= end; each++) *each = *each == ' ' || each == end ? 0 : *each;
#define FIELD(name) value_of(line, end, name)
#define IS(name) (strcmp(FIELD("cmd"), name) == 0)
  if (IS("init") && atoi(FIELD("pmi_version")) > 1) refuse(client, "version 2 of PMI");
  else if (client->rank < 0) greet(client, FIELD("pmiid"));
  else if IS("init") respond(client, "cmd=response_to_init pmi_version=1 pmi_subversion=1 rc=0");
  else if IS("get_maxes") respond(client, "cmd=maxes kvsname_max=256 keylen_max=%d vallen_max=%d", MAX_KEY_BYTES, MAX_VALUE_BYTES);
  else if IS("get_appnum") respond(client, "cmd=appnum appnum=0");
  else if IS("get_universe_size") respond(client, "cmd=universe_size size=%d", world.size);
  else if IS("get_my_kvsname") respond(client, "cmd=my_kvsname kvsname=%s-%u", world.name, space_of(client));
  else if IS("get") get(client, FIELD("key"));
  else if IS("barrier_in") mpi_wait((Wait){client, .rank = EVERY_RANK, .count = world.size, .respond = end_barrier});
  else if IS("abort") mpi_abort(client, atoi(FIELD("exitcode")));
  else if IS("put") {
    put(entry_of(client, FIELD("key"), FIELD("value")));
    respond(client, "cmd=put_result rc=0 msg=success");
  } else if IS("finalize") {
    mpi_leave(client);
    respond(client, "cmd=finalize_ack");
  } else refuse(client, "MPI_Comm_spawn or published names");
  return end - line + 1;
}
