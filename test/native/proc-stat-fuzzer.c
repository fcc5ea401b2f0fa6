/* Corrects a /proc/PID/stat whose process has an arbitrary name, and then arbitrary text in place of that file. */
#include "identity/proc-stat.c"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define FIELDS(ticks, start) ") S 1 7 7 0 -1 4194304 90 0 0 0 " ticks " 20 0 1 0 " start " 5000 300\n"

bool is_gone(const Row *row) { return row_id(row) == 0; }

static const Row ROW = {.first_child = NO_ROW, .start = 99, .ticks = {100, 200, 300, 400}};

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
  char text[MAX_STAT_BYTES], expected[MAX_STAT_BYTES], corrected[MAX_STAT_BYTES + (TICK_KINDS + 1) * MAX_NUMBER_BYTES];
  char *input = strndup((const char *)bytes, length < MAX_STAT_BYTES ? length : MAX_STAT_BYTES - 1);
  snprintf(text, sizeof text, "7 (%.15s" FIELDS("1 2 3 4", "5"), input);
  snprintf(expected, sizeof expected, "7 (%.15s" FIELDS("101 202 303 404", "99"), input);
  append_corrected(corrected, text, &ROW);
  assert(strcmp(corrected, expected) == 0);
  append_corrected(corrected, input, &(Row){.first_child = NO_ROW, .start = INT64_MAX});
  free(input);
  return 0;
}
