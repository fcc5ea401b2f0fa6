/* Does with processes what a shell does. Prints what is wrong, and a last line that counts the checks. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "../../sdk/dvos.h"

static int checks;

#define CHECK(is, wanted)                                                                 \
  do {                                                                                    \
    long is_ = (long)(is), wanted_ = (long)(wanted);                                      \
    checks++;                                                                             \
    if (is_ != wanted_) printf("line %d: %s is %ld, not %ld\n", __LINE__, #is, is_, wanted_); \
  } while (0)

static volatile int caught;
static void count(int signal) { caught += signal; }

/* The first ring may come before there is anything to interrupt. */
static void ring_again(int signal) {
  caught = signal;
  dvos_alarm(20);
}

static void on_child(int signal) {
  (void)signal;
  int32_t status;
  while (dvos_wait(-1, DVOS_WNOHANG, &status) > 0) caught += DVOS_WEXITSTATUS(status);
}

static int wait_for(int pid) {
  int32_t status = -1;
  CHECK(dvos_wait(pid, 0, &status), pid);
  return status;
}

/* producer | upper, each on a node of its own, read through a pipe by this process. */
static void pipeline(const char *self) {
  int32_t first[2], second[2];
  CHECK(dvos_pipe(first, DVOS_PIPE_CLOEXEC), 0);
  CHECK(dvos_pipe(second, DVOS_PIPE_CLOEXEC), 0);
  const int32_t to_first[][2] = {{1, first[1]}};
  const int32_t between[][2] = {{0, first[0]}, {1, second[1]}};
  int last = dvos_node_count() - 1;
  int producer = dvos_run(self, (const char *[]){"produce", "produce", 0}, to_first, 1,
                          DVOS_SPAWN_GROUP | DVOS_SPAWN_NODE(0));
  int upper = dvos_run(self, (const char *[]){"upper", "upper", 0}, between, 2, DVOS_SPAWN_NODE(last));
  CHECK(producer > 0 && upper > 0, 1);
  CHECK(dvos_setpgid(upper, producer), 0);
  close(first[0]), close(first[1]), close(second[1]);
  char text[4096];
  size_t length = 0;
  for (ssize_t got; (got = read(second[0], text + length, sizeof text - length)) > 0;) length += (size_t)got;
  CHECK(length, 100 * 6);
  CHECK(memcmp(text, "LINE0\n", 6), 0);
  int32_t status = -1;
  int one = dvos_wait(-producer, 0, &status);
  CHECK(one == producer || one == upper, 1);
  CHECK(status, 0);
  CHECK(wait_for(one == producer ? upper : producer), 0);
  CHECK(dvos_wait(-producer, 0, 0), DVOS_ECHILD);
  close(second[0]);
}

static void signals(void) {
  CHECK(dvos_catch(DVOS_SIGUSR1, count), 0);
  int parent = dvos_getpid();
  int child = dvos_fork();
  if (child == 0) {
    CHECK(dvos_getppid(), parent);
    while (caught == 0) dvos_kill(parent, DVOS_SIGUSR1), dvos_pause();
    _exit(caught);
  }
  /* Not pause: the signal may come between the test and the call. */
  while (caught == 0) usleep(1000);
  /* It may be asleep already, or only about to be. */
  while (dvos_wait(child, DVOS_WNOHANG, 0) == 0) dvos_kill(child, DVOS_SIGUSR1), usleep(1000);
  CHECK(dvos_sigaction(DVOS_SIGUSR1, DVOS_SIG_DFL) > 1, 1);

  caught = 0;
  int32_t status;
  child = dvos_fork();
  if (child == 0) for (;;) dvos_pause();
  CHECK(dvos_kill(child, DVOS_SIGSTOP), 0);
  CHECK(dvos_wait(child, DVOS_WUNTRACED, &status), child);
  CHECK(DVOS_WIFSTOPPED(status) && DVOS_WSTOPSIG(status) == DVOS_SIGSTOP, 1);
  CHECK(dvos_kill(child, DVOS_SIGCONT), 0);
  CHECK(dvos_wait(child, DVOS_WCONTINUED, &status), child);
  CHECK(DVOS_WIFCONTINUED(status), 1);
  dvos_catch(DVOS_SIGALRM, ring_again);
  dvos_alarm(20);
  CHECK(dvos_wait(child, 0, &status), DVOS_EINTR);
  dvos_sigaction(DVOS_SIGALRM, DVOS_SIG_IGN);
  dvos_alarm(0);
  CHECK(caught, DVOS_SIGALRM);
  CHECK(dvos_kill(child, DVOS_SIGTERM), 0);
  CHECK(wait_for(child), DVOS_SIGTERM);

  caught = 0;
  dvos_catch(DVOS_SIGCHLD, on_child);
  for (int i = 1; i <= 3; i++)
    if (dvos_fork() == 0) _exit(i);
  while (caught < 6) usleep(20000);
  dvos_sigaction(DVOS_SIGCHLD, DVOS_SIG_DFL);
}

/* Memory, the stack, open files and positions are a child's own, or shared, as they should be. */
static void forks(void) {
  char *heap = malloc(300000);
  memset(heap, 7, 300000);
  FILE *file = fopen("/tmp/shared", "w+");
  CHECK(file != 0, 1);
  int child = dvos_fork();
  if (child == 0) {
    int sum = 0;
    for (int i = 0; i < 300000; i++) sum += heap[i];
    heap[0] = 9;
    write(fileno(file), "child", 5);
    _exit(sum == 2100000 ? 5 : 6);
  }
  CHECK(wait_for(child), 5 << 8);
  CHECK(heap[0], 7);
  CHECK(lseek(fileno(file), 0, SEEK_CUR), 5);
  fclose(file);
  free(heap);
}

