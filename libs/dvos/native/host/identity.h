/*
 * The plugin's side of ../identity/table.h. A dump saves the values that the task sees, and a restore writes the table that
 * turns the kernel's new values into those. Each part has a file of fixed-size records in the checkpoint, which is a stored format.
 */
#pragma once
#include "stopped-task.h"

#include "../identity/table.h"

#include <sys/stat.h>
#include <time.h>

/* identity-table.c */

/* Maps the table of the task that has this process or thread. NULL if the task has no library. */
Table *map_table(pid_t process, const char *library);
/* Also gives the changes to the task's containers. */
void unmap_table(Table *table);
/* From one library to another, if both exist. */
void copy_table(const char *from, const char *to);

/* identity.c */

/* Both inform the agent through `facts`. */
bool save_identity(FILE *facts);
bool restore_identity(FILE *facts);
/* The rest of `save_identity`. It makes the threads call the kernel, so CRIU must have saved their state already. */
bool save_late_identity(void);
/* The device and inode of /proc/PROCESS/LINK. A file server is not asked. */
bool identify_file(pid_t process, const char *link, struct stat *status);
int64_t now_ns(clockid_t clock);

typedef bool IdentityPart(Table *table, FILE *image, FILE *facts);
/* identity-files.c */
IdentityPart save_devices, restore_devices, save_change_times, restore_change_times;
/* identity-times.c */
IdentityPart save_times, restore_times, save_usage, restore_usage;
/* identity-libraries.c, which needs no table */
IdentityPart save_libraries, restore_libraries;
