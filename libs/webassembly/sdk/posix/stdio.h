#ifndef DVOS_POSIX_STDIO_H
#define DVOS_POSIX_STDIO_H

#include_next <stdio.h>

#ifdef __cplusplus
extern "C" {
#endif

#define L_tmpnam 20
#define P_tmpdir "/tmp"

FILE *popen(const char *, const char *);
int pclose(FILE *);

#ifdef __cplusplus
}
#endif
#endif
