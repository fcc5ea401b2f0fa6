#include "tmp-tree.h"

#include <ftw.h>
#include <limits.h>
#include <search.h>
#include <sys/stat.h>

enum { CHUNK_BYTES = 1 << 16, MAX_OPEN_FOLDERS = 16 };
#define CONFLICT_ENDING ".from-container"
#define ABSENT 0

/* The path follows, and then the content or the link's target. A mode of 0 deletes, and an empty path ends the stream. */
typedef struct {
  uint32_t mode, path_bytes;
  uint64_t content_bytes;
  struct timespec modified;
} Record;

/* A file as both sides had it when the container started. */
typedef struct {
  char *path;
  uint64_t state;
} Known;

static void *known_by_path;
static Buffer known_in_order;
static FILE *output;
static bool is_first_pass;
static uint64_t chunk[CHUNK_BYTES / 8];

static int compare_paths(const void *a, const void *b) { return strcmp(((Known *)a)->path, ((Known *)b)->path); }

static void remember(const char *path, uint64_t state) {
  Known *known = malloc(sizeof *known);
  if (!known || !(known->path = strdup(path)) || !tsearch(known, &known_by_path, compare_paths)) fail(255, "out of memory");
  known->state = state;
  buffer_append(&known_in_order, &known, sizeof known);
}

static uint64_t known_state(const char *path) {
  Known **found = tfind(&(Known){.path = (char *)path}, &known_by_path, compare_paths);
  return found ? (*found)->state : ABSENT;
}

static uint64_t mix(uint64_t hash, uint64_t word) {
  hash = (hash ^ word) * 0x9e3779b97f4a7c15;
  return hash ^ hash >> 29;
}

/* Returns the number of bytes in `chunk`. The rest of its last word is zero. */
static size_t read_chunk(FILE *file, uint64_t wanted) {
  size_t count = file ? fread(chunk, 1, wanted < CHUNK_BYTES ? wanted : CHUNK_BYTES, file) : 0;
  memset((char *)chunk + count, 0, -count % 8);
  return count;
}

static uint64_t mix_chunk(uint64_t hash, size_t count) {
  for (size_t index = 0; index < (count + 7) / 8; index++) hash = mix(hash, chunk[index]);
  return hash;
}

/* A move changes inode numbers and change times, and equal sizes and times prove nothing, so the content counts too. */
static uint64_t state_before_content(const struct stat *file) {
  if (S_ISDIR(file->st_mode)) return file->st_mode;
  return mix(mix(mix(file->st_mode, file->st_size), file->st_mtim.tv_sec), file->st_mtim.tv_nsec);
}

/* NULL for a folder, and if it cannot be read. */
static FILE *open_content(const char *path, const struct stat *file) {
  static char target[PATH_MAX];
  if (S_ISREG(file->st_mode)) return fopen(path, "re");
  ssize_t length = readlink(path, target, sizeof target);
  return length > 0 ? fmemopen(target, length, "r") : NULL;
}

static uint64_t current_state(const char *path) {
  struct stat file;
  if (lstat(path, &file) < 0) return ABSENT;
  uint64_t hash = state_before_content(&file);
  FILE *content = open_content(path, &file);
  for (size_t count; (count = read_chunk(content, CHUNK_BYTES)) > 0;) hash = mix_chunk(hash, count);
  if (content) fclose(content);
  return hash | 1;
}

static void put_record(const char *path, Record record) {
  record.path_bytes = strlen(path);
  fwrite(&record, sizeof record, 1, output);
  fputs(path, output);
}

static int put_file(const char *path, const struct stat *file, int kind, struct FTW *place) {
  (void)place;
  if (kind == FTW_NS || strcmp(path, "/tmp") == 0) return 0;
  if (!S_ISREG(file->st_mode) && !S_ISDIR(file->st_mode) && !S_ISLNK(file->st_mode)) return 0;
  if (!is_first_pass && known_state(path) != ABSENT && current_state(path) == known_state(path)) return 0;
  FILE *content = open_content(path, file);
  if (!content && errno == ENOENT) return 0;
  if (kind == FTW_DNR || (!content && !S_ISDIR(file->st_mode))) fail(255, "error: cannot pass %s on: %s", path, strerror(EACCES));
  uint64_t left = content ? file->st_size : 0, hash = state_before_content(file);
  put_record(path, (Record){.mode = file->st_mode, .content_bytes = left, .modified = file->st_mtim});
  for (size_t count; left > 0; left -= count) {
    if ((count = read_chunk(content, left)) == 0) fail(255, "error: %s was truncated while it was passed on", path);
    hash = mix_chunk(hash, count);
    fwrite(chunk, 1, count, output);
  }
  if (content) fclose(content);
  if (is_first_pass) remember(path, hash | 1);
  return ferror(output);
}

