/* drvs-revalidate MOUNT-POINT: drops the cached names of one file system, by a remount that changes no option. */
#include <err.h>
#include <fcntl.h>
#include <unistd.h>

/* Since Linux 5.2, with these numbers on x86-64 and arm64. Older headers lack them. */
enum { SYS_FSCONFIG = 431, SYS_FSPICK = 433, RECONFIGURE = 7 };

int main(int count, char **arguments) {
  if (count != 2) errx(2, "usage: drvs-revalidate MOUNT-POINT");
  int context = syscall(SYS_FSPICK, AT_FDCWD, arguments[1], 0);
  if (context < 0 || syscall(SYS_FSCONFIG, context, RECONFIGURE, NULL, NULL, 0) < 0) err(1, "%s", arguments[1]);
  return 0;
}
