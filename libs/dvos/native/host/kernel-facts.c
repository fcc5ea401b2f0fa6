/* The state of a stopped task that only system calls reveal. A name that begins with `#` informs the agent, and is not compared. */
#include "stopped-task.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/kcmp.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

/* Since Linux 5.2, with these numbers on x86-64 and arm64. Older headers lack them. */
enum { SYS_FSOPEN = 430, SYS_FSCONFIG = 431, SYS_FSMOUNT = 432, CREATE_FILE_SYSTEM = 6 };
enum { MAX_DATAGRAMS = 65536, MAX_SEMAPHORES = 65536 };

static FILE *facts;

bool in_namespace(const char *kind, void (*work)(void)) {
  char path[64];
  snprintf(path, sizeof path, "/proc/self/ns/%s", kind);
  int own = open(path, O_RDONLY | O_CLOEXEC);
  snprintf(path, sizeof path, "/proc/%d/ns/%s", processes[0].host_pid, kind);
  int other = open(path, O_RDONLY | O_CLOEXEC);
  bool is_done = own >= 0 && setns(other, 0) == 0;
  if (is_done) {
    work();
    is_done = setns(own, 0) == 0;
  }
  close(own);
  close(other);
  return is_done;
}

static pid_t wanted_pid, former_pid;

static int set_last_pid(void *unused) {
  (void)unused;
  char text[16];
  pid_t own = syscall(SYS_getpid);
  int length = snprintf(text, sizeof text, "%d", (wanted_pid ?: own) - 1);
  if (write(open("/proc/sys/kernel/ns_last_pid", O_WRONLY), text, length) == length) former_pid = own;
  return 0;
}

/* Only a member of a pid namespace can set its counter. The child sends no SIGCHLD, which CRIU would take for a failure. */
static void visit_pid_namespace(void) {
  static _Alignas(16) char stack[65536];
  pid_t child = clone(set_last_pid, stack + sizeof stack, CLONE_VM | CLONE_VFORK, NULL);
  if (child > 0) waitpid(child, NULL, __WALL);
}

pid_t exchange_next_pid(pid_t wanted) {
  wanted_pid = wanted;
  former_pid = -1;
  return in_namespace("pid", visit_pid_namespace) ? former_pid : -1;
}

/* The kernel shows only whether a process has a list of SEM_UNDO adjustments. The init has inherited an empty one from runc. */
static void describe_undo_lists(void) {
  unshare(CLONE_SYSVSEM);
  for (size_t at = 1; at < process_count; at++) {
    if (syscall(SYS_kcmp, getpid(), processes[at].host_pid, KCMP_SYSVSEM, 0, 0) > 0) fprintf(facts, "#undo\t%d\n", processes[at].pid);
  }
}

static void describe_semaphores(void) {
  static unsigned short values[MAX_SEMAPHORES];
  struct seminfo info;
  bool is_any_used = false;
  for (int index = semctl(0, 0, SEM_INFO, &info); index >= 0; index--) {
    struct semid_ds set;
    int id = semctl(index, 0, SEM_STAT, &set);
    if (id < 0 || set.sem_nsems > MAX_SEMAPHORES || semctl(id, 0, GETALL, values) < 0) continue;
    fprintf(facts, "semaphore set %d\tkey %x, mode %o, values %08x\n", id, set.sem_perm.__key, set.sem_perm.mode,
            add_to_hash(EMPTY_HASH, values, set.sem_nsems * sizeof *values));
    is_any_used |= set.sem_otime != 0;
  }
  if (is_any_used) describe_undo_lists();
}

static void describe_posix_queues(void) {
  int context = syscall(SYS_FSOPEN, "mqueue", 0);
  syscall(SYS_FSCONFIG, context, CREATE_FILE_SYSTEM, NULL, NULL, 0);
  int mount = syscall(SYS_FSMOUNT, context, 0, 0), count = 0;
  DIR *queues = fdopendir(openat(mount, ".", O_RDONLY | O_DIRECTORY));
  for (struct dirent *entry; queues && (entry = readdir(queues));) count += entry->d_type == DT_REG;
  if (count > 0) fprintf(facts, "POSIX message queues\t%d\n", count);
  if (queues) closedir(queues);
  close(mount);
  close(context);
}

static void describe_ipc(void) {
  union {
    struct shmid_ds segment;
    struct msqid_ds queue;
  } status;
  for (int index = shmctl(0, SHM_INFO, &status.segment); index >= 0; index--) {
    int id = shmctl(index, SHM_STAT, &status.segment);
    if (id < 0) continue;
    fprintf(facts, "shared memory segment %d\tkey %x, mode %o, %zu bytes\n", id, status.segment.shm_perm.__key,
            status.segment.shm_perm.mode & 0777, status.segment.shm_segsz);
  }
  for (int index = msgctl(0, MSG_INFO, &status.queue); index >= 0; index--) {
    int id = msgctl(index, MSG_STAT, &status.queue);
    if (id < 0) continue;
    fprintf(facts, "message queue %d\tkey %x, %lu messages, %lu bytes\n", id, status.queue.msg_perm.__key, status.queue.msg_qnum,
            status.queue.__msg_cbytes);
  }
  describe_semaphores();
  describe_posix_queues();
}

