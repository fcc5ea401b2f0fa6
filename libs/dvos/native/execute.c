/* What the child does between fork and exec. */
#include "init.h"

#include "identity/table.h"

#include <sys/ioctl.h>
#include <sys/prctl.h>

enum { COMMAND_WORDS = 6 };
/* Since Linux 5.9, with this number on x86-64 and arm64. Older headers lack it. */
enum { SYS_CLOSE_RANGE = 436 };

static char *take_string(char **next, const char *end) {
  char *string = *next, *zero = memchr(string, 0, end - string);
  if (zero) *next = zero + 1;
  return zero ? string : NULL;
}

/*
 * The numbers are flags, rows, columns, the caller's port, and the counts of arguments and of variables. The strings are
 * the caller's address and token, the directory, the arguments and the variables. They stay in `body`.
 */
bool command_parse(Command *command, const uint8_t *body, size_t length) {
  if (length < 4 * COMMAND_WORDS) return false;
  size_t arguments = word_at(body, 4), variables = word_at(body, 5);
  if (arguments == 0 || arguments > length || variables > length) return false;
  char *next = (char *)body + 4 * COMMAND_WORDS, *end = (char *)body + length;
  char **list = calloc(arguments + variables + 2, sizeof *list);
  if (!list) return false;
  *command = (Command){.flags = word_at(body, 0), .rows = word_at(body, 1), .columns = word_at(body, 2),
                       .caller_port = word_at(body, 3), .arguments = list, .environment = list + arguments + 1};
  command->caller_address = take_string(&next, end);
  command->caller_token = take_string(&next, end);
  bool is_whole = (command->directory = take_string(&next, end));
  for (size_t index = 0; is_whole && index < arguments + variables; index++) {
    is_whole = (list[index < arguments ? index : index + 1] = take_string(&next, end)) != NULL;
  }
  if (!is_whole) free(list);
  return is_whole;
}

/* The kernel kills the process with the highest score when memory runs out. Init may not lower its own. */
static void raise_oom_score(void) {
  int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
  if (fd >= 0) dprintf(fd, "1000");
}

static void take_streams(const int streams[STREAMS]) {
  setsid();
  for (int stream = 0; stream < STREAMS; stream++) {
    dup2(streams[stream], stream);
    if (isatty(stream)) ioctl(stream, TIOCSCTTY, 0);
  }
}

static void reset_signals(void) {
  sigset_t none;
  sigemptyset(&none);
  for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL);
  sigprocmask(SIG_SETMASK, &none, NULL);
}

static bool take_callers_command(Command *command) {
  static Buffer body;
  return caller_fetch_command(command, &body) && command_parse(command, buffer_data(&body), body.length);
}

/* musl ignores /etc/ld.so.preload. The hook that installs the library marks an image of musl (identity-library.ts). */
static void preload_for_musl(void) {
  if (access(IDENTITY_FOLDER "/musl", F_OK) < 0) return;
  char *own = getenv("LD_PRELOAD") ?: "", *list;
  if (!strstr(own, IDENTITY_LIBRARY) && asprintf(&list, "%s%s" IDENTITY_LIBRARY, own, *own ? ":" : "") > 0) setenv("LD_PRELOAD", list, 1);
}

static int report(int fd) {
  int error = errno;
  if (write(fd, &error, sizeof error) < 0) errno = error;
  return error;
}

void execute(Command *command, const int streams[STREAMS], int report_fd) {
  program_invocation_short_name = "drvs";
  take_streams(streams);
  /* The link must not stay open while this process waits for its caller or for a file. */
  dup3(report_fd, STREAMS, O_CLOEXEC);
  report_fd = STREAMS;
  if (syscall(SYS_CLOSE_RANGE, report_fd + 1, ~0U, 0) < 0) {
    for (int fd = report_fd + 1; fd < 1024; fd++) close(fd);
  }
  raise_oom_score();
  reset_signals();
  if (command->caller_port != 0 && !take_callers_command(command)) {
    fail(EXIT_OWN_FAILURE, "cannot get the command from `on`");
  }
  environ = command->environment;
  preload_for_musl();
  if (chdir(command->directory) < 0) {
    fail(126, "cannot enter the directory %s: %s", command->directory, strerror(report(report_fd)));
  }
  const char *program = command->arguments[0];
  activate_environment(program);
  execvp(program, command->arguments);
  int error = report(report_fd);
  if (error != ENOENT) fail(126, "%s: %s", program, strerror(error));
  if (!strchr(program, '/')) fail(127, "%s: command not found", program);
  fail(127, "%s: %s", program, access(program, F_OK) == 0 ? "its interpreter was not found" : strerror(error));
}
