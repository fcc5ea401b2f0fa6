/* Groups, as /etc/group tells of them. */
#ifndef DVOS_POSIX_GRP_H
#define DVOS_POSIX_GRP_H

#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

struct group {
  char *gr_name;
  char *gr_passwd;
  gid_t gr_gid;
  char **gr_mem;
};

struct group *getgrnam(const char *);
struct group *getgrgid(gid_t);
int setgroups(size_t, const gid_t *);

#ifdef __cplusplus
}
#endif
#endif
