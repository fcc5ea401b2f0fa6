/* Serves the ranks of a step that call MPI_Init, and ends the step when they would wait for ever. Others never connect. */
#include "mpi-server.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <sys/random.h>

enum {
  /* For the ranks to print their own errors, and to end with their own exit codes. */
  GRACE_MS = 2000,
  MAX_REQUEST_BYTES = 16 << 20,
  /* Besides one for each rank. A new connection replaces one that has not shown the secret. */
  SPARE_CLIENTS = 256,
};

World world;
static int listener = -1, client_count;
static Client *clients;
static Buffer waits;
static char failure[256];
static int64_t failure_ms;

#define EACH_CLIENT(client) (Client *client = clients; client < clients + client_count; client++)
#define EACH_WAIT(wait) (Wait *wait = (Wait *)buffer_data(&waits), *end = wait ? wait + waits.length / sizeof *wait : NULL; wait < end; wait++)

__attribute__((format(printf, 2, 3))) static void set_variable(const char *name, const char *format, ...) {
  char text[256];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  setenv(name, text, 1);
}

static void add_member(const char *host) {
  Member *member = &world.members[world.size++], *neighbour = member;
  do neighbour = neighbour > world.members ? neighbour - 1 : NULL;
  while (neighbour && strcmp(neighbour->host, host) != 0);
  *member = (Member){.host = host, .node = neighbour ? neighbour->node : world.nodes++, .local = neighbour ? neighbour->local + 1 : 0};
}

/* DRVS_STEP_RANKS has the address of this task, and then the host of each rank. See jobs/running/mpi-variables.ts. */
void mpi_open(void) {
  if (!getenv("DRVS_STEP_RANKS")) return;
  char *hosts = strdup(getenv("DRVS_STEP_RANKS")), *address = strsep(&hosts, " ");
  unsetenv("DRVS_STEP_RANKS");
  if (!(world.members = calloc(MAX_RANKS, sizeof(Member)))) fail(EXIT_OWN_FAILURE, "out of memory");
  while (hosts && world.size < MAX_RANKS) add_member(strsep(&hosts, " "));
  struct sockaddr_in own = {0};
  unsigned random[4];
  listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (listen(listener, SOMAXCONN) < 0 || getsockname(listener, (void *)&own, &(socklen_t){sizeof own}) < 0 ||
      getrandom(random, sizeof random, 0) != sizeof random) {
    fail(1, "error: cannot listen for MPI: %m");
  }
  snprintf(world.name, sizeof world.name, "drvs-%08x%08x%08x", random[0], random[1], random[2]);
  world.first_id = random[3] % (INT32_MAX - MAX_RANKS);
  setenv("PMIX_NAMESPACE", world.name, 1);
  set_variable("PMIX_SERVER_URI3", "srun.0;tcp4://%s:%d", address, ntohs(own.sin_port));
  setenv("PMIX_SECURITY_MODE", "native", 1);
  setenv("PMIX_GDS_MODULE", "hash", 1);
  setenv("PMIX_BFROP_BUFFER_TYPE", "PMIX_BFROP_BUFFER_NON_DESC", 1);
  /* Open MPI runs alone if it gives up, and this task may be paused for a move. */
  setenv("PMIX_MCA_ptl_base_handshake_wait_time", "86400", 1);
  set_variable("PMI_PORT", "%s:%d", address, ntohs(own.sin_port));
  /* MPICH 5 refuses to choose between the two protocols. A build that has only PMIx still uses that. */
  setenv("MPIR_CVAR_PMI_VERSION", "1", 0);
}

void mpi_become_rank(int rank) {
  if (listener < 0) return;
  close_fd(&listener);
  set_variable("PMIX_RANK", "%d", rank);
  set_variable("PMI_ID", "%d", world.first_id + rank);
}

static void forget_finished_waits(void) {
  Wait *kept = (Wait *)buffer_data(&waits);
  for EACH_WAIT(wait) {
    if (wait->client && wait->client->state == CLIENT_JOINED) *kept++ = *wait;
  }
  waits.length = (uint8_t *)kept - buffer_data(&waits);
}

static void reset_member(const Client *client) {
  Member *member = &world.members[client->rank];
  if (member->client != client) return;
  member->client = NULL;
  member->has_committed = false;
  buffer_free(&member->near);
  buffer_free(&member->far);
}

/* Gives up the program that the ranks run now. A script may start another one, if this one ends by itself. */
static void abandon(int rank, const char *cause) {
  for EACH_CLIENT(client) {
    if (client->state != CLIENT_JOINED) continue;
    client->state = CLIENT_ABANDONED;
    reset_member(client);
  }
  forget_finished_waits();
  if (failure_ms) return;
  snprintf(failure, sizeof failure, "task %d %s", rank, cause);
  failure_ms = now_ms() + GRACE_MS;
}

/* The programs that a step of one rank starts have nothing to do with each other. */
void mpi_join(Client *client) {
  Member *member = &world.members[client->rank];
  client->state = CLIENT_JOINED;
  if (world.size == 1) return;
  if (!member->client) member->client = client;
  else abandon(client->rank, "has started MPI in two processes at once. For independent programs, use srun --mpi=none.");
}

void mpi_leave(Client *client) {
  client->state = CLIENT_IDLE;
  if (client->rank >= 0) reset_member(client);
  forget_finished_waits();
}

