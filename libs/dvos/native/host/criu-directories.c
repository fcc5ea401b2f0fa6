/*
 * Preloaded into CRIU, which restores an open directory with open and lseek. If the first read of an ext4 directory is at its
 * end, the kernel does not notice a later rewinddir, and lists the directory as empty (ext4_dx_readdir in fs/ext4/dir.c).
 * One read before the lseek prevents that.
 */
#define _GNU_SOURCE
#include <stdbool.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Set in the forks of CRIU that are inside the task (criu-preload.c). */
extern bool is_acting_as_task;

off64_t lseek64(int fd, off64_t offset, int whence) {
  struct stat status;
  char entries[512];
  if (is_acting_as_task && whence == SEEK_SET && offset > 0 && syscall(SYS_fstat, fd, &status) == 0 && S_ISDIR(status.st_mode))
    syscall(SYS_getdents64, fd, entries, sizeof entries);
  return syscall(SYS_lseek, fd, offset, whence);
}
