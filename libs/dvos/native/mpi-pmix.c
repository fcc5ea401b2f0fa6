/*
 * PMIx, for Open MPI, in the wire format of its version 3, which all later versions of the library also speak.
 *
 * A message has a header with a tag, which the response repeats. Its body is a list of items, each a count and that many values.
 * Numbers are big-endian, and a string begins with its length.
 */
#include "mpi-server.h"

enum { PMIX_HEADER_BYTES = 16 };
enum { JOB_INFO, ABORT, COMMIT, FENCE, GET, FINALIZE, PUBLISH, SPAWN = 9, CONNECT, NOTIFY = 12, REGISTER_EVENTS, DEREGISTER_EVENTS };
enum { SUCCESS = 0, NOT_FOUND = -46, NOT_SUPPORTED = -47 };
enum { STRING = 3, UINT16 = 13, UINT32 = 14, UINT64 = 15, BYTE_OBJECT = 27, PROC_RANK = 40 };
enum { LOCAL_SCOPE = 1, REMOTE_SCOPE };

/* Past its end, it gives zeros and empty strings. */
typedef struct {
  const uint8_t *next;
  size_t left;
} Reader;

static Reader take_bytes(Reader *reader, uint64_t length) {
  Reader taken = {reader->next, length < reader->left ? length : reader->left};
  *reader = (Reader){reader->next + taken.left, reader->left - taken.left};
  return taken;
}

static uint64_t take_number(Reader *reader, int bytes) {
  uint64_t number = 0;
  for (Reader taken = take_bytes(reader, bytes); taken.left > 0; taken.left--) number = number << 8 | *taken.next++;
  return number;
}

/* Skips the count of an item with one value. */
static Reader *item(Reader *reader) {
  take_bytes(reader, 4);
  return reader;
}

static uint64_t take_size(Reader *reader) { return take_number(reader, take_number(reader, 2) == UINT64 ? 8 : 4); }

static bool is_own_name(Reader name) { return name.left == strlen(world.name) + 1 && memcmp(name.next, world.name, name.left) == 0; }

static bool take_own_name(Reader *reader) { return is_own_name(take_bytes(reader, take_number(reader, 4))); }

static void put_number(Buffer *body, uint64_t number, int bytes) {
  while (bytes-- > 0) buffer_append(body, &(uint8_t){number >> 8 * bytes}, 1);
}

static Buffer *new_item(Buffer *body) {
  buffer_append_word(body, 1);
  return body;
}

static void put_string(Buffer *body, const char *text) {
  buffer_append_word(body, strlen(text) + 1);
  buffer_append_string(body, text);
}

/* Frees `bytes`. */
static void put_object(Buffer *body, Buffer *bytes) {
  put_number(body, UINT64, 2);
  put_number(body, bytes->length, 8);
  buffer_append(body, buffer_data(bytes), bytes->length);
  buffer_free(bytes);
}

static Buffer *new_pair(Buffer *body, const char *key, int type) {
  put_string(new_item(body), key);
  put_number(body, type, 2);
  return body;
}

static void put_pair(Buffer *body, const char *key, int type, uint32_t number) {
  put_number(new_pair(body, key, type), number, type == UINT16 ? 2 : 4);
}

/* Frees `body`. */
static void send_body(Client *client, uint32_t tag, Buffer *body) {
  uint32_t header[] = {0, tag, body->length, 0};
  for (int index = 0; index < 4; index++) buffer_append_word(&client->output, header[index]);
  buffer_append(&client->output, buffer_data(body), body->length);
  buffer_free(body);
}

static void send_status(Client *client, uint32_t tag, int status) {
  Buffer body = {0};
  buffer_append_word(new_item(&body), status);
  send_body(client, tag, &body);
}

static void put_place(Buffer *body, int rank) {
  const Member *member = &world.members[rank];
  put_pair(body, "pmix.appnum", UINT32, 0);
  put_pair(body, "pmix.apprank", PROC_RANK, rank);
  put_pair(body, "pmix.grank", PROC_RANK, rank);
  put_pair(body, "pmix.lrank", UINT16, member->local);
  put_pair(body, "pmix.nrank", UINT16, member->local);
  put_pair(body, "pmix.nodeid", UINT32, member->node);
  put_string(new_pair(body, "pmix.hname", STRING), member->host);
}

/* The places of ranks on other hosts come with their data. */
static void send_job_info(Client *client, uint32_t tag) {
  Buffer body = {0};
  char peers[5 * MAX_RANKS + 1] = "";
  int count = 0;
  put_string(new_item(&body), world.name);
  put_string(new_pair(&body, "pmix.jobid", STRING), world.name);
  const char *sizes[] = {"pmix.job.size", "pmix.univ.size", "pmix.max.size", "pmix.app.size"};
  for (int index = 0; index < 4; index++) put_pair(&body, sizes[index], UINT32, world.size);
  put_pair(&body, "pmix.job.napps", UINT32, 1);
  put_pair(&body, "pmix.num.nodes", UINT32, world.nodes);
  const char *mapping = pmi_mapping();
  if (mapping) put_string(new_pair(&body, "pmix.anlmap", STRING), mapping);
  for (int rank = 0; rank < world.size; rank++) {
    if (world.members[rank].node != world.members[client->rank].node) continue;
    sprintf(strchr(peers, 0), count++ ? ",%d" : "%d", rank);
    Buffer place = {0};
    buffer_append_word(new_item(&place), rank);
    put_place(&place, rank);
    put_object(new_pair(&body, "pmix.pblob", BYTE_OBJECT), &place);
  }
  put_string(new_pair(&body, "pmix.lpeers", STRING), peers);
  put_pair(&body, "pmix.lldr", PROC_RANK, atoi(peers));
  put_pair(&body, "pmix.local.size", UINT32, count);
  put_pair(&body, "pmix.node.size", UINT32, count);
  send_body(client, tag, &body);
}

