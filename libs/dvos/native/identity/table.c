#include "table.h"

/* Constant here, so that its pages stay those of the file. library.h declares it without `const`, as its contents do change. */
__attribute__((aligned(TABLE_ALIGNMENT))) const Table table = {.magic = TABLE_MAGIC, .usage_magic = USAGE_MAGIC};
