/* source_sync.c: see source_sync.h. */
#include "libcore/import/source_sync.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "libcore/os/calls.h"

bool es_syncs_sources(const esdb *db) {
    struct esdb_settings settings;

    esdb_get_settings(db, &settings);
    return settings.durability != ESDB_NOT_DURABLE;
}

/* Some file systems cannot sync at all, and some only for a writer. A file that has lost its name has no directory. */
static int failure_of(int error) {
    bool is_impossible = error == EINVAL || error == ENOTSUP || error == ENOSYS || error == EROFS || error == EBADF ||
                         error == EACCES || error == EPERM || error == ENOENT;

    return is_impossible ? 0 : -error;
}

/* ext4 accepts a sync even if it is mounted read-only. It answers EROFS only after an error has made it stop writing. */
static int failure_of_sync(int fd, int error) {
    struct statfs fs;
    bool is_aborted = error == EROFS && es_os.fstatfs(fd, &fs) == 0 && fs.f_type == EXT4_SUPER_MAGIC;

    return is_aborted ? -error : failure_of(error);
}

/* fdatasync would leave out the time of the last write, which helps to recognize a file. */
int es_source_sync(int fd) {
    while (es_os.fsync(fd) != 0)
        if (errno != EINTR)
            return failure_of_sync(fd, errno);
    return 0;
}

int es_source_sync_name(const char *path, char *synced) {
    char real[PATH_MAX];

    if (!realpath(path, real))
        return errno == EIO ? -EIO : 0;
    const char *directory = dirname(real);

    if (synced && strcmp(directory, synced) == 0)
        return 0;
    int fd = es_open_directory(directory);

    if (fd < 0)
        return failure_of(-fd);
    int rc = es_source_sync(fd);

    es_close(&fd);
    if (rc == 0 && synced)
        snprintf(synced, PATH_MAX, "%s", directory);
    return rc;
}

/* The size is taken first, because a sync may miss what is written while it runs. */
int es_source_sync_read_part(int fd, uint64_t *durable_bytes) {
    off_t offset = lseek(fd, 0, SEEK_CUR);
    struct stat st;

    if (offset >= 0 && (uint64_t)offset <= *durable_bytes)
        return 0;
    int rc = es_fstat(fd, &st);

    if (rc == 0)
        rc = es_source_sync(fd);
    if (rc == 0)
        *durable_bytes = (uint64_t)st.st_size;
    return rc;
}
