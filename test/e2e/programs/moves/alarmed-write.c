/* Blocks in a write until an alarm ends it, again and again. The alarm is so short that it expires during any pause. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { ALARM_US = 5000 };
static int ends[2];
static char bytes[1 << 21];

static void repeat_if_early(int number) {
  int written = 0;
  (void)number;
  ioctl(ends[0], FIONREAD, &written);
  if (written == 0) ualarm(ALARM_US, 0);
}

int main(void) {
  if (pipe(ends) < 0) return 1;
  signal(SIGALRM, repeat_if_early);
  close(creat("ready", 0600));
  while (access("go", F_OK) != 0) {
    ualarm(ALARM_US, 0);
    ssize_t written = write(ends[1], bytes, sizeof bytes);
    if (written <= 0 || read(ends[0], bytes, sizeof bytes) != written) return 1;
  }
  puts("done");
}
