/*
 * drvs-read-as ROOT UID,GID,GROUP... PATH [identify]
 * Opens a regular file as a task would: below its root and with its ids. Prints the file, or its size and version.
 */
#define _GNU_SOURCE
#include "become.h"

#include <err.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static void print(int file) {
  static char bytes[1 << 20];
  ssize_t count;
  while ((count = read(file, bytes, sizeof bytes)) > 0) {
    if (fwrite(bytes, 1, count, stdout) != (size_t)count) err(1, "cannot write");
  }
  if (count < 0) err(1, "cannot read");
}

int main(int count, char **arguments) {
  if (count < 4) errx(2, "usage: drvs-read-as ROOT IDS PATH [identify]");
  if (chroot(arguments[1]) < 0 || chdir("/") < 0) err(1, "cannot enter the task");
  become(arguments[2]);
  struct stat status;
  int file = open(arguments[3], O_RDONLY | O_NONBLOCK | O_NOCTTY);
  if (file < 0 || fstat(file, &status) < 0) err(1, "cannot open it");
  if (!S_ISREG(status.st_mode)) errx(1, "it is not a regular file");
  if (count == 4) print(file);
  else {
    printf("%jd %ju %ju %jd.%ld %jd.%ld\n", (intmax_t)status.st_size, (uintmax_t)status.st_dev, (uintmax_t)status.st_ino,
           (intmax_t)status.st_mtim.tv_sec, status.st_mtim.tv_nsec, (intmax_t)status.st_ctim.tv_sec, status.st_ctim.tv_nsec);
  }
  return fflush(stdout) != 0;
}