static int option_of(int socket, int name) {
  int value = -1;
  getsockopt(socket, SOL_SOCKET, name, &value, &(socklen_t){sizeof value});
  return value;
}

static void set_peek_offset(int socket, int offset) { setsockopt(socket, SOL_SOCKET, SO_PEEK_OFF, &offset, sizeof offset); }

static void describe_datagrams(int socket) {
  int former = option_of(socket, SO_PEEK_OFF), count = 0, offset = 0, named = 0;
  unsigned hash = EMPTY_HASH;
  /* A read would clear a pending error. */
  struct pollfd state = {.fd = socket, .events = POLLIN};
  for (poll(&state, 1, 0); (state.revents & (POLLIN | POLLERR)) == POLLIN && count < MAX_DATAGRAMS; count++) {
    struct sockaddr_un sender = {0};
    set_peek_offset(socket, offset);
    ssize_t length = recvfrom(socket, NULL, 0, MSG_PEEK | MSG_TRUNC | MSG_DONTWAIT, (void *)&sender, &(socklen_t){sizeof sender});
    if (length < 0) break;
    offset += length;
    named += sender.sun_path[0] || sender.sun_path[1];
    hash = add_to_hash(add_to_hash(hash, &length, sizeof length), sender.sun_path, sizeof sender.sun_path);
  }
  set_peek_offset(socket, former);
  fprintf(facts, "%d unread datagrams, %d with a sender's address (%08x)", count, named, hash);
}

static int unread_bytes(int fd) {
  int bytes = 0;
  ioctl(fd, FIONREAD, &bytes);
  return bytes;
}

static void describe_stream(int fd) {
  struct pollfd state = {.fd = fd, .events = POLLRDHUP};
  poll(&state, 1, 0);
  fprintf(facts, "%d unread bytes%s", unread_bytes(fd), state.revents & (POLLHUP | POLLRDHUP) ? ", then the end" : "");
}

/* The queues of TCP are left out, because the kernel goes on delivering while the task is stopped. */
static void describe_socket(int socket) {
  int family = option_of(socket, SO_DOMAIN), type = option_of(socket, SO_TYPE);
  fprintf(facts, "family %d, type %d, ", family, type);
  if (option_of(socket, SO_ACCEPTCONN) == 1) {
    struct sockaddr_in6 address = {0};
    if (family != AF_UNIX) getsockname(socket, (void *)&address, &(socklen_t){sizeof address});
    fprintf(facts, "listening on port %d", ntohs(address.sin6_port));
  } else if (family != AF_UNIX) fputs("not listening", facts);
  else if (type == SOCK_DGRAM) describe_datagrams(socket);
  else describe_stream(socket);
}

static void describe_controlling_terminal(const Process *process, int fd) {
  int copy = copy_descriptor(process, fd);
  unsigned device;
  if (ioctl(copy, TIOCGDEV, &device) == 0) {
    fprintf(facts, "/dev/tty as descriptor %d of process %d\tdevice %x, flags %d\n", fd, process->pid, device,
            fcntl(copy, F_GETFL) & (O_ACCMODE | O_APPEND | O_NONBLOCK));
  }
  close(copy);
}

static void describe_descriptor(const Process *process, int fd, const char *target) {
  if (strcmp(target, "/dev/tty") == 0) describe_controlling_terminal(process, fd);
  bool is_pipe = strncmp(target, "pipe:", 5) == 0, is_socket = strncmp(target, "socket:", 7) == 0;
  if (!is_pipe && !is_socket && strcmp(target, "anon_inode:inotify") != 0) return;
  int copy = copy_descriptor(process, fd);
  if (is_pipe || is_socket) fprintf(facts, "%s %d of process %d\t", is_pipe ? "pipe" : "socket", fd, process->pid);
  else fprintf(facts, "#inotify %d of process %d\t", fd, process->host_pid);
  if (is_socket) describe_socket(copy);
  else if ((fcntl(copy, F_GETFL) & O_ACCMODE) == O_WRONLY) fputs("the writing end", facts);
  else describe_stream(copy);
  fputc('\n', facts);
  close(copy);
}

bool write_kernel_facts(FILE *into) {
  facts = into;
  fputs("#processes\t", facts);
  for (size_t at = 0; at < process_count; at++) fprintf(facts, at ? " %d" : "%d", processes[at].host_pid);
  pid_t next = exchange_next_pid(0);
  fprintf(facts, "\nnext pid\t%d\n", next);
  for_each_descriptor(describe_descriptor);
  return next > 0 && in_namespace("ipc", describe_ipc);
}