/* Locks of parts of a file, for who opens it on another node. */
static void parts(void) {
  FILE *file = fopen("/tmp/parts", "w+");
  CHECK(dvos_lock_range(fileno(file), DVOS_LOCK_EXCLUSIVE, 10, 10), 0);
  int child = dvos_fork();
  if (child == 0) {
    dvos_migrate((dvos_node_index() + 1) % dvos_node_count());
    int own = fileno(fopen("/tmp/parts", "r+"));
    int wanted = DVOS_LOCK_SHARED | DVOS_LOCK_NOWAIT;
    if (dvos_lock_range(own, wanted, 0, 11) != DVOS_EAGAIN) _exit(1);
    if (dvos_lock_range(own, wanted, 0, 10) != 0 || dvos_lock_range(own, wanted, 20, 0) != 0) _exit(2);
    _exit(3);
  }
  CHECK(wait_for(child), 3 << 8);
  CHECK(dvos_lock_range(fileno(file), DVOS_LOCK_EXCLUSIVE | DVOS_LOCK_NOWAIT, 0, 0), 0);
  fclose(file);
}

/* As a server that works for a user, and then becomes one. */
static void users(void) {
  int32_t owner[2] = {-1, -1}, groups[2] = {50, 60};
  int child = dvos_fork();
  if (child == 0) {
    CHECK(dvos_setgroups(2, groups), 0);
    CHECK(dvos_seteuid(7), 0);
    CHECK(dvos_getuid() * 100 + dvos_geteuid(), 7);
    FILE *file = fopen("/tmp/own", "w");
    CHECK(dvos_owner(fileno(file), "", 0, 0, owner), 0644);
    CHECK(owner[0], 7);
    CHECK(dvos_kill(dvos_getppid(), 0), 0);
    CHECK(dvos_seteuid(0) + dvos_setgid(8) + dvos_setuid(7), 0);
    CHECK(dvos_setuid(0), DVOS_EPERM);
    CHECK(dvos_kill(dvos_getppid(), 0), DVOS_EPERM);
    CHECK(dvos_chown(DVOS_ROOT, "tmp/own", 7, -1, 60, DVOS_LOOKUP_FOLLOW), 0);
    CHECK(dvos_chown(DVOS_ROOT, "tmp/own", 7, 0, -1, DVOS_LOOKUP_FOLLOW), DVOS_EPERM);
    CHECK(dvos_access(DVOS_ROOT, "tmp/own", 7, 6), 0);
    CHECK(dvos_access(DVOS_ROOT, "bin", 3, 2), DVOS_EACCES);
    CHECK(dvos_getgroups(2, groups) * 100 + groups[1], 260);
    remove("/tmp/own");
    fflush(stdout);
    _exit(0);
  }
  CHECK(wait_for(child), 0);
}

/* A child on each node, with its parent's memory and descriptors; what it computes counts once it is waited for. */
static void forks_elsewhere(void) {
  int here = dvos_node_index();
  for (int node = 0; node < dvos_node_count(); node++) {
    int32_t ends[2];
    dvos_cpu_times before, now;
    CHECK(dvos_pipe(ends, 0), 0);
    CHECK(dvos_times(&before), 0);
    int child = dvos_fork_on(node);
    if (child == 0) {
      char where = dvos_node_index();
      do dvos_times(&now);
      while (now.own_ns < 1000000);
      _exit(write(ends[1], &where, 1) == 1 && now.children_ns == 0 ? here : 99);
    }
    char where = -1;
    CHECK(read(ends[0], &where, 1), 1);
    CHECK(where, node);
    dvos_times(&now);
    CHECK(now.children_ns == before.children_ns, 1);
    CHECK(wait_for(child), here << 8);
    dvos_times(&now);
    CHECK(now.children_ns > before.children_ns, 1);
    close(ends[0]);
    close(ends[1]);
  }
  CHECK(dvos_node_index(), here);
  CHECK(dvos_fork_on(-1), DVOS_EINVAL);
}

int main(int argc, char **argv) {
  if (argc > 1 && !strcmp(argv[1], "produce")) {
    for (int i = 0; i < 100; i++) printf("line%d\n", i % 10);
    return 0;
  }
  if (argc > 1 && !strcmp(argv[1], "upper")) {
    for (int c; (c = getchar()) != EOF;) putchar(c >= 'a' && c <= 'z' ? c - 32 : c);
    return 0;
  }
  CHECK(dvos_run("/bin/nothing", (const char *[]){"x", 0}, 0, DVOS_OWN, 0), DVOS_ENOENT);
  CHECK(dvos_run("/bin", (const char *[]){"x", 0}, 0, DVOS_OWN, 0), DVOS_EISDIR);
  CHECK(dvos_become("/tmp/../../x", (const char *[]){"x", 0}) < 0, 1);
  for (int node = 0; node < dvos_node_count(); node++) {
    CHECK(dvos_migrate(node), 0);
    pipeline(argv[0]);
    forks();
    forks_elsewhere();
    parts();
    users();
    signals();
  }
  printf("%d checks\n", checks);
  return 0;
}
