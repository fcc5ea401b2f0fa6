/*
 * Multiplexes the virtio port. A frame is that of protocol.h and a trailer byte. The port has no connections and loses
 * bytes in a migration, so each side begins with enough zeros to end any partial frame, which then lacks its trailer.
 */
#include "guest.h"

#include <grp.h>
#include <linux/capability.h>
#include <stdarg.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>

enum {
  /* type      argument       body */
  HELLO = 1, /* Unix time      a nonce; the response is that nonce, then this frame with the agent's identity */
  OPENED,    /* task */
  DATA,      /* task           bytes of its init's link */
  FILES,     /* request id     a GuestRequest; the response has errno (4 bytes) and the result */
  SYSTEM,
  TASKS,
};
enum { TRAILER = 0xa5, MAX_TASKS = 256, MAX_QUEUED_BYTES = 512 * 1024, RECONNECT_MS = 20, MAX_FREEZE_MS = 60000 };
static const char LINK[] = "/.drvs/link/agent", GREETING[] = "drvs-guest has started";

typedef struct {
  /* 0: the slot is free. */
  uint32_t number;
  pid_t pid;
  int fd;
  Buffer outgoing;
} Task;

typedef struct {
  uint8_t type;
  int fd;
} Worker;

static Task tasks[MAX_TASKS];
static Worker workers[] = {{FILES, -1}, {SYSTEM, -1}};
static int port, listener, signal_fd;
static uint32_t identity;
static int64_t reconnect_ms;
static Buffer incoming, outgoing;

#define EACH(task) (Task *task = tasks; task < tasks + MAX_TASKS; task++)

void guest_print(Buffer *buffer, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  buffer->length += vsprintf((char *)buffer_reserve(buffer, 8192), format, arguments);
  va_end(arguments);
}

static void send_frame(uint32_t type, uint32_t argument, const void *body, size_t length) {
  buffer_append_word(&outgoing, type << 24 | length);
  buffer_append_word(&outgoing, argument);
  buffer_append(&outgoing, body, length);
  buffer_append(&outgoing, &(uint8_t){TRAILER}, 1);
}

/* `message` is a request id and a GuestRequest, and has room for one more byte. The response begins with the same id. */
static void serve(GuestService *service, char *message, size_t length, Buffer *response) {
  message[length] = 0;
  GuestRequest request = {.operation = message + 4};
  request.path = strchr(request.operation, 0) + 1;
  const char *numbers = strchr(request.path, 0) + 1;
  sscanf(numbers, "%lld %lld %lld", request.numbers, request.numbers + 1, request.numbers + 2);
  request.data = strchr(numbers, 0) + 1;
  request.length = message + length - request.data;
  buffer_drop(response, response->length);
  buffer_append(response, message, 4);
  buffer_append_word(response, 0);
  if (service(&request, response) < 0) buffer_data(response)[7] = errno;
}

static void leave_agent(int kept_fd) {
  for (int fd = STREAMS; fd < MAX_TASKS + 16; fd++) {
    if (fd != kept_fd) close(fd);
  }
}

/* CAP_KILL lets an init signal a command that runs under sudo. It is lost at exec. */
static void become_user(void) {
  struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
  struct __user_cap_data_struct sets[2] = {{1 << CAP_KILL, 1 << CAP_KILL, 0}};
  gid_t groups[64];
  size_t count = 0;
  FILE *file = fopen("/etc/group", "re");
  for (struct group *group; file && (group = fgetgrent(file));) {
    for (char **member = group->gr_mem; *member; member++) {
      if (count < 64 && strcmp(*member, "user") == 0) groups[count++] = group->gr_gid;
    }
  }
  if (file) fclose(file);
  prctl(PR_SET_KEEPCAPS, 1);
  if (setgroups(count, groups) < 0 || setgid(GUEST_UID) < 0 || setuid(GUEST_UID) < 0) fail(1, "setuid: %m");
  syscall(SYS_capset, &header, sets);
  prctl(PR_SET_DUMPABLE, 1);
}

