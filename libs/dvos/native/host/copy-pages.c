/*
 * Copies a checkpoint to the pool and verifies it there, with a few MiB of page cache. The supervisor runs it.
 *
 *     drvs-copy-pages store IMAGES FOLDER     copies the files while CRIU writes them (criu-stream.c), and prints what `cksum` would
 *     drvs-copy-pages sum PROGRESS FILE...    `cksum` that reads from the storage, and touches the file PROGRESS as it advances
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Exit codes, as in streamed-checkpoints.ts. */
enum { FAILED = 1, MISSING = 3, ABORTED = 4, POOL_FULL = 5 };
/* The spare space is left to the task table and to the tasks that are running. */
enum { STEP_BYTES = 4 << 20, SPARE_BYTES = 64 << 20, WAIT_MICROSECONDS = 5000 };

static unsigned char buffer[256 << 10];
static uint32_t crc_tables[16][256];

static void require(bool is_met, const char *name) {
  if (is_met) return;
  int error = errno;
  fprintf(stderr, "%s: %s\n", name, strerror(error));
  exit(error == ENOSPC || error == EDQUOT ? POOL_FULL : error == ENOENT ? MISSING : FAILED);
}

/* Table n holds the CRC of each byte followed by n zero bytes, for the polynomial of POSIX `cksum`. */
static void fill_crc_tables(void) {
  for (uint32_t byte = 0; byte < 256; byte++) {
    uint32_t crc = byte << 24;
    for (int table = 0; table < 16; table++) {
      for (int bit = 0; bit < 8; bit++) crc = crc << 1 ^ (crc >> 31 ? 0x04c11db7 : 0);
      crc_tables[table][byte] = crc;
    }
  }
}

static uint32_t add_byte(uint32_t crc, unsigned char byte) { return crc << 8 ^ crc_tables[0][crc >> 24 ^ byte]; }

static uint32_t add_bytes(uint32_t crc, const unsigned char *bytes, size_t count) {
  for (; count >= 16; bytes += 16, count -= 16) {
    uint32_t next = 0;
    for (int at = 4; at < 16; at++) next ^= crc_tables[15 - at][bytes[at]];
    for (int at = 0; at < 4; at++) next ^= crc_tables[15 - at][bytes[at] ^ (crc >> (24 - 8 * at) & 255)];
    crc = next;
  }
  while (count-- > 0) crc = add_byte(crc, *bytes++);
  return crc;
}

static void print_sum(uint32_t crc, off_t bytes, const char *name) {
  for (off_t rest = bytes; rest > 0; rest >>= 8) crc = add_byte(crc, rest);
  printf("%u %jd %s\n", ~crc, (intmax_t)bytes, name);
}

static int images, sent;

static bool has(const char *name) { return faccessat(images, name, F_OK, 0) == 0; }

/* The agent removes `sent` when it undoes the dump. */
static void exit_if_aborted(void) {
  if (has("sent")) return;
  fputs("the checkpoint was cancelled\n", stderr);
  exit(ABORTED);
}

static void await_criu(void) {
  exit_if_aborted();
  usleep(WAIT_MICROSECONDS);
}

static void note_sent(unsigned number, off_t offset) {
  char text[40];
  int length = snprintf(text, sizeof text, "%10u %20jd", number, (intmax_t)offset);
  require(pwrite(sent, text, length, 0) == length, "sent");
}

/* Waits for the previous write-back, starts the next, and drops what is clean. Dirty pages count against the slice's memory. */
static void write_back(int file, const char *name) {
  require(sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0, name);
  posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
  struct statvfs pool;
  require(fstatvfs(file, &pool) == 0, name);
  errno = ENOSPC;
  require(pool.f_blocks == 0 || pool.f_bavail * pool.f_frsize >= SPARE_BYTES, name);
}

/* A file is complete once its successor exists. The agent writes `state` after all pages. */
static void copy(const char *name, unsigned number, const char *successor) {
  int from = openat(images, name, O_RDONLY), to = open(name, O_WRONLY | O_CREAT | O_EXCL, 0644);
  exit_if_aborted();
  require(from >= 0 && to >= 0, name);
  uint32_t crc = 0;
  off_t offset = 0, written_back = 0;
  for (bool is_complete = false;;) {
    ssize_t count = read(from, buffer, sizeof buffer);
    require(count >= 0, name);
    if (count == 0 && is_complete) break;
    if (count == 0 && !(is_complete = has(successor) || has("state"))) await_criu();
    crc = add_bytes(crc, buffer, count);
    for (ssize_t done = 0, more; done < count; done += more) require((more = write(to, buffer + done, count - done)) > 0, name);
    note_sent(number, offset += count);
    if (offset - written_back < STEP_BYTES) continue;
    exit_if_aborted();
    write_back(to, name);
    written_back = offset;
  }
  require(fsync(to) == 0, name);
  write_back(to, name);
  require(close(to) == 0 && close(from) == 0, name);
  print_sum(crc, offset, name);
}

static void store(const char *from, const char *into) {
  images = open(from, O_PATH);
  sent = openat(images, "sent", O_WRONLY);
  exit_if_aborted();
  require(sent >= 0, "sent");
  require(chdir(into) == 0, into);
  unsigned number = 1;
  for (char name[32], successor[32];; number++) {
    snprintf(name, sizeof name, "pages-%u.img", number);
    snprintf(successor, sizeof successor, "pages-%u.img", number + 1);
    while (!has(name) && !has("state")) await_criu();
    if (!has(name)) break;
    copy(name, number, successor);
  }
  copy("state", number, "state");
}

static void sum(const char *name, const char *progress) {
  int file = open(name, O_RDONLY);
  require(file >= 0, name);
  posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
  uint32_t crc = 0;
  off_t offset = 0, dropped = 0;
  for (ssize_t count = 1; count > 0;) {
    require((count = read(file, buffer, sizeof buffer)) >= 0, name);
    crc = add_bytes(crc, buffer, count);
    offset += count;
    if (count > 0 && offset - dropped < STEP_BYTES) continue;
    posix_fadvise(file, 0, dropped = offset, POSIX_FADV_DONTNEED);
    utimensat(AT_FDCWD, progress, NULL, 0);
  }
  close(file);
  print_sum(crc, offset, name);
}

int main(int count, char **arguments) {
  fill_crc_tables();
  if (count == 4 && strcmp(arguments[1], "store") == 0) store(arguments[2], arguments[3]);
  else if (count > 3 && strcmp(arguments[1], "sum") == 0) {
    for (int at = 3; at < count; at++) sum(arguments[at], arguments[2]);
  } else return fputs("usage: drvs-copy-pages store IMAGES FOLDER | sum PROGRESS FILE...\n", stderr), 2;
  require(fflush(stdout) == 0 && !ferror(stdout), "checksums");
  return 0;
}
