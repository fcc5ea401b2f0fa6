/*
 * Preloaded into CRIU. A process gets its controlling terminal only from its parent, and CRIU gives a session leader its terminal
 * after all forks. So the leader creates the terminal here, before it forks, and CRIU later receives that master (terminals.ts).
 */
#undef _FORTIFY_SOURCE
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { MAX_TERMINALS = 4096 };

/* CRIU's store of descriptors, which all its forks share (criu/fdstore.c). */
extern int fdstore_add(int fd) __attribute__((weak));
extern int fdstore_get(int id) __attribute__((weak));

/* By the index of a terminal, the id of its master in that store, plus 1. */
static int *masters;

__attribute__((constructor)) static void share_masters(void) {
  if (!fdstore_add || !fdstore_get || !getenv("DRVS_TERMINALS")) return;
  void *shared = mmap(NULL, MAX_TERMINALS * sizeof *masters, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared != MAP_FAILED) masters = shared;
}

/* The kernel gives out the lowest free index. */
static int open_master(unsigned wanted) {
  unsigned index = MAX_TERMINALS;
  int master = open("/dev/pts/ptmx", O_RDWR | O_NOCTTY);
  if (ioctl(master, TIOCGPTN, &index) == 0 && index == wanted) return master;
  int later = index < wanted ? open_master(wanted) : -1;
  close(master);
  return later;
}

/* For a new session leader. DRVS_TERMINALS has `,SESSION:INDEX` for each session with a terminal. */
void take_controlling_terminal(pid_t session) {
  char key[16];
  int length = snprintf(key, sizeof key, ",%d:", session);
  const char *found = masters ? strstr(getenv("DRVS_TERMINALS"), key) : NULL;
  unsigned index = found ? atoi(found + length) : MAX_TERMINALS;
  if (index >= MAX_TERMINALS) return;
  int turn = open("/dev/pts", O_RDONLY | O_DIRECTORY);
  flock(turn, LOCK_EX);
  int master = open_master(index);
  close(turn);
  ioctl(master, TIOCSPTLCK, &(int){0});
  int slave = ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY);
  if (ioctl(slave, TIOCSCTTY, 0) == 0) masters[index] = fdstore_add(master) + 1;
  close(slave);
  close(master);
}

int openat64(int folder, const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  mode_t mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
  va_end(rest);
  unsigned index;
  if (sscanf(path, "dev/pts/ptmx-%u", &index) != 1) return syscall(SYS_openat, folder, path, flags, mode);
  if (!masters || index >= MAX_TERMINALS || !masters[index]) return syscall(SYS_openat, folder, "dev/pts/ptmx", flags, mode);
  int master = fdstore_get(masters[index] - 1);
  fcntl(master, F_SETFL, flags);
  return master;
}
