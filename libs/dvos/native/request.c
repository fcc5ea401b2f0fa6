/* Requests are idempotent. One that is closed unanswered, as when the primary moves, is sent again. */
#include "request.h"

enum { MAX_REQUEST_BYTES = 2 * 1024 * 1024, MAX_DELAY_MS = 1000, TICK_MS = 1000, REPORT_AFTER_TICKS = 10 };

void request_add(Request *request, const char *field) {
  request->fd = -1;
  buffer_append_string(&request->fields, field);
  if (request->fields.length > MAX_REQUEST_BYTES) fail(2, "the arguments, environment and script exceed 2 MiB");
}

static void disconnect(Request *request) {
  close_fd(&request->fd);
  buffer_free(&request->incoming);
  buffer_free(&request->outgoing);
}

void request_free(Request *request) {
  if (request->fields.length > 0) disconnect(request);
  buffer_free(&request->fields);
  *request = (Request){0};
}

static void retry_later(Request *request) {
  if (request->server && request->outgoing.length == 0) fail(EXIT_OWN_FAILURE, "the job's task is gone");
  disconnect(request);
  if (request->delay_ms < MAX_DELAY_MS) request->delay_ms = 2 * request->delay_ms + 10;
  request->retry_ms = now_ms() + request->delay_ms;
}

static void start(Request *request) {
  buffer_append_word(&request->outgoing, request->fields.length);
  buffer_append(&request->outgoing, buffer_data(&request->fields), request->fields.length);
  if (request->server) {
    request->fd = tcp_connect(request->server, STEP_SERVER_PORT);
    return request->fd < 0 ? retry_later(request) : tcp_keep_alive(request->fd);
  }
  struct sockaddr_un address;
  socklen_t length = request_address(&address);
  request->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  int result = connect(request->fd, (void *)&address, length);
  if (is_transient(result)) return retry_later(request);
  if (result < 0) fail(EXIT_OWN_FAILURE, "cannot reach the task's init (%m); this command works only inside a DRVM");
}

/* The response is its length, the exit code in decimal, a space, the text and a zero byte. */
static void exchange(void *context) {
  Request *request = context;
  Buffer *incoming = &request->incoming;
  if (request->outgoing.length > 0) buffer_write(&request->outgoing, request->fd);
  ssize_t count = buffer_read(incoming, request->fd);
  if (is_transient(count)) return;
  if (count <= 0) return retry_later(request);
  if (incoming->length < 4 || incoming->length - 4 < word_at(buffer_data(incoming), 0)) return;
  char *space;
  request->status = strtol((char *)buffer_data(incoming) + 4, &space, 10);
  request->text = space + 1;
  close_fd(&request->fd);
}

/* It counts ticks, so that the time for which the task was frozen is not blamed on the primary. */
static void report_long_wait(Request *request) {
  if (now_ms() >= request->tick_ms) {
    request->tick_ms = now_ms() + TICK_MS;
    request->ticks++;
  }
  if (request->ticks <= REPORT_AFTER_TICKS) return loop_wake_at(request->tick_ms);
  dprintf(STDERR, "%s: waiting for the DRVM's primary node to respond, or for another node to take over\n", request->reported_as);
  request->reported_as = NULL;
}

void request_watch(Request *request) {
  if (request->reported_as) report_long_wait(request);
  if (request->fd < 0 && now_ms() >= request->retry_ms) start(request);
  if (request->fd < 0) return loop_wake_at(request->retry_ms);
  loop_watch(request->fd, request->outgoing.length > 0 ? POLLIN | POLLOUT : POLLIN, exchange, request);
}

void request_finish(const Request *request) {
  dprintf(request->status == 0 ? STDOUT : STDERR, "%s", request->text);
  _exit(request->status);
}

/* A command that the primary carries out as a whole. */
int query_main(const char *name, char **arguments) {
  Request request = {.reported_as = name};
  request_add(&request, name);
  for (; *arguments; arguments++) request_add(&request, *arguments);
  signal(SIGPIPE, SIG_IGN);
  while (!request.text) {
    request_watch(&request);
    loop_wait();
  }
  request_finish(&request);
}
