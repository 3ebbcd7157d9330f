#include "libcore/files/lock_probe.h"

#include <fcntl.h>

#include "libcore/os/calls.h"

bool es_lock_is_held(const esdb *db, uint64_t byte) {
    int fd = es_openat(db->dir, "lock", O_RDONLY, 0);
    const bool is_held = fd >= 0 && es_is_locked(fd, byte);
    es_close(&fd);
    return is_held;
}

int es_announce_erasure(const esdb *db) {
    const int fd = es_openat(db->dir, "lock", O_RDONLY, 0);
    if (fd >= 0)
        (void)es_share_lock(fd, ES_LOCK_ERASING);
    return fd;
}
