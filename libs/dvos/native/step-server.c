/*
 * The command of a job's tasks that do not run its script. For each request of `on` that has the job's key, a child does
 * what init does in a task that `on` has started, and responds with the exit code, or the negative of a signal.
 */
#include "init.h"
#include "job.h"

#include <arpa/inet.h>
#include <sys/wait.h>

/* The fields of the request. */
enum { KEY = 1, TOKEN, PORT, FLAGS, FIELDS };

static void read_request(int fd, char *fields[FIELDS]) {
  static Buffer request;
  while (request.length < 4 || request.length - 4 < word_at(buffer_data(&request), 0)) {
    ssize_t count = buffer_read(&request, fd);
    if ((count <= 0 && !is_transient(count)) || request.length > MAX_DATA_BYTES) _exit(1);
  }
  buffer_append(&request, (char[FIELDS]){0}, FIELDS);
  fields[0] = (char *)buffer_data(&request) + 4;
  for (int index = 1; index < FIELDS; index++) fields[index] = strchr(fields[index - 1], 0) + 1;
  const char *key = getenv("DRVS_JOB_KEY");
  if (!key || strcmp(fields[KEY], key) != 0) _exit(1);
}

static _Noreturn void serve(int fd, const char *caller) {
  char *fields[FIELDS], text[32];
  read_request(fd, fields);
  Buffer body = {0}, response = {0};
  uint32_t numbers[] = {atoi(fields[FLAGS]) | HAS_STDIN, 24, 80, atoi(fields[PORT]), 1, 0};
  const char *strings[] = {caller, fields[TOKEN], "/", "rank"};
  for (int index = 0; index < 6; index++) buffer_append_word(&body, numbers[index]);
  for (int index = 0; index < 4; index++) buffer_append_string(&body, strings[index]);
  signal(SIGCHLD, SIG_DFL);
  command_open();
  command_start(buffer_data(&body), body.length);
  for (command_watch(); command_status() < 0; command_watch()) {
    streams_watch();
    caller_watch();
    loop_wait();
    /* A rank ends with its relay, even if it ignores SIGHUP. */
    if (caller_is_closed()) command_signal(SIGKILL);
  }
  int status = command_status();
  const char *cause = status == SIGKILL && step_memory_is_marked() ? STEP_MEMORY_KILL : "";
  buffer_append_word(&response, sprintf(text, "%d %s", WIFSIGNALED(status) ? -WTERMSIG(status) : WEXITSTATUS(status), cause) + 1);
  buffer_append_string(&response, text);
  buffer_write(&response, fd);
  /* A checkpoint omits the unsent data of a closed socket. */
  while (is_transient(buffer_read(&response, fd))) continue;
  _exit(0);
}

void step_server_main(void) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(STEP_SERVER_PORT)};
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (bind(listener, (void *)&address, sizeof address) < 0 || listen(listener, SOMAXCONN) < 0) {
    fail(EXIT_OWN_FAILURE, "cannot listen for job steps: %m");
  }
  signal(SIGCHLD, SIG_IGN);
  signal(SIGPIPE, SIG_IGN);
  for (;;) {
    int fd = accept4(listener, (void *)&address, &(socklen_t){sizeof address}, SOCK_CLOEXEC);
    if (fd >= 0 && fork() == 0) {
      close(listener);
      serve(fd, inet_ntoa(address.sin_addr));
    }
    close_fd(&fd);
  }
}
