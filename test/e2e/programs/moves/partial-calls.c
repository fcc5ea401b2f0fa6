/* Waits for the file `go` in calls that have transferred a part of their data, one in each thread. Prints `same` if all transfer the rest. */
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <netinet/in.h>
#include <pthread.h>
#include <pty.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { BYTES = 1 << 20, WANTED = 4 };
enum { RECVMMSG, FULL_MESSAGES, UNIX_MINIMUM, TCP_MINIMUM, TCP_PEEK, TERMINAL, SENDMMSG, PWRITEV2, KINDS };
static char sent[BYTES];
/* The second end of each makes the call. */
static int ends[KINDS][2];

static void connect_tcp(int pair[2]) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof address;
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  assert(bind(listener, (void *)&address, size) == 0 && listen(listener, 1) == 0 && getsockname(listener, (void *)&address, &size) == 0);
  assert(connect(pair[0] = socket(AF_INET, SOCK_STREAM, 0), (void *)&address, size) == 0);
  pair[1] = accept(listener, NULL, NULL);
  close(listener);
}

static void open_ends(int kind, int pair[2]) {
  struct termios modes = {.c_cflag = CS8 | CREAD | B38400, .c_cc[VMIN] = WANTED};
  if (kind == TERMINAL) assert(openpty(pair, pair + 1, NULL, &modes, NULL) == 0);
  else if (kind == TCP_MINIMUM || kind == TCP_PEEK) connect_tcp(pair);
  else assert(socketpair(AF_UNIX, kind == RECVMMSG ? SOCK_DGRAM : SOCK_STREAM, 0, pair) == 0);
  if (kind == UNIX_MINIMUM || kind == TCP_MINIMUM) assert(setsockopt(pair[1], SOL_SOCKET, SO_RCVLOWAT, &(int){WANTED}, sizeof(int)) == 0);
}

static void *call(void *which) {
  long kind = (long)which;
  int fd = ends[kind][1];
  char received[64] = "";
  /* A size that the compiler does not know makes _FORTIFY_SOURCE call other functions. */
  volatile size_t room = sizeof received;
  struct iovec pieces[] = {{received, kind == RECVMMSG ? 1 : 2}, {received + (kind == RECVMMSG ? 1 : 2), 3}};
  if (kind == FULL_MESSAGES) pieces[1].iov_len = 2;
  if (kind >= SENDMMSG) pieces[0] = (struct iovec){sent, BYTES / 2}, pieces[1] = (struct iovec){sent + BYTES / 2, BYTES / 2};
  struct mmsghdr messages[] = {{.msg_hdr = {.msg_iov = pieces, .msg_iovlen = 1}}, {.msg_hdr = {.msg_iov = pieces + 1, .msg_iovlen = 1}}};
  if (kind == RECVMMSG || kind == FULL_MESSAGES) assert(recvmmsg(fd, messages, 2, kind == RECVMMSG ? 0 : MSG_WAITALL, NULL) == 2);
  if (kind == SENDMMSG) assert(sendmmsg(fd, messages, 2, 0) == 2);
  if (kind == RECVMMSG || kind == FULL_MESSAGES || kind == SENDMMSG)
    assert(messages[0].msg_len == pieces[0].iov_len && messages[1].msg_len == pieces[1].iov_len);
  if (kind == UNIX_MINIMUM) assert(readv(fd, pieces, 2) == WANTED);
  if (kind == TCP_MINIMUM) assert(recv(fd, received, room, 0) == WANTED);
  if (kind == TCP_PEEK) assert(recv(fd, received, WANTED, MSG_PEEK | MSG_WAITALL) == WANTED);
  if (kind == TERMINAL) assert(read(fd, received, room) == WANTED);
  if (kind == PWRITEV2) assert(pwritev2(fd, pieces, 2, -1, 0) == BYTES);
  if (kind < SENDMMSG) assert(strcmp(received, "1234") == 0);
  return NULL;
}

static aio_context_t context;

static void submit_read(int id) {
  static char byte;
  struct iocb request = {.aio_data = id, .aio_fildes = open("/proc/self/exe", O_RDONLY), .aio_buf = (long)&byte, .aio_nbytes = 1};
  assert(syscall(SYS_io_submit, context, 1, &(struct iocb *){&request}) == 1 && close(request.aio_fildes) == 0);
}

static void *await_events(void *unused) {
  struct io_event events[2];
  assert(syscall(SYS_io_getevents, context, 2, 2, events, NULL) == 2 && events[0].data == 1 && events[1].data == 2);
  return unused;
}

int main(void) {
  static char received[BYTES];
  pthread_t threads[KINDS], waiter;
  assert(syscall(SYS_io_setup, 2, &context) == 0);
  submit_read(1);
  pthread_create(&waiter, NULL, await_events, NULL);
  for (int at = 0; at < BYTES; at++) sent[at] = at % 251;
  for (long kind = 0; kind < KINDS; kind++) {
    open_ends(kind, ends[kind]);
    pthread_create(threads + kind, NULL, call, (void *)kind);
  }
  /* Linux wakes a reader only for SO_RCVLOWAT unread bytes of TCP, so the call must not find the first byte at its start. */
  usleep(300000);
  for (int kind = 0; kind < SENDMMSG; kind++) assert(write(ends[kind][0], "1", 1) == 1);
  close(creat("ready", 0600));
  while (access("go", F_OK) < 0) usleep(20000);
  for (int kind = 0; kind < KINDS; kind++) {
    if (kind < SENDMMSG) assert(write(ends[kind][0], "234", 3) == 3);
    else assert(recv(ends[kind][0], received, BYTES, MSG_WAITALL) == BYTES && memcmp(received, sent, BYTES) == 0);
    pthread_join(threads[kind], NULL);
  }
  submit_read(2);
  pthread_join(waiter, NULL);
  return puts("same") < 0;
}
