#include "libcore/backup/continuous/backup_record.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/archive/archive.h"
#include "libcore/os/calls.h"

#define READS 3 /* one may meet a write */

struct stored {
    struct es_backup_record record;
    uint64_t check;
};
static_assert(sizeof(struct stored) == 56, "TARGET.md section 6");

int es_record_name(const char *target, char out[ES_NAME_SIZE]) {
    char *place = es_archive_canonical(target);
    if (!place)
        return -ENOMEM;
    snprintf(out, ES_NAME_SIZE, "follow-%08x", (unsigned)fmt_checksum(place, strlen(place)));
    free(place);
    return 0;
}

int es_record_lock(const esdb *db, const char *name) {
    int folder = -1, rc = es_make_folder(db, ES_RECORD_FOLDER, &folder);
    int fd = rc < 0 ? rc : es_openat(folder, name, O_RDWR | O_CREAT, 0600);
    es_close(&folder);
    if (fd < 0)
        return fd;
    es_adopt_file(db, fd);
    rc = es_try_lock(fd, 0);
    if (rc < 0)
        es_close(&fd);
    return rc < 0 ? rc : fd;
}

static int open_record(const esdb *db, const char *name) {
    int folder = es_opendirat(db->dir, ES_RECORD_FOLDER),
        fd = folder < 0 ? folder : es_openat(folder, name, O_RDONLY, 0);
    es_close(&folder);
    return fd;
}

bool es_record_is_at(const esdb *db, const char *name, int fd) {
    struct stat a, b;
    int there = open_record(db, name);
    bool is = es_fstat(there, &a) == 0 && es_fstat(fd, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
    es_close(&there);
    return is;
}

static uint64_t check_of(const esdb *db, const struct es_backup_record *r) {
    return fmt_fold(fmt_fold(fmt_checksum(r, sizeof *r), db->settings.incarnation), db->inode);
}

bool es_record_read(const esdb *db, const char *name, struct es_backup_record *out) {
    struct stored s;
    bool is_valid = false;
    int fd = open_record(db, name);
    for (int i = 0; fd >= 0 && !is_valid && i < READS; i++)
        is_valid = es_pread(fd, &s, sizeof s, 0) == (ssize_t)sizeof s && s.check == check_of(db, &s.record);
    es_close(&fd);
    *out = is_valid ? s.record : (struct es_backup_record){0};
    return is_valid;
}

int es_record_write(const esdb *db, int fd, const struct es_backup_record *r) {
    const struct stored s = {*r, check_of(db, r)};
    return es_pwrite(fd, &s, sizeof s, 0);
}
