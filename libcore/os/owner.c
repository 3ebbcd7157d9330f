#include "libcore/os/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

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
    mode_t mode = wanted.st_mode & 0666;
    rc = es_hand_over(fd, &wanted, &mode);
    if (rc == 0)
        rc = es_set_mode(fd, mode);
    return is_refusal(rc) ? 0 : rc;
}

struct es_owner es_owner_of_place(int parent, const char *name, struct es_owner otherwise) {
    struct stat st;
    if (es_fstatat(parent, name, &st) < 0 || !S_ISDIR(st.st_mode))
        return otherwise;
    if (es_uid() == 0 && st.st_uid != 0)
        return (struct es_owner){st.st_uid, st.st_gid};
    if (st.st_gid != getegid() && (es_uid() == 0 || group_member(st.st_gid)))
        return (struct es_owner){otherwise.uid, st.st_gid};
    return otherwise;
}

struct giving {
    int dir;
    struct es_owner owner;
};

static int give(int fd, struct es_owner owner) {
    int rc = es_set_owner(fd, es_uid() == 0 ? owner.uid : (uid_t)-1, owner.gid);
    if (rc < 0 && !is_refusal(rc))
        return rc;
    return es_fsync(fd);
}

static int give_copy(const struct giving *g, const char *name, int original, const struct stat *st) {
    int rc = es_unlinkat(g->dir, name);
    if (rc < 0)
        return rc;
    int copy = es_openat(g->dir, name, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (copy < 0)
        return copy;
    if (es_clone(original, copy) < 0)
        rc = es_copy_bytes(original, copy, (uint64_t)st->st_size);
    if (rc == 0)
        rc = es_set_mode(copy, st->st_mode & 0666);
    if (rc == 0)
        rc = give(copy, g->owner);
    es_close(&copy);
    return rc;
}

static int give_entry(void *context, const char *name) {
    const struct giving *g = context;
    struct stat st;
    int rc = 0;
    int fd = es_opendirat(g->dir, name);
    if (fd >= 0) {
        rc = es_give_tree(fd, g->owner);
        es_close(&fd);
        return rc;
    }
    if (fd == -ENOTDIR)
        fd = es_openat_stat(g->dir, name, O_RDONLY, 0, &st);
    if (fd < 0)
        return fd;
    if (st.st_uid != g->owner.uid || st.st_gid != g->owner.gid)
        rc = st.st_nlink > 1 ? give_copy(g, name, fd, &st) : give(fd, g->owner);
    es_close(&fd);
    return rc;
}

int es_give_tree(int dir, struct es_owner owner) {
    int rc = es_list_all(dir, ".", give_entry, &(struct giving){dir, owner});
    return rc < 0 ? rc : give(dir, owner);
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

/* A foreign group gets the rights of others. */
static mode_t for_foreign_group(mode_t mode) {
    return (mode & 0707) | (mode & 07) << 3;
}

int es_hand_over(int fd, const struct stat *model, mode_t *mode) {
    struct stat own;
    int rc = es_set_owner(fd, model->st_uid, model->st_gid);
    if (rc != -EINVAL || es_fstat(fd, &own) < 0)
        return rc;
    if (own.st_gid == model->st_gid)
        return 0;
    if (own.st_uid != model->st_uid)
        return rc;
    *mode = for_foreign_group(*mode);
    return 0;
}

int es_own_directory_like(int dir, const struct stat *model) {
    struct stat own;
    mode_t mode = model->st_mode & 07777;
    int rc = es_fstat(dir, &own);
    if (rc == 0 && es_uid() == 0)
        rc = es_hand_over(dir, model, &mode);
    else if (rc == 0 && own.st_gid != model->st_gid && es_set_owner(dir, (uid_t)-1, model->st_gid) < 0)
        mode = for_foreign_group(mode);
    return rc == 0 ? es_set_directory_mode(dir, mode | 0700) : rc;
}

int es_try_to_own_directory_like(int dir, const struct stat *model) {
    int rc = es_own_directory_like(dir, model);
    if (is_refusal(rc))
        rc = es_set_mode(dir, for_foreign_group(model->st_mode) | 0700);
    return is_refusal(rc) ? 0 : rc;
}
