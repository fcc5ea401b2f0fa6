/* Loads arbitrary bytes as a checkpoint's terminals.img. */
#include "host/terminals.c"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
  static Process none[1];
  processes = none;
  FILE *image = fmemopen((void *)bytes, length, "r");
  load_terminals(image);
  fclose(image);
  for (Terminal *each; (each = terminals); free(each)) {
    terminals = each->next;
    free(each->input);
    free(each->output);
  }
  return 0;
}
