/* Calls posix_fallocate on a file and on shared memory, as PostgreSQL does. Prints the result, the size, whether it has its blocks, and its text. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static void allocate(int fd) {
  struct stat status;
  char text[5] = "";
  if (write(fd, "kept", 4) < 0) _exit(1);
  int error = posix_fallocate(fd, 0, 3000000);
  if (fstat(fd, &status) < 0 || pread(fd, text, 4, 0) < 0) _exit(1);
  printf("%d %ld %d %s\n", error, (long)status.st_size, status.st_blocks * 512 >= status.st_size, text);
}

int main(void) {
  allocate(open("allocated", O_CREAT | O_TRUNC | O_RDWR, 0600));
  allocate(shm_open("/allocated", O_CREAT | O_EXCL | O_RDWR, 0600));
  return unlink("allocated");
}
