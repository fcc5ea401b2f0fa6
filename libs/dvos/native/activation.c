/* Runs the activation scripts of the DRVM's own software environment (linux/environment-activator.ts), and takes their variables. */
#include "base.h"

#include <sys/wait.h>

#define ACTIVATOR "/etc/drvs/activate.bash"
#define OWN_PROGRAMS "/.drvs/bin/drvs-"

/* The scripts' messages are no part of the command's output. */
static _Noreturn void run_activator(int output) {
  dup2(output, STDOUT);
  dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR);
  execl("/bin/bash", "bash", "-p", ACTIVATOR, "list", NULL);
  _exit(127);
}

/* A process that a script has left behind may keep the pipe open, so the list has an end mark. */
static bool read_changes(int fd, Buffer *changes) {
  while (changes->length < 2 || memcmp(buffer_data(changes) + changes->length - 2, "\0", 2) != 0) {
    ssize_t count = buffer_read(changes, fd);
    if (count <= 0 && !is_transient(count)) return false;
  }
  return true;
}

void activate_environment(const char *program) {
  const char *words = getenv("DRVS_ACTIVATION");
  /* Those programs pass their variables on to the command that they start. */
  if (!words || !*words || strncmp(program, OWN_PROGRAMS, strlen(OWN_PROGRAMS)) == 0) return;
  if (access("/bin/bash", X_OK) < 0 || access(ACTIVATOR, R_OK) < 0) return;
  int ends[2];
  pid_t child = pipe2(ends, O_CLOEXEC) < 0 ? -1 : fork();
  if (child < 0) fail(126, "cannot activate the software environment: %m");
  if (child == 0) run_activator(ends[1]);
  close(ends[1]);
  Buffer changes = {0};
  if (!read_changes(ends[0], &changes)) {
    fail(126, "an activation script of the software environment has exited or been killed. To skip the scripts, set DRVS_ACTIVATION to an empty value");
  }
  close(ends[0]);
  waitpid(child, NULL, 0);
  for (char *change = (char *)buffer_data(&changes); *change; change += strlen(change) + 1) {
    if (strchr(change, '=')) putenv(change);
    else unsetenv(change);
  }
}
