/* Slurm's commands. slurm/guest-request.ts reads their requests. */
#include "job.h"

#include <sys/random.h>
#include <sys/stat.h>

/* More than the largest script, so that the primary sees when one is too large. */
enum { MAX_READ_BYTES = 512 * 1024 + 1 };

static Request request;
static Buffer invocation, subject;
char **slurm_arguments;

static char *hex_of(const uint8_t *bytes, size_t length) {
  char *text = calloc(length + 1, 2);
  if (!text) fail(EXIT_OWN_FAILURE, "out of memory");
  for (size_t index = 0; index < length; index++) sprintf(text + 2 * index, "%02x", bytes[index]);
  return text;
}

static void add_number(unsigned number) {
  char text[16];
  snprintf(text, sizeof text, "%u", number);
  buffer_append_string(&invocation, text);
}

static void add_list(char **list) {
  add_number(count_of(list));
  for (; *list; list++) buffer_append_string(&invocation, *list);
}

void slurm_forget(void) { request_free(&request); }

static void send_fields(const char *kind, const Buffer *fields) {
  slurm_forget();
  request_add(&request, kind);
  const char *next = (char *)buffer_data(fields), *end = next + fields->length;
  for (; next < end; next += strlen(next) + 1) request_add(&request, next);
}

/* Without fields, it sends the invocation again. */
void slurm_ask(char **fields, size_t count) {
  if (count == 0) return send_fields("slurm", &invocation);
  buffer_free(&subject);
  for (size_t index = 0; index < count; index++) buffer_append_string(&subject, fields[index]);
  send_fields("slurm-next", &subject);
}

static bool read_start(int fd, Buffer *bytes) {
  ssize_t count = fd < 0 ? -1 : 1;
  while (fd >= 0 && (count > 0 || is_transient(count)) && bytes->length < MAX_READ_BYTES) count = buffer_read(bytes, fd);
  if (fd > STDERR) close(fd);
  return count >= 0;
}

/* A name without a slash is also searched in PATH. */
static int open_found(const char *name, bool must_be_regular) {
  char *folders = strchr(name, '/') ? NULL : strdup(getenv("PATH") ?: ""), *path = (char *)name;
  struct stat file;
  while (stat(path, &file) < 0 || (must_be_regular && !S_ISREG(file.st_mode))) {
    if (!folders || asprintf(&path, "%s/%s", strsep(&folders, ":"), name) < 0) return -1;
  }
  return open(path, O_RDONLY | O_CLOEXEC);
}

/* Adds a fact about a file to the invocation. `!` stands for no. */
void slurm_answer(const char *kind, const char *path, const char *text) {
  Buffer bytes = {0};
  const char *answer = "!";
  struct stat file;
  if (strcmp(kind, "folder") == 0) {
    if (stat(path, &file) == 0 && S_ISDIR(file.st_mode)) answer = "";
  } else if (strcmp(kind, "read") == 0) {
    if (read_start(*path ? open_found(path, false) : STDIN, &bytes)) answer = hex_of(buffer_data(&bytes), bytes.length);
  } else if (read_start(open_found(path, true), &bytes) && memmem(buffer_data(&bytes), bytes.length, text, strlen(text))) {
    answer = "";
  }
  buffer_free(&bytes);
  const char *fields[] = {kind, path, text, answer};
  for (int index = 0; index < 4; index++) buffer_append_string(&invocation, fields[index]);
}

bool slurm_has_one_pipe(void) {
  struct stat out, err;
  return fstat(STDOUT, &out) == 0 && fstat(STDERR, &err) == 0 && S_ISFIFO(out.st_mode) && out.st_ino == err.st_ino;
}

static void carry_out_response(void) {
  if (request.status != 0) request_finish(&request);
  Buffer response = request.incoming, words = {0};
  char *end = (char *)buffer_data(&response) + response.length;
  for (const char *word = request.text; word < end; word += strlen(word) + 1) buffer_append(&words, &word, sizeof word);
  buffer_append(&words, &(char *){NULL}, sizeof(char *));
  request.incoming = (Buffer){0};
  slurm_forget();
  actions_run((char **)buffer_data(&words));
  buffer_free(&words);
  buffer_free(&response);
}

static bool starts_container(const char *name) { return strcmp(name, "apptainer") == 0 || strstr(name, "singularity"); }

/* Whether a slow first response is reported. Some commands wait by design, and tools take all of sbatch's output for the id. */
static bool reports_wait(const char *name) {
  if (strcmp(name, "sbatch") == 0) return !slurm_has_one_pipe();
  if (strcmp(name, "srun") == 0 || strcmp(name, "salloc") == 0) return isatty(STDERR) && !getenv("SLURM_JOB_ID");
  return strcmp(name, "ssh") != 0 && !starts_container(name);
}

int slurm_main(const char *name, char **arguments) {
  uint8_t random[TOKEN_BYTES / 2];
  char *directory = getcwd(NULL, 0);
  if (!directory || getrandom(random, sizeof random, 0) < 0) fail(1, "cannot find the current directory: %m");
  /* A closed standard stream must not lend its number to a socket. */
  for (int fd = 0; fd < STREAMS; fd++) {
    if (fcntl(fd, F_GETFD) < 0) open("/dev/null", O_RDWR);
  }
  mode_t mask = umask(0);
  umask(mask);
  buffer_append_string(&invocation, name);
  const char *token = hex_of(random, sizeof random);
  buffer_append_string(&invocation, token);
  if (starts_container(name)) container_listen(token);
  buffer_append_string(&invocation, directory);
  add_number(mask);
  add_number(slurm_has_one_pipe());
  add_list(slurm_arguments = arguments);
  if (strcmp(name, "sbatch") == 0 || strcmp(name, "srun") == 0) limits_export();
  add_list(environ);
  signal(SIGPIPE, SIG_IGN);
  slurm_ask(NULL, 0);
  if (reports_wait(name)) request.reported_as = name;
  for (;; loop_wait()) {
    if (request.text) carry_out_response();
    const char *statuses = ranks_watch();
    if (statuses) {
      buffer_append_string(&subject, statuses);
      send_fields("slurm-next", &subject);
    }
    if (request.fields.length > 0) request_watch(&request);
    container_watch();
  }
}
