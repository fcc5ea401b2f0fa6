// What a program finds that was given no arguments, variables, input or directories, and imports no call on paths.
#include "check.h"

int main(void) {
  __wasi_size_t count, bytes;
  OK(__wasi_args_sizes_get(&count, &bytes));
  CHECK(count == 1);
  OK(__wasi_environ_sizes_get(&count, &bytes));
  CHECK(count == 0 && bytes == 0);
  OK(__wasi_random_get(NULL, 0));

  for (__wasi_fd_t fd = 0; fd <= 2; fd++) ERRNO_IS(__wasi_sock_shutdown(fd, __WASI_SDFLAGS_WR), __WASI_ERRNO_NOTSOCK);
  ERRNO_IS(__wasi_sock_shutdown(3, __WASI_SDFLAGS_WR), __WASI_ERRNO_BADF);
  ERRNO_IS(__wasi_fd_write(-5, NULL, 0, &count), __WASI_ERRNO_BADF);

  __wasi_subscription_t input = {.u = {.tag = __WASI_EVENTTYPE_FD_READ, .u.fd_read.file_descriptor = 0}};
  __wasi_event_t event;
  OK(__wasi_poll_oneoff(&input, &event, 1, &count));
  CHECK(count == 1 && event.type == __WASI_EVENTTYPE_FD_READ && event.error == 0);

  // The streams are descriptors like any others.
  OK(__wasi_fd_renumber(2, 0));
  CHECK(fdstat(0).fs_rights_base & __WASI_RIGHTS_FD_WRITE);
  ERRNO_IS(__wasi_fd_close(2), __WASI_ERRNO_BADF);
  return report();
}
