#include "replicate/storage/disk_probe.h"

#include <errno.h>
#include <fcntl.h>

#include "libcore/files/handle.h"
#include "libcore/os/calls.h"

#define NAME "probe"

/* A whole block, overwritten in place: the file system reads nothing, and needs no more space. */
static const unsigned char block[4096];

static int write_block(const esdb *db, int folder) {
    int fd = es_openat(folder, NAME, O_WRONLY, 0);
    if (fd == -ENOENT || fd == -EMLINK) /* or it is linked into a copy of the store */
        return es_create_file(db, folder, NAME, block, sizeof block);
    int rc = fd < 0 ? fd : es_pwrite(fd, block, sizeof block, 0);
    if (rc == 0)
        rc = es_fdatasync(fd);
    es_close(&fd);
    return rc;
}

int rd_disk_probe(const esdb *db, uint64_t *available) {
    int folder = es_opendirat(db->dir, "raft");
    int rc = folder < 0 ? folder : write_block(db, folder);
    if (rc == 0)
        *available = es_disk_available(folder);
    es_close(&folder);
    return rc;
}
