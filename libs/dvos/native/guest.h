/*
 * The agent in a guest of a `vm` DRVM. libs/dvos/src/vm/agent/ is the other side.
 *
 *                               +== an init for each task
 *   primary ==virtio== guest.c ==+== guest-files.c, a process of the user
 *                               +== guest-system.c, a process of root
 */
#pragma once
#include "base.h"

enum { GUEST_UID = 1000, GUEST_DATA_BYTES = 128 * 1024, GUEST_BODY_BYTES = GUEST_DATA_BYTES + 8 * 1024 };

/* Three strings that each end with a zero byte (an operation, a path and numbers), then data. */
typedef struct {
  const char *operation, *path, *data;
  long long numbers[3];
  size_t length;
} GuestRequest;

#define ASKS(name) (strcmp(request->operation, name) == 0)

/* Each returns a negative number with errno set, or else has appended its result. */
typedef int GuestService(const GuestRequest *request, Buffer *result);
GuestService guest_files, guest_system;

int guest_thaw(void);
void guest_describe_task(uint32_t number, pid_t init, Buffer *result);
void guest_kill_tree(pid_t pid);
void guest_print(Buffer *buffer, const char *format, ...) __attribute__((format(printf, 2, 3)));
