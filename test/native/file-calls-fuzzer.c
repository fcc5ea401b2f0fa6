/* Decodes arbitrary text as the escaped name and the hexadecimal value of an extended attribute. */
#define main file_calls_main
#include "host/file-calls.c"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
  char *word = strndup((const char *)bytes, length);
  size_t before = strlen(word);
  /* The words of a request are never empty. */
  if (before > 0) assert(set_attribute("", "user.fuzzed", word) < 0);
  assert(strlen(unescape(word)) <= before);
  free(word);
  return 0;
}
