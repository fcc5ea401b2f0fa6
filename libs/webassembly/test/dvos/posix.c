/* Signals, sockets and mappings of the POSIX layer: posix PART. Prints "ok", or what is not so. */
#include "../../sdk/dvos.h"
#include "check.h"
#include <arpa/inet.h>
#include <fcntl.h>
#include <netdb.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static void reap(void) {
  int status;
  CHECK(wait(&status) > 0 && status == 0);
}

static volatile int caught;
static sigset_t mask_within;
static int ends[2];

static void note(int number) {
  caught++;
  sigprocmask(SIG_BLOCK, NULL, &mask_within);
}

/* Comes again and again, so that one of them meets the wait however slow the machine is. */
static void tick(int number) { dvos_alarm(20); }
static void feed(int number) { write(ends[1], "x", 1); }

static void signals(void) {
  struct sigaction action = {.sa_handler = note, .sa_flags = SA_RESETHAND}, former;
  sigset_t set, none;
  sigemptyset(&none);
  sigaddset(&action.sa_mask, SIGTERM);
  CHECK(sigaction(SIGKILL, &action, NULL) < 0 && errno == EINVAL);
  CHECK(sigaction(SIGUSR1, &action, NULL) == 0 && sigaction(SIGUSR1, NULL, &former) == 0 && former.sa_handler == note);
  set = none;
  sigaddset(&set, SIGUSR1);
  CHECK(sigprocmask(SIG_BLOCK, &set, NULL) == 0 && raise(SIGUSR1) == 0 && caught == 0);
  CHECK(sigsuspend(&none) < 0 && errno == EINTR && caught == 1);
  CHECK(sigismember(&mask_within, SIGTERM) && sigismember(&mask_within, SIGUSR1));
  CHECK(sigprocmask(SIG_SETMASK, &none, &set) == 0 && sigismember(&set, SIGUSR1) && !sigismember(&set, SIGTERM));
  CHECK(signal(SIGUSR1, SIG_IGN) == SIG_DFL && signal(SIGUSR1, SIG_DFL) == SIG_IGN);

  char byte;
  CHECK(pipe(ends) == 0 && sigaction(SIGALRM, &(struct sigaction){.sa_handler = feed, .sa_flags = SA_RESTART}, NULL) == 0);
  dvos_alarm(20);
  CHECK(read(ends[0], &byte, 1) == 1);
  signal(SIGALRM, tick);
  dvos_alarm(20);
  CHECK(read(ends[0], &byte, 1) < 0 && errno == EINTR);
  CHECK(dvos_barrier(DVOS_TEXT("alone"), 2) == DVOS_EINTR);
  signal(SIGALRM, SIG_IGN);
}

static void sockets(void) {
  struct addrinfo *server;
  struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(7000)}, from, peer;
  socklen_t length = sizeof from;
  char text[8] = "";
  CHECK(getaddrinfo("localhost", "http", NULL, &server) == EAI_SERVICE && getaddrinfo("localhost", "7000", NULL, &server) == 0);
  CHECK(socket(AF_INET6, SOCK_STREAM, 0) < 0 && errno == EAFNOSUPPORT);
  CHECK(connect(socket(AF_INET, SOCK_STREAM, 0), server->ai_addr, server->ai_addrlen) < 0 && errno == ECONNREFUSED);
  int listener = socket(AF_INET, SOCK_STREAM, 0), datagrams = socket(AF_INET, SOCK_DGRAM, 0);
  CHECK(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0);
  CHECK(bind(listener, (struct sockaddr *)&any, sizeof any) == 0 && listen(listener, SOMAXCONN) == 0);
  CHECK(bind(datagrams, (struct sockaddr *)&any, sizeof any) == 0);
  if (fork() == 0) {
    CHECK(dvos_migrate(2) == 0);
    int fd = socket(server->ai_family, server->ai_socktype, server->ai_protocol);
    CHECK(connect(fd, server->ai_addr, server->ai_addrlen) == 0 && recvfrom(fd, text, 4, MSG_WAITALL, NULL, NULL) == 4);
    CHECK(sendto(socket(AF_INET, SOCK_DGRAM, 0), text, 4, 0, server->ai_addr, server->ai_addrlen) == 4);
    exit(0);
  }
  int fd = accept(listener, (struct sockaddr *)&from, &length);
  CHECK(getpeername(fd, (struct sockaddr *)&peer, &length) == 0 && peer.sin_port == from.sin_port && ntohs(peer.sin_port) >= 49152);
  CHECK(send(fd, "ping", 4, 0) == 4);
  CHECK(recvfrom(datagrams, text, sizeof text, 0, (struct sockaddr *)&from, &length) == 4 && strcmp(text, "ping") == 0);
  CHECK(inet_addr(inet_ntoa(from.sin_addr)) == from.sin_addr.s_addr);
  reap();
}

