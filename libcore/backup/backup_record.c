/* backup_record.c: the file in which a store remembers how far a backup has come.
 *
 *    0  u64  history
 *    8  u64  manifest     stamp of the newest manifest that may exist
 *   16  u64  confirmed    stamp of the newest manifest that is known to exist
 *   24  u64  index        the last frame that is confirmed
 *   32  u64  position     the position after that frame
 *   40  u64  success_us   everything that was committed at this time is confirmed
 *   48  u64  check        covers bytes 0 .. 48, the incarnation, and the inode of the store's directory
 *   56  u64  no_archive
 *   64  u64  lacks_archives
 *   72  u64  complete_position
 *   80  u64  check        the same for bytes 56 .. 80, which count as zeros if it is wrong or missing
 *
 * The holder of the lock overwrites the record in place. That is safe because a record with a wrong check counts as
 * absent, and a follower without a record begins a new history. Since the check covers the inode, a copy of the store
 * has no valid record, and never writes to the history of the original. */
#include "libcore/backup/backup_record.h"

#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/archive/archive.h"
#include "libcore/os/calls.h"

#define READS 3 /* readers take no lock, so a read may see half of a write */

struct stored {
    unsigned char progress[offsetof(struct es_backup_record, archives)];
    uint64_t check;
    struct es_archives_record archives;
    uint64_t archives_check;
};
static_assert(offsetof(struct stored, archives) == 56 && sizeof(struct stored) == 88, "TARGET.md section 6");

int es_record_name(const char *target, char out[ES_NAME_SIZE]) {
    char *place = es_archive_canonical(target);
    if (!place)
        return -ENOMEM;
    snprintf(out, ES_NAME_SIZE, ES_FOLLOWER_PREFIX "%08x", (unsigned)fmt_checksum(place, strlen(place)));
    free(place);
    return 0;
}

static uint64_t check_of(const esdb *db, const void *bytes, size_t len) {
    uint64_t check = fmt_checksum(bytes, len);
    check = fmt_fold(check, db->settings.incarnation);
    return fmt_fold(check, db->inode);
}

static bool read_valid(const esdb *db, int fd, struct es_backup_record *out) {
    for (int attempt = 0; attempt < READS; attempt++) {
        struct stored s = {0};
        const ssize_t len = es_pread(fd, &s, sizeof s, 0);
        if (len < (ssize_t)offsetof(struct stored, archives) || s.check != check_of(db, s.progress, sizeof s.progress))
            continue;
        const bool has_archives = s.archives_check == check_of(db, &s.archives, sizeof s.archives);
        if (!has_archives && len == (ssize_t)sizeof s && attempt + 1 < READS)
            continue;
        memcpy(out, s.progress, sizeof s.progress);
        out->archives = has_archives ? s.archives : (struct es_archives_record){0};
        return true;
    }
    return false;
}

bool es_record_read(const esdb *db, const char *name, struct es_backup_record *out) {
    *out = (struct es_backup_record){0};
    int fd = es_record_open(db, name);
    if (fd < 0)
        return false;
    bool is_valid = read_valid(db, fd, out);
    es_close(&fd);
    return is_valid;
}

int es_record_write(const esdb *db, int fd, const struct es_backup_record *r) {
    struct stored s = {.check = check_of(db, r, sizeof s.progress),
                       .archives = r->archives,
                       .archives_check = check_of(db, &r->archives, sizeof r->archives)};
    memcpy(s.progress, r, sizeof s.progress);
    return es_pwrite(fd, &s, sizeof s, 0);
}

void es_note_backup(const esdb *db, uint64_t began_us, uint64_t end_position, const struct es_backup_outcome *outcome) {
    struct es_backup_record r = {0};
    int fd = db->settings.backup || began_us == 0 ? -1 : es_record_lock(db, ES_ORDINARY_RECORD);
    if (fd < 0)
        return;
    (void)read_valid(db, fd, &r);
    r.archives.no_archive = outcome->no_archive;
    r.archives.lacks_archives = outcome->lacks_archives;
    if (!outcome->lacks_archives) {
        r.position = end_position;
        r.success_us = began_us;
    }
    if (outcome->drops_outside) /* it may have replaced the complete one */
        r.archives.complete_position = 0;
    else if (!outcome->lacks_archives && !outcome->no_archive)
        r.archives.complete_position = end_position;
    (void)es_record_write(db, fd, &r); /* monitors then see the last backup before this one */
    es_close(&fd);
}
