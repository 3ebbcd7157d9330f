/* backup_record.h: what a store knows of a backup of it: a file in backup-state/. TARGET.md section 6. */
#ifndef ES_BACKUP_BACKUP_RECORD_H
#define ES_BACKUP_BACKUP_RECORD_H

#include "libcore/files/backup_state.h"

#define ES_ORDINARY_RECORD "ordinary" /* the name of the one record of all ordinary backups */
#define ES_FOLLOWER_PREFIX "follow-"  /* of the name of a continuous backup's record */

struct es_backup_record {
    uint64_t history;
    uint64_t manifest; /* the newest one that may exist */
    /* What is known to be backed up: all that was committed at success_us. */
    uint64_t confirmed, index, position, success_us;
};

/* The name of a continuous backup's record. It does not reveal the command, which may hold a secret. 0 or -ENOMEM. */
int es_record_name(const char *target, char out[ES_NAME_SIZE]);

/* False, and *out is zero, if there is none, or it was made for another directory or incarnation. */
bool es_record_read(const esdb *db, const char *name, struct es_backup_record *out);
int es_record_write(const esdb *db, int fd, const struct es_backup_record *r); /* without a sync */

/* Records an ordinary backup that began at that time, if the store may be written to. 0: its node was not up to date,
 * so the backup does not count. */
void es_note_backup(const esdb *db, uint64_t began_us, uint64_t end_position);

#endif
