#ifndef DVOS_POSIX_SYS_STAT_H
#define DVOS_POSIX_SYS_STAT_H

#include_next <sys/stat.h>

#ifdef __cplusplus
extern "C" {
#endif

int chmod(const char *, mode_t);
int fchmod(int, mode_t);
mode_t umask(mode_t);

#ifdef __cplusplus
}
#endif
#endif
