/* Corrects a /proc/PID/stat whose process has an arbitrary name, and then arbitrary text in place of each corrected file. */
#include "identity/proc-stat.c"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define FIELDS(ticks, start) ") S 1 7 7 0 -1 4194304 90 0 0 0 " ticks " 20 0 1 0 " start " 5000 300\n"

bool is_gone(const Row *row) { return row_id(row) == 0; }

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
  static StatFile file;
  char expected[MAX_STATUS_BYTES];
  char *input = strndup((const char *)bytes, length < MAX_STATUS_BYTES ? length : MAX_STATUS_BYTES - 1);
  snprintf(file.text, sizeof file.text, "7 (%.15s" FIELDS("1 2 3 4", "5"), input);
  snprintf(expected, sizeof expected, "7 (%.15s" FIELDS("101 202 303 404", "99"), input);
  append_corrected(file.corrected, file.text, (int64_t[]){90, 0, 0, 0, 101, 202, 303, 404, 99});
  assert(strcmp(file.corrected, expected) == 0);
  strcpy(file.text, input);
  for (int at = 0; at < CORRECTED_FIELDS; at++) file.shown[at] = INT64_MAX;
  append_corrected(file.corrected, file.text, file.shown);
  for (int at = 0; at < IO_COUNTERS; at++) file.shown[at] = 0;
  for (file.kind = STATUS; file.kind <= IO; file.kind++) assert(correct_lines(&file, table.rows) <= file.corrected + strlen(input));
  free(input);
  return 0;
}
