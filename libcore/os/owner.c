#include "libcore/os/owner.h"

#include <errno.h>
#include <fcntl.h>

#include "libcore/os/calls.h"

/* Root may be unable to change an owner: on NFS, without CAP_CHOWN, or if its user namespace lacks the id. */
static bool is_refusal(int rc) {
    return rc == -EPERM || rc == -EINVAL;
}

int es_own_like(int fd, const char *model) {
    struct stat wanted, own;
    if (es_uid() != 0 || es_fstatat(AT_FDCWD, model, &wanted) < 0 || !S_ISREG(wanted.st_mode))
        return 0;
    int rc = es_fstat(fd, &own);
    if (rc < 0 || (own.st_uid == wanted.st_uid && own.st_gid == wanted.st_gid))
        return rc;
    if (own.st_nlink > 1)
        return -EMLINK;
    rc = es_set_owner(fd, wanted.st_uid, wanted.st_gid);
    if (rc == 0)
        rc = es_set_mode(fd, wanted.st_mode & 0666);
    return is_refusal(rc) ? 0 : rc;
}

int es_set_directory_mode(int dir, mode_t mode) {
    struct stat st;
    int rc = es_set_mode(dir, mode);
    if (rc != -EPERM || !(mode & S_ISGID))
        return rc;
    if (es_fstat(dir, &st) == 0 && (st.st_mode & 07777) == mode)
        return 0;
    return es_set_mode(dir, mode & ~(mode_t)S_ISGID);
}
