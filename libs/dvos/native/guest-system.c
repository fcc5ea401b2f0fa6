/* What the agent does as root: it freezes file systems, runs scripts, and measures and ends process trees. */
#include "guest.h"

#include <dirent.h>
#include <linux/fs.h>
#include <mntent.h>
#include <sys/ioctl.h>

enum { MAX_FROZEN = 64 };

static int frozen[MAX_FROZEN], frozen_count;

/* Fails if nothing was frozen any more. */
int guest_thaw(void) {
  if (frozen_count == 0) return errno = ETIMEDOUT, -1;
  for (int index = 0; index < frozen_count; index++) {
    ioctl(frozen[index], FITHAW, 0);
    close(frozen[index]);
  }
  return frozen_count = 0;
}

/* The last mount first: it may be a file in an earlier one. EBUSY means a second mount of the same file system. */
static int freeze(void) {
  guest_thaw();
  FILE *table = setmntent("/proc/mounts", "re");
  if (!table) return -1;
  for (struct mntent *mount; frozen_count < MAX_FROZEN && (mount = getmntent(table));) {
    int fd = strncmp(mount->mnt_fsname, "/dev/", 5) == 0 ? open(mount->mnt_dir, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) frozen[frozen_count++] = fd;
  }
  endmntent(table);
  for (int index = frozen_count; index-- > 0;) {
    if (ioctl(frozen[index], FIFREEZE, 0) < 0 && errno != EBUSY && errno != EOPNOTSUPP) return -1;
  }
  return 0;
}

int guest_system(const GuestRequest *request, Buffer *result) {
  (void)result;
  if ASKS("freeze") return freeze();
  if ASKS("thaw") return guest_thaw();
  return system(request->data) == 0 ? 0 : (errno = EIO, -1);
}

static void for_children(pid_t pid, void (*visit)(pid_t)) {
  char path[320];
  snprintf(path, sizeof path, "/proc/%d/task", pid);
  DIR *threads = opendir(path);
  Buffer children = {0};
  for (struct dirent *thread; threads && (thread = readdir(threads));) {
    snprintf(path, sizeof path, "/proc/%d/task/%s/children", pid, thread->d_name);
    FILE *file = fopen(path, "re");
    for (pid_t child; file && fscanf(file, "%d", &child) == 1;) buffer_append_word(&children, child);
    if (file) fclose(file);
  }
  if (threads) closedir(threads);
  for (size_t index = 0; index < children.length / 4; index++) visit(word_at(buffer_data(&children), index));
  buffer_free(&children);
}

void guest_kill_tree(pid_t pid) {
  kill(pid, SIGSTOP);
  for_children(pid, guest_kill_tree);
  kill(pid, SIGKILL);
}

static struct {
  long processes, ticks, pages;
} usage;

static void measure(pid_t pid) {
  char path[32], text[1024] = {0};
  snprintf(path, sizeof path, "/proc/%d/stat", pid);
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  char *field = read(fd, text, sizeof text - 1) > 0 ? strrchr(text, ')') : NULL;
  close_fd(&fd);
  /* By the numbers of proc(5): its own and its children's times, and its resident pages. */
  for (int number = 3; field && (field = strchr(field + 1, ' ')); number++) {
    if (number >= 14 && number <= 17) usage.ticks += atol(field);
    if (number == 24) usage.pages += atol(field);
  }
  usage.processes++;
  for_children(pid, measure);
}

/* A line of the task's number, processes, CPU milliseconds and resident bytes. */
void guest_describe_task(uint32_t number, pid_t init, Buffer *result) {
  memset(&usage, 0, sizeof usage);
  if (init > 0) measure(init);
  guest_print(result, "%u %ld %ld %ld\n", number, usage.processes, usage.ticks * 10, usage.pages * getpagesize());
}
