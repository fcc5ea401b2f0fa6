#pragma once
#include <err.h>
#include <grp.h>
#include <stdlib.h>
#include <unistd.h>

enum { MAX_IDS = 65536 };

/* Takes the ids UID,GID,GROUP... for good, or exits. */
static void become(char *list) {
  static gid_t ids[MAX_IDS];
  size_t count = 0;
  for (char *next = list; next && count < MAX_IDS; next = *next ? next + 1 : NULL) ids[count++] = strtoul(next, &next, 10);
  if (count < 2 || ids[0] == 0) errx(1, "the ids are malformed");
  if (setgroups(count - 2, ids + 2) < 0 || setgid(ids[1]) < 0 || setuid(ids[0]) < 0) err(1, "cannot change the user");
}
