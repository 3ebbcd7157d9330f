#include "libcore/os/replace.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/os/calls.h"
#include "libcore/os/owner.h"

int es_replace(int dir, int fd, const char *temporary, const char *name, unsigned syncs, int rc) {
    if (rc == 0 && syncs & ES_SYNC_CONTENT)
        rc = es_fsync(fd);
    if (rc == 0)
        rc = es_renameat(dir, temporary, name);
    if (rc != 0)
        (void)es_unlinkat(dir, temporary);
    if (rc != 0 || !(syncs & ES_SYNC_NAME))
        return rc;
    return dir == AT_FDCWD ? es_sync_parent(name) : es_fsync(dir);
}

int es_replace_by_text(int fd, const char *temporary, const char *path, struct esdb_text text, unsigned syncs) {
    int rc = es_own_like(fd, path);
    if (rc == 0)
        rc = es_pwrite(fd, text.at, text.len, 0);
    if (rc == 0 && syncs & ES_SYNC_CONTENT)
        rc = es_fdatasync(fd);
    if (es_os.close(fd) != 0 && rc == 0) /* a network file system reports a full disk only now */
        rc = -errno;
    return es_replace(AT_FDCWD, -1, temporary, path, syncs & ES_SYNC_NAME, rc);
}

int es_sync_parent(const char *path) {
    char *copy = strdup(path);
    int parent = copy ? es_open_directory(dirname(copy)) : -ENOMEM;
    free(copy);
    int rc = parent < 0 ? parent : es_fsync(parent);
    es_close(&parent);
    return rc;
}