/* A request that is repeated after a migration gets the same response again. */
static _Noreturn void work(int fd, uint8_t type) {
  static char message[4 + GUEST_BODY_BYTES + 1];
  Buffer response = {0};
  leave_agent(fd);
  if (type == FILES) become_user();
  for (;;) {
    if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, MAX_FREEZE_MS) == 0) guest_thaw();
    ssize_t count = read(fd, message, sizeof message - 1);
    if (count < 4) _exit(guest_thaw());
    bool is_repeated = response.length > 0 && memcmp(buffer_data(&response), message, 4) == 0;
    if (!is_repeated) serve(type == FILES ? guest_files : guest_system, message, count, &response);
    send(fd, buffer_data(&response), response.length, 0);
  }
}

static void ask_worker(Worker *worker, const uint8_t *message, size_t length) {
  int ends[2];
  if (worker->fd < 0 && socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0) {
    if (fork() == 0) work(ends[1], worker->type);
    close(ends[1]);
    worker->fd = ends[0];
  }
  send(worker->fd, message, length, MSG_DONTWAIT);
}

static void read_worker(void *context) {
  static uint8_t message[4 + GUEST_BODY_BYTES];
  Worker *worker = context;
  ssize_t count = read(worker->fd, message, sizeof message);
  if (count < 4) close_fd(&worker->fd);
  else send_frame(worker->type, word_at(message, 0), message + 4, count - 4);
}

static Task *find(uint32_t number) {
  for EACH(task) {
    if (task->number == number) return task;
  }
  return NULL;
}

static void disconnect(Task *task) {
  if (task->number != 0) close_fd(&task->fd);
  buffer_free(&task->outgoing);
}

static int start_task(uint32_t number, const char *path) {
  Task *task = find(0);
  if (!task) return errno = EAGAIN, -1;
  if (symlink(LINK, path) < 0 && errno != EEXIST) return -1;
  pid_t pid = fork();
  if (pid > 0) *task = (Task){.number = number, .pid = pid, .fd = -1};
  if (pid != 0) return pid;
  leave_agent(-1);
  loop_reset();
  setsid();
  setenv("DRVS_LINK", path, 1);
  become_user();
  _exit(init_main());
}

/* All are idempotent. The path is that of the task's link. */
static int serve_tasks(const GuestRequest *request, Buffer *result) {
  if ASKS("list") {
    for EACH(task) {
      if (task->number != 0) guest_describe_task(task->number, task->pid, result);
    }
    return 0;
  }
  Task *task = find(request->numbers[0]);
  if ASKS("start") return task ? 0 : start_task(request->numbers[0], request->path);
  if (!task) return 0;
  guest_describe_task(task->number, task->pid, result);
  if (task->pid > 0) guest_kill_tree(task->pid);
  disconnect(task);
  *task = (Task){0};
  unlink(request->path);
  return 0;
}

/* The clock stands still during a suspension. */
static void greet(time_t now, const uint8_t *nonce, size_t length) {
  for EACH(task) disconnect(task);
  if (now > time(NULL) + 2) clock_settime(CLOCK_REALTIME, &(struct timespec){.tv_sec = now});
  buffer_drop(&outgoing, outgoing.length);
  buffer_append(&outgoing, nonce, length);
  send_frame(HELLO, identity, NULL, 0);
}

static void receive(uint8_t *frame, size_t length) {
  static Buffer response;
  uint32_t argument = word_at(frame, 1);
  Task *task = frame[0] == DATA ? find(argument) : NULL;
  if (task && task->fd >= 0) buffer_append(&task->outgoing, frame + HEADER_BYTES, length);
  if (frame[0] == HELLO) greet(argument, frame + HEADER_BYTES, length);
  if (frame[0] == FILES || frame[0] == SYSTEM) ask_worker(&workers[frame[0] - FILES], frame + 4, length + 4);
  if (frame[0] != TASKS) return;
  serve(serve_tasks, (char *)frame + 4, length + 4, &response);
  send_frame(TASKS, argument, buffer_data(&response) + 4, response.length - 4);
}

