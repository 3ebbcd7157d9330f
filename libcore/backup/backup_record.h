/* backup_record.h: what a store knows of a backup of it: a file in backup-state/. TARGET.md section 6. */
#ifndef ES_BACKUP_BACKUP_RECORD_H
#define ES_BACKUP_BACKUP_RECORD_H

#include "libcore/backup/ordinary_backup.h"
#include "libcore/files/backup_state.h"

#define ES_ORDINARY_RECORD "ordinary" /* the name of the one record of all ordinary backups */
#define ES_FOLLOWER_PREFIX "follow-"  /* of the name of a continuous backup's record */

/* What a backup has of the archives outside the store. */
struct es_archives_record {
    uint64_t no_archive;        /* 1: the user has chosen to do without them */
    uint64_t lacks_archives;    /* 1: the latest ordinary backup lacks some that it was to include */
    uint64_t complete_position; /* an ordinary backup has every event before this position, archived or not */
};

struct es_backup_record {
    uint64_t history;
    uint64_t manifest; /* the newest one that may exist */
    /* What is known to be backed up: all that was committed at success_us. */
    uint64_t confirmed, index, position, success_us;
    struct es_archives_record archives;
};

/* The name of a continuous backup's record. It does not reveal the command, which may hold a secret. 0 or -ENOMEM. */
int es_record_name(const char *target, char out[ES_NAME_SIZE]);

/* False, and *out is zero, if there is none, or it was made for another directory or incarnation. */
bool es_record_read(const esdb *db, const char *name, struct es_backup_record *out);
int es_record_write(const esdb *db, int fd, const struct es_backup_record *r); /* without a sync */

/* False only if the log is known to record no location outside the store. In outside_archives.c, like the next function. */
bool es_may_have_outside_archives(esdb *db);

/* For a backup that lacks the archives outside the store. Returns 0 if there are none, or an ordinary backup has all their events.
 * Otherwise ESDB_EINCOMPLETE, with advice, or an error of reading the log. It opens no location. */
int es_check_outside_archives_covered(esdb *db, struct esdb_error *err);

/* Records an ordinary backup that began at that time, if the store may be written to. 0: its node was not up to date,
 * so the backup does not count. */
void es_note_backup(const esdb *db, uint64_t began_us, uint64_t end_position, const struct es_backup_outcome *outcome);

#endif
