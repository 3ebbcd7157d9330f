#include "libcore/files/lock_file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>

#include "libcore/base/error.h"
#include "libcore/base/warning.h"
#include "libcore/os/calls.h"

/* Whoever may write to the directory must be able to lock the file. Some file systems have no owners or modes. */
static void share_with_writers(int dir, int fd) {
    struct stat st;
    if (es_fstat(dir, &st) < 0)
        return;
    const bool has_group = es_set_owner(fd, es_uid() == 0 ? st.st_uid : (uid_t)-1, st.st_gid) == 0;
    if (st.st_mode & S_IWOTH)
        (void)es_set_mode(fd, 0666);
    else if (st.st_mode & S_IWGRP && has_group)
        (void)es_set_mode(fd, 0660);
}

/* Returns -ENOENT or -ESTALE if the previous holder has removed the file since it was opened. */
static int lock_named(int dir, const char *name, int fd) {
    struct stat opened, named;
    int rc = es_try_lock(fd, 0);
    if (rc < 0)
        return rc;
    es_refresh_directory(dir);
    rc = es_fstat(fd, &opened);
    if (rc == 0)
        rc = es_fstatat(dir, name, &named);
    return rc == 0 && (opened.st_nlink == 0 || opened.st_ino != named.st_ino) ? -ENOENT : rc;
}

static bool has_no_locks(int rc) {
    return rc == -ENOLCK || rc == -EOPNOTSUPP || rc == -ENOSYS;
}

static int take(struct es_lock_file *lock, int dir, const char *name) {
    int fd = es_openat(dir, name, O_RDWR | O_CREAT | O_EXCL, 0600);
    const bool has_existed = fd == -EEXIST;
    if (has_existed)
        fd = es_openat(dir, name, O_RDWR, 0);
    else if (fd >= 0)
        share_with_writers(dir, fd);
    else
        return fd;
    /* A copy of the directory that was made with hard links shares the file, which could then never be opened again. */
    if (fd == -EMLINK && es_unlinkat(dir, name) == 0)
        return take(lock, dir, name);

    const int rc = fd < 0 ? fd : lock_named(dir, name, fd);
    if (rc == 0) {
        *lock = (struct es_lock_file){.is_held = true, .was_abandoned = has_existed, .fd = fd};
        return 0;
    }
    es_close(&fd);
    if (has_no_locks(rc) && !has_existed)
        (void)es_unlinkat(dir, name);
    return rc == -ENOENT || rc == -ESTALE ? -EAGAIN : rc;
}

static bool is_refusal(int rc) {
    return rc == -EACCES || rc == -EPERM || rc == -EROFS || rc == -EMLINK || es_is_full(rc) || has_no_locks(rc);
}

int es_lock_file_take(struct es_lock_file *lock, int dir, const char *name, const char *path) {
    assert(!lock->is_held);
    const int rc = take(lock, dir, name);
    if (!is_refusal(rc))
        return rc;
    const enum es_fs fs = es_fs_of(dir);
    if (fs == ES_FS_NETWORK || fs == ES_FS_FUSE)
        es_hint("%s: cannot be locked against other hosts (%s: %s); let only one host change it at a time", path, name,
                esdb_strerror(rc));
    return 0;
}

void es_lock_file_unlock(struct es_lock_file *lock) {
    if (lock->is_held)
        es_close(&lock->fd);
    *lock = (struct es_lock_file){0};
}

void es_lock_file_release(struct es_lock_file *lock, int dir, const char *name) {
    if (lock->is_held)
        (void)es_unlinkat(dir, name);
    es_lock_file_unlock(lock);
}