static void read_port(void *unused) {
  (void)unused;
  ssize_t count = buffer_read(&incoming, port);
  if (count <= 0) reconnect_ms = now_ms() + RECONNECT_MS;
  while (incoming.length > HEADER_BYTES) {
    uint8_t *frame = buffer_data(&incoming);
    size_t length = word_at(frame, 0) & 0xffffff;
    bool is_header = frame[0] != 0 && length <= GUEST_BODY_BYTES;
    if (is_header && incoming.length <= HEADER_BYTES + length) return;
    bool is_whole = is_header && frame[HEADER_BYTES + length] == TRAILER;
    if (is_whole) receive(frame, length);
    buffer_drop(&incoming, is_header ? HEADER_BYTES + length + 1 : 1);
  }
}

static void write_port(void *unused) {
  (void)unused;
  while (outgoing.length > 0 && buffer_write(&outgoing, port) > 0) continue;
}

static void accept_init(void *unused) {
  (void)unused;
  struct ucred peer = {.pid = -1};
  int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
  getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer});
  for EACH(task) {
    if (task->number == 0 || task->pid != peer.pid) continue;
    disconnect(task);
    task->fd = fd;
    return send_frame(OPENED, task->number, NULL, 0);
  }
  close_fd(&fd);
}

static void relay_init(void *context) {
  static uint8_t bytes[MAX_DATA_BYTES];
  Task *task = context;
  if (task->number == 0 || task->fd < 0) return;
  if (task->outgoing.length > 0) buffer_write(&task->outgoing, task->fd);
  ssize_t count = read(task->fd, bytes, sizeof bytes);
  if (count > 0) send_frame(DATA, task->number, bytes, count);
  else if (!is_transient(count)) disconnect(task);
}

static void reap(void *unused) {
  (void)unused;
  struct signalfd_siginfo signal;
  while (read(signal_fd, &signal, sizeof signal) > 0) continue;
  for (pid_t pid; (pid = waitpid(-1, NULL, WNOHANG)) > 0;) {
    for EACH(task) {
      if (task->pid == pid) task->pid = 0;
    }
  }
}

static void watch(void) {
  for EACH(task) {
    if (task->number == 0 || outgoing.length >= MAX_QUEUED_BYTES) continue;
    loop_watch(task->fd, task->outgoing.length > 0 ? POLLIN | POLLOUT : POLLIN, relay_init, task);
  }
  for (int index = 0; index < 2; index++) loop_watch(workers[index].fd, POLLIN, read_worker, &workers[index]);
  loop_watch(signal_fd, POLLIN, reap, NULL);
  loop_watch(listener, POLLIN, accept_init, NULL);
  /* Without a host, the port is always ready. */
  if (now_ms() < reconnect_ms) return loop_wake_at(reconnect_ms);
  loop_watch(port, POLLIN, read_port, NULL);
  if (outgoing.length > 0) loop_watch(port, POLLOUT, write_port, NULL);
}

int guest_main(const char *device) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  unlink(strcpy(address.sun_path, LINK));
  port = open(device, O_RDWR | O_NONBLOCK | O_CLOEXEC);
  if (port < 0) fail(EXIT_OWN_FAILURE, "%s: %m", device);
  listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (bind(listener, (void *)&address, sizeof address) < 0 || chmod(LINK, 0666) < 0 || listen(listener, MAX_TASKS) < 0) {
    fail(EXIT_OWN_FAILURE, "%s: %m", LINK);
  }
  if (syscall(SYS_getrandom, &identity, sizeof identity, 0) < 0) identity = time(NULL) ^ now_ms() << 12;
  umask(022);
  signal(SIGPIPE, SIG_IGN);
  signal_fd = open_signal_fd((int[]){SIGCHLD, 0});
  size_t padding = HEADER_BYTES + GUEST_BODY_BYTES + 1;
  memset(buffer_reserve(&outgoing, padding), 0, padding);
  outgoing.length = padding;
  buffer_append_string(&outgoing, GREETING);
  for (;; loop_wait()) watch();
}
