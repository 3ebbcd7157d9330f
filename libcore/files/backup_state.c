#include "libcore/files/backup_state.h"

#include <fcntl.h>

#include "libcore/os/calls.h"

int es_record_lock(const esdb *db, const char *name) {
    int folder = -1;
    int rc = es_make_folder(db, ES_RECORD_FOLDER, &folder);
    if (rc < 0) {
        es_close(&folder);
        return rc;
    }
    int fd = es_openat(folder, name, O_RDWR | O_CREAT, 0600);
    es_close(&folder);
    if (fd < 0)
        return fd;

    es_adopt_file(db, fd);
    rc = es_try_lock(fd, 0);
    if (rc < 0) {
        es_close(&fd);
        return rc;
    }
    return fd;
}

int es_record_open(const esdb *db, const char *name) {
    int folder = es_opendirat(db->dir, ES_RECORD_FOLDER);
    if (folder < 0)
        return folder;
    int fd = es_openat(folder, name, O_RDONLY, 0);
    es_close(&folder);
    return fd;
}

bool es_record_is_at(const esdb *db, const char *name, int fd) {
    struct stat named, held;
    int named_fd = es_record_open(db, name);
    bool both_exist = es_fstat(named_fd, &named) == 0 && es_fstat(fd, &held) == 0;
    es_close(&named_fd);
    return both_exist && named.st_dev == held.st_dev && named.st_ino == held.st_ino;
}