static void mappings(void) {
  /* Three nodes write every third byte each, without a lock. Each moves with what it has not published, which exit and _exit do. */
  enum { SIZE = 1200001, BOTH = PROT_READ | PROT_WRITE };
  char *shared = mmap(NULL, SIZE, BOTH, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  CHECK(shared != MAP_FAILED);
  for (int node = 0; node < 3; node++) {
    if (fork() != 0) continue;
    for (int at = node; at < SIZE; at += 3) shared[at] = 1 + at % 101;
    (node == 1 ? _exit : exit)(dvos_migrate(node));
  }
  for (int node = 0; node < 3; node++) reap();
  CHECK(shared[0] == 0 && msync(shared, SIZE, MS_INVALIDATE) == 0);
  for (int at = 0; at < SIZE; at++) CHECK(shared[at] == 1 + at % 101);
  CHECK(munmap(shared, 1) < 0 && munmap(shared, SIZE) == 0 && msync(shared, 1, 0) < 0 && errno == ENOMEM);

  char text[16] = "";
  int fd = shm_open("/object", O_RDWR | O_CREAT | O_EXCL, 0600), reader = shm_open("/object", O_RDONLY, 0);
  CHECK(write(fd, "abcdef", 6) == 6);
  CHECK(mmap(NULL, 6, BOTH, MAP_SHARED, reader, 0) == MAP_FAILED && errno == EACCES);
  char *private = mmap(NULL, 6, BOTH, MAP_PRIVATE, reader, 0), *tail = mmap(NULL, 100, BOTH, MAP_SHARED, fd, 2);
  CHECK(strcmp(private, "abcdef") == 0 && strcmp(tail, "cdef") == 0);
  private[0] = tail[1] = tail[50] = 'X';
  CHECK(munmap(private, 6) == 0 && msync(tail, 100, MS_SYNC) == 0);
  CHECK(pread(reader, text, sizeof text, 0) == 6 && strcmp(text, "abcXef") == 0);

  /* A refresh keeps what is not published; a publication that is refused leaves it for the next. */
  char own[4] = {0, 'Y'}, twin[4] = "";
  CHECK(dvos_msync(fd, 0, own, twin, 3, DVOS_REFRESH) == 0 && strcmp(own, "aYc") == 0);
  CHECK(dvos_msync(reader, 0, own, twin, 3, DVOS_PUBLISH) < 0 && strcmp(twin, "abc") == 0);
  CHECK(dvos_msync(fd, 0, own, twin, -1, DVOS_REFRESH) == DVOS_EFAULT && dvos_msync(fd, -1, own, twin, 3, DVOS_REFRESH) == DVOS_EINVAL);

  CHECK(setuid(1000) == 0 && shm_open("/object", O_RDONLY, 0) < 0 && errno == EACCES && shm_unlink("/object") < 0);
  CHECK(shm_open("/own", O_RDWR | O_CREAT, 0600) >= 0 && shm_unlink("/own") == 0 && shm_open("/../null", O_RDONLY, 0) < 0);
}

int main(int count, char **arguments) {
  if (strcmp(arguments[1], "signals") == 0) signals();
  else if (strcmp(arguments[1], "sockets") == 0) sockets();
  else mappings();
  puts("ok");
}
