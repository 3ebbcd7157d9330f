/* name_by_name.h: stands in for openat2(2), which is missing before Linux 5.6 and under systemd's RestrictSUIDSGID=. */
#ifndef ES_OS_NAME_BY_NAME_H
#define ES_OS_NAME_BY_NAME_H

#include <sys/types.h>

/* Returns a descriptor, or -1 and sets errno. ELOOP: some part of the path is a symbolic link. EXDEV: the path is absolute, or
 * has ".." in it. */
int es_open_name_by_name(int dir, const char *path, int flags, mode_t mode);

#endif
