/* Sockets that are relayed to the primary: TCP connections that it opens, and connections of guest commands. */
#include "init.h"

/* The limits of connections.ts. Together they fit into the usual limit of 1,024 descriptors. */
enum { MAX_CONNECTIONS = 64, MAX_REQUESTS = 512, MAX_CHANNELS = MAX_CONNECTIONS + MAX_REQUESTS };
/* The exit waits this long for slow clients, and for a silent connection, whose server may be outside the task. */
enum { DRAIN_MS = 30000, SILENCE_MS = 500 };

typedef struct {
  /* 0: the slot is free. */
  uint32_t id;
  int fd;
  uint32_t credit;
  Buffer outgoing;
  bool is_connecting, is_read_ended, must_shut_down;
  /* The primary has dropped it. What it sent before is still written. */
  bool is_dropped;
} Channel;

static Channel channels[MAX_CHANNELS];
/* No slot at or above this has been used. */
static Channel *top = channels;
static int listener, requests;
static uint32_t last_request_id = 2;

#define EACH(channel) (Channel *channel = channels; channel < top; channel++)

void channels_open(void) {
  struct sockaddr_un address;
  socklen_t length = request_address(&address);
  listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (bind(listener, (void *)&address, length) < 0 || listen(listener, MAX_REQUESTS) < 0) {
    fail(EXIT_OWN_FAILURE, "cannot listen for guest commands: %m");
  }
}

static Channel *find(uint32_t id) {
  for EACH(channel) {
    if (channel->id == id) return channel;
  }
  return NULL;
}

static Channel *add(uint32_t id, int fd) {
  Channel *channel = find(0);
  if (!channel && top < channels + MAX_CHANNELS) channel = top++;
  if (!channel) {
    close(fd);
    return NULL;
  }
  *channel = (Channel){.id = id, .fd = fd};
  if (id % 2 == 0) requests++;
  return channel;
}

static void release(Channel *channel) {
  if (channel->id % 2 == 0) requests--;
  close(channel->fd);
  buffer_free(&channel->outgoing);
  channel->id = 0;
}

static void drop(Channel *channel) {
  link_send(FRAME_CLOSE, channel->id, NULL, 0);
  release(channel);
}

void channels_close_all(void) {
  for EACH(channel) {
    if (channel->id != 0) release(channel);
  }
}

static void accept_request(void *unused) {
  (void)unused;
  int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) return;
  last_request_id = last_request_id < UINT32_MAX - 2 ? last_request_id + 2 : 4;
  if (add(last_request_id, fd)) link_send(FRAME_OPEN, last_request_id, NULL, 0);
}

static void open_connection(uint32_t id, const uint8_t *body) {
  int fd = tcp_connect((const char *)body + 4, word_at(body, 0));
  Channel *channel = fd < 0 ? NULL : add(id, fd);
  if (channel) channel->is_connecting = true;
  else link_send(FRAME_CLOSE, id, NULL, 0);
}

void channels_receive(uint8_t type, uint32_t id, const uint8_t *body, size_t length) {
  if (type == FRAME_OPEN) return open_connection(id, body);
  Channel *channel = find(id);
  if (!channel) return;
  if (type == FRAME_DATA) buffer_append(&channel->outgoing, body, length);
  if (type == FRAME_CREDIT) channel->credit += word_at(body, 0);
  if (type == FRAME_END) channel->must_shut_down = true;
  if (type == FRAME_CLOSE) channel->is_dropped = true;
}

static void finish_connecting(void *context) {
  Channel *channel = context;
  if (socket_error(channel->fd) != 0) return drop(channel);
  channel->is_connecting = false;
  link_send(FRAME_OPENED, channel->id, NULL, 0);
}

static void read_channel(void *context) {
  static uint8_t bytes[MAX_DATA_BYTES];
  Channel *channel = context;
  ssize_t count = read(channel->fd, bytes, channel->credit < sizeof bytes ? channel->credit : sizeof bytes);
  if (is_transient(count)) return;
  if (count < 0) return drop(channel);
  channel->credit -= count;
  channel->is_read_ended = count == 0;
  link_send(count == 0 ? FRAME_END : FRAME_DATA, channel->id, bytes, count);
}

/* After a failed write, the rest is discarded: the peer's last words may still be waiting to be read. */
static void write_channel(void *context) {
  Channel *channel = context;
  if (channel->id == 0) return;
  ssize_t count = buffer_write(&channel->outgoing, channel->fd);
  if (is_transient(count)) return;
  if (count < 0 && channel->is_read_ended) return drop(channel);
  if (count < 0) buffer_drop(&channel->outgoing, count = channel->outgoing.length);
  link_send_word(FRAME_CREDIT, channel->id, count);
}

/* As for a closed socket, data from the peer resets the connection. Otherwise each could wait for the other to read. */
static void read_dropped(void *context) {
  Channel *channel = context;
  if (channel->id == 0) return;
  ssize_t count = recv(channel->fd, &(char){0}, 1, MSG_PEEK);
  if (count == 0) channel->is_read_ended = true;
  else if (!is_transient(count)) release(channel);
}

static void watch_channel(Channel *channel) {
  if (channel->is_dropped && channel->outgoing.length == 0) return release(channel);
  if (channel->is_connecting) return loop_watch(channel->fd, POLLOUT, finish_connecting, channel);
  if (channel->credit > 0 && !channel->is_read_ended && !channel->is_dropped && link_has_room()) {
    loop_watch(channel->fd, POLLIN, read_channel, channel);
  }
  if (channel->outgoing.length > 0) loop_watch(channel->fd, POLLOUT, write_channel, channel);
  else if (channel->must_shut_down) {
    shutdown(channel->fd, SHUT_WR);
    channel->must_shut_down = false;
  }
  if (channel->is_dropped && !channel->is_read_ended) loop_watch(channel->fd, POLLIN, read_dropped, channel);
}

void channels_watch(void) {
  for EACH(channel) {
    if (channel->id != 0) watch_channel(channel);
  }
  /* Also while detached: a connection that waits in the backlog cannot be checkpointed. */
  if (requests < MAX_REQUESTS) loop_watch(listener, POLLIN, accept_request, NULL);
}

bool channels_drain(void) {
  static int64_t began_ms, pending_ms;
  int64_t now = now_ms();
  if (began_ms == 0) began_ms = pending_ms = now;
  bool is_open = false;
  for EACH(channel) {
    if (channel->id % 2 == 0 || channel->is_read_ended || channel->is_dropped) continue;
    is_open = true;
    if (poll(&(struct pollfd){.fd = channel->fd, .events = POLLIN}, 1, 0) != 0) pending_ms = now;
  }
  if (!is_open || now >= began_ms + DRAIN_MS || now >= pending_ms + SILENCE_MS) return true;
  loop_wake_at(pending_ms + SILENCE_MS);
  return false;
}