static void put_tree(const char *path) {
  if (nftw(path, put_file, MAX_OPEN_FOLDERS, FTW_PHYS) < 0 && errno != ENOENT) fail(255, "error: cannot read %s: %m", path);
}

static bool end_stream(void) {
  put_record("", (Record){0});
  return fflush(output) == 0 && !ferror(output);
}

bool tree_send(FILE *stream, char **paths, size_t count) {
  output = stream;
  is_first_pass = true;
  for (size_t index = 0; index < count; index++) put_tree(paths[index]);
  is_first_pass = false;
  return end_stream();
}

bool tree_send_changes(FILE *stream, char **paths, size_t count) {
  output = stream;
  Known **all = (Known **)buffer_data(&known_in_order);
  /* A folder's files go before it, and what has changed its type before its successor. */
  for (size_t index = known_in_order.length / sizeof *all; index-- > 0;) {
    struct stat file;
    char parent[PATH_MAX];
    snprintf(parent, sizeof parent, "%.*s", (int)(strrchr(all[index]->path, '/') - all[index]->path), all[index]->path);
    char *real_parent = realpath(parent, NULL);
    if (!real_parent || strcmp(real_parent, parent) != 0 || lstat(all[index]->path, &file) < 0) put_record(all[index]->path, (Record){0});
    free(real_parent);
  }
  for (size_t index = 0; index < count; index++) put_tree(paths[index]);
  return end_stream();
}

/* Takes the content from the stream, also after an error. A file is written in place, for its hard links and open descriptors. */
static bool write_file(FILE *stream, const char *path, const Record *record) {
  struct stat former;
  bool exists = lstat(path, &former) == 0;
  if (exists && ((former.st_mode ^ record->mode) & S_IFMT || S_ISLNK(record->mode))) exists = remove(path) < 0;
  if (S_ISDIR(record->mode)) return (exists || mkdir(path, 0700) == 0) && chmod(path, record->mode | S_IRWXU) == 0;
  bool is_written;
  if (S_ISLNK(record->mode)) {
    size_t length = read_chunk(stream, record->content_bytes);
    ((char *)chunk)[length % CHUNK_BYTES] = 0;
    is_written = symlink((char *)chunk, path) == 0;
  } else {
    if (exists) chmod(path, former.st_mode | S_IWUSR);
    FILE *file = fopen(path, "we");
    uint64_t left = record->content_bytes;
    for (size_t count; left > 0 && (count = read_chunk(stream, left)) > 0; left -= count) {
      if (file) fwrite(chunk, 1, count, file);
    }
    is_written = file && (ferror(file) | fclose(file)) == 0 && left == 0 && chmod(path, record->mode) == 0;
  }
  return is_written && utimensat(AT_FDCWD, path, (struct timespec[]){record->modified, record->modified}, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool apply(FILE *stream, char *path, const Record *record) {
  struct stat file;
  bool is_folder = lstat(path, &file) == 0 && S_ISDIR(file.st_mode);
  uint64_t state = current_state(path);
  bool is_untouched = state == ABSENT || state == known_state(path) || (is_folder && S_ISDIR(record->mode));
  /* What was changed or added here meanwhile outlasts a deletion. */
  if (record->mode == 0) return !is_untouched || remove(path) == 0 || errno == ENOENT || errno == ENOTEMPTY;
  if (!is_untouched) {
    dprintf(STDERR, "apptainer: error: %s was changed both in the container and outside it; the container's is now %s" CONFLICT_ENDING "\n", path, path);
    strcat(path, CONFLICT_ENDING);
  }
  if (write_file(stream, path, record)) return is_untouched;
  dprintf(STDERR, "apptainer: error: cannot write %s: %m\n", path);
  return false;
}

bool tree_receive(FILE *stream) {
  bool is_whole = true, is_first = !output;
  char path[PATH_MAX + sizeof CONFLICT_ENDING];
  for (Record record; fread(&record, sizeof record, 1, stream) == 1 && record.path_bytes < PATH_MAX;) {
    if (record.path_bytes == 0) return is_whole;
    if (fread(path, record.path_bytes, 1, stream) != 1) break;
    path[record.path_bytes] = 0;
    is_whole &= apply(stream, path, &record);
    if (is_first) remember(path, current_state(path));
  }
  return false;
}