/* Each scope comes with a buffer of pairs, which is passed on unread. A later pair replaces an earlier one. */
static void commit(Client *client, Reader *request) {
  Member *member = &world.members[client->rank];
  if (member->client != client) return;
  while (request->left > 0) {
    int scope = take_number(item(request), 1);
    take_bytes(item(request), 1);
    Reader pairs = take_bytes(request, take_size(request));
    if (scope != REMOTE_SCOPE) buffer_append(&member->near, pairs.next, pairs.left);
    if (scope != LOCAL_SCOPE) buffer_append(&member->far, pairs.next, pairs.left);
  }
  mpi_committed(client->rank);
}

static void send_data(const Wait *wait) {
  const Member *member = &world.members[wait->rank];
  const Buffer *pairs = member->node == world.members[wait->client->rank].node ? &member->near : &member->far;
  Buffer body = {0}, data = {0};
  put_string(new_item(&data), world.name);
  buffer_append_word(&data, wait->rank);
  put_place(&data, wait->rank);
  buffer_append(&data, buffer_data(pairs), pairs->length);
  buffer_append_word(new_item(&body), SUCCESS);
  put_object(new_item(&body), &data);
  send_body(wait->client, wait->tag, &body);
}

/* A rank that has not committed its own data does not wait, or two could wait for each other. */
static void get(Client *client, uint32_t tag, Reader *request) {
  bool is_own = take_own_name(item(request));
  uint32_t rank = take_number(item(request), 4);
  if (!is_own || rank >= (uint32_t)world.size) return send_status(client, tag, NOT_FOUND);
  Wait wait = {client, tag, rank, .respond = send_data};
  if (world.members[client->rank].has_committed && !world.members[rank].has_committed) mpi_wait(wait);
  else send_data(&wait);
}

static void end_fence(const Wait *wait) { send_status(wait->client, wait->tag, SUCCESS); }

static void fence(Client *client, uint32_t tag, Reader *request) {
  Wait wait = {client, tag, world.size, .respond = end_fence};
  uint64_t count = take_size(item(request));
  for (item(request); count > 0; count--, wait.count++) {
    if (!take_own_name(request)) return send_status(client, tag, NOT_SUPPORTED);
    uint32_t rank = take_number(request, 4);
    if (rank >= (uint32_t)world.size) wait.rank = EVERY_RANK;
    else if ((int)rank < wait.rank) wait.rank = rank;
    uint64_t hash = (rank + 1ull) * 0x9e3779b97f4a7c15;
    wait.group += (hash ^ hash >> 29) * 0xbf58476d1ce4e5b9 >> 7;
  }
  if (wait.rank == EVERY_RANK || wait.count == 0 || wait.count == world.size) wait = (Wait){client, tag, EVERY_RANK, world.size, 0, end_fence};
  mpi_wait(wait);
}

static Reader take_terminated(Reader *reader) { return take_bytes(reader, strnlen((char *)reader->next, reader->left) + 1); }

/* The name of a security module, a credential, a byte for the kind of client, its namespace and its rank. */
static void greet(Client *client, Reader *request) {
  take_terminated(request);
  take_bytes(request, take_number(request, 4));
  bool is_rank = take_number(request, 1) == 0 && is_own_name(take_terminated(request));
  uint32_t rank = take_number(request, 4);
  if (!is_rank || rank >= (uint32_t)world.size) return mpi_close(client);
  client->rank = rank;
  buffer_append_word(&client->output, SUCCESS);
  buffer_append_word(&client->output, rank);
}

static void serve_request(Client *client, uint32_t tag, Reader *request) {
  switch (take_number(item(request), 1)) {
    case JOB_INFO: mpi_join(client); return send_job_info(client, tag);
    case FENCE: return fence(client, tag, request);
    case GET: return get(client, tag, request);
    case COMMIT: commit(client, request); break;
    case FINALIZE: mpi_leave(client); break;
    /* The rank then exits. */
    case ABORT:
    case NOTIFY:
    case REGISTER_EVENTS: break;
    case DEREGISTER_EVENTS: return;
    case PUBLISH ... CONNECT: mpi_refuse("MPI_Comm_spawn or published names"); return send_status(client, tag, NOT_SUPPORTED);
    default: return send_status(client, tag, NOT_SUPPORTED);
  }
  send_status(client, tag, SUCCESS);
}

size_t pmix_serve(Client *client) {
  const uint8_t *header = buffer_data(&client->input);
  if (client->input.length < PMIX_HEADER_BYTES) return 0;
  uint32_t length = word_at(header, 2);
  /* The greeting has the client's byte order. */
  if (client->rank < 0) memcpy(&length, header + 8, 4);
  if (client->input.length - PMIX_HEADER_BYTES < length) return 0;
  Reader request = {header + PMIX_HEADER_BYTES, length};
  if (client->rank < 0) greet(client, &request);
  else serve_request(client, word_at(header, 1), &request);
  return PMIX_HEADER_BYTES + length;
}