void mpi_close(Client *client) {
  if (client->state == CLIENT_JOINED && world.size > 1) abandon(client->rank, "has left its MPI program without MPI_Finalize.");
  mpi_leave(client);
  close_fd(&client->fd);
}

/* MPICH returns from MPI_Abort, and relies on being killed. */
void mpi_abort(Client *client, int code) {
  if (world.size == 1) return;
  char cause[64];
  snprintf(cause, sizeof cause, "has called MPI_Abort with the code %d.", code);
  world.members[client->rank].abort_code = code & 0xff;
  abandon(client->rank, cause);
  failure_ms = now_ms();
}

int mpi_rank_ended(int rank, int status) {
  if (rank >= world.size) return status;
  Member *member = &world.members[rank];
  member->has_ended = true;
  /* A child of the rank may keep its connection open. */
  if (status != 0 && member->client) mpi_close(member->client);
  return member->abort_code ? member->abort_code << 8 : status;
}

static void release(Wait *wait) {
  wait->respond(wait);
  wait->client = NULL;
}

void mpi_wait(Wait added) {
  if (added.client->state != CLIENT_JOINED) return;
  if (added.count == 1) return added.respond(&added);
  buffer_append(&waits, &added, sizeof added);
  int arrived = 0;
  for EACH_WAIT(wait) arrived += wait->count == added.count && wait->group == added.group;
  if (added.count == 0 || arrived < added.count) return;
  for EACH_WAIT(wait) {
    if (wait->count == added.count && wait->group == added.group) release(wait);
  }
  forget_finished_waits();
}

void mpi_committed(int rank) {
  world.members[rank].has_committed = true;
  for EACH_WAIT(wait) {
    if (wait->count == 0 && wait->rank == rank) release(wait);
  }
  forget_finished_waits();
}

void mpi_refuse(const char *what) {
  static bool is_said;
  if (!is_said) actions_say("srun: error: srun does not offer %s. Start this program with the mpirun of its MPI.\n", what);
  is_said = true;
}

static void write_responses(void *context) {
  Client *client = context;
  ssize_t count = client->fd < 0 ? 0 : buffer_write(&client->output, client->fd);
  if (count < 0 && !is_transient(count)) mpi_close(client);
}

static void read_requests(void *context) {
  Client *client = context;
  if (client->fd < 0) return;
  ssize_t count = buffer_read(&client->input, client->fd);
  if (is_transient(count)) return;
  if (count <= 0) return mpi_close(client);
  /* PMI is text, and the first header of PMIx begins with -1. */
  if (!client->serve) client->serve = *buffer_data(&client->input) == 0xff ? pmix_serve : pmi_serve;
  for (size_t length; client->fd >= 0 && (length = client->serve(client)) > 0;) buffer_drop(&client->input, length);
  if (client->input.length > (client->rank < 0 ? 4096 : MAX_REQUEST_BYTES)) mpi_close(client);
  /* Not every idle client keeps room for a large read. */
  if (client->input.length == 0) buffer_free(&client->input);
}

static void accept_client(void *unused) {
  (void)unused;
  int capacity = world.size + SPARE_CLIENTS;
  if (!clients && !(clients = calloc(capacity, sizeof *clients))) fail(EXIT_OWN_FAILURE, "out of memory");
  int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0 && errno == EMFILE) fail(1, "error: cannot serve MPI: %m. Use fewer tasks, or mpirun");
  if (fd < 0) return;
  Client *slot = NULL;
  for EACH_CLIENT(client) {
    if (client->fd < 0 || (!slot && client_count == capacity && client->rank < 0)) slot = client;
  }
  if (!slot && client_count == capacity) return close_fd(&fd);
  if (slot) close_fd(&slot->fd);
  else slot = &clients[client_count++];
  buffer_free(&slot->input);
  buffer_free(&slot->output);
  static unsigned serial;
  *slot = (Client){.fd = fd, .rank = -1, .serial = serial++};
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
}

static void check_waits(void) {
  int gone = -1;
  for (int rank = 0; waits.length > 0 && rank < world.size && gone < 0; rank++) {
    if (world.members[rank].has_ended && !world.members[rank].client) gone = rank;
  }
  for EACH_WAIT(wait) {
    if (gone < 0 || (wait->rank != EVERY_RANK && wait->rank != gone)) continue;
    return abandon(gone, "has ended, and other tasks wait for it in MPI. For independent programs, use srun --mpi=none.");
  }
}

bool mpi_watch(bool will_kill) {
  if (listener < 0) return false;
  check_waits();
  bool is_due = failure_ms && now_ms() >= failure_ms, is_stuck = false;
  for EACH_CLIENT(client) {
    is_stuck |= client->state == CLIENT_ABANDONED;
    if (is_due && client->state == CLIENT_ABANDONED) (will_kill ? mpi_leave : mpi_close)(client);
    if (client->output.length > 0) loop_watch(client->fd, POLLOUT, write_responses, client);
    else loop_watch(client->fd, POLLIN, read_requests, client);
  }
  loop_watch(listener, POLLIN, accept_client, NULL);
  if (is_due || !is_stuck) failure_ms = 0;
  if (failure_ms) loop_wake_at(failure_ms);
  if (is_due && is_stuck) actions_say("srun: error: %s\n", failure);
  return is_due && is_stuck;
}
