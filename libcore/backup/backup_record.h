/* backup_record.h: what a store knows of a backup of it: a file in backup-state/. TARGET.md section 6. */
#ifndef ES_BACKUP_BACKUP_RECORD_H
#define ES_BACKUP_BACKUP_RECORD_H

#include "libcore/files/handle.h"

#define ES_RECORD_FOLDER "backup-state"

struct es_backup_record {
    uint64_t history;
    uint64_t manifest; /* the newest one that may exist */
    /* What is known to be backed up: all that was committed at success_us. */
    uint64_t confirmed, index, position, success_us;
};

/* The name of a continuous backup's record. It does not reveal the command, which may hold a secret. 0 or -ENOMEM. */
int es_record_name(const char *target, char out[ES_NAME_SIZE]);

/* Returns a descriptor that holds the lock of a record, which is created if need be. -EAGAIN: another process has it. */
int es_record_lock(const esdb *db, const char *name);
bool es_record_is_at(const esdb *db, const char *name, int fd);

/* Returns a descriptor for reading a record. */
int es_record_open(const esdb *db, const char *name);

/* False, and *out is zero, if there is none, or it was made for another directory or incarnation. */
bool es_record_read(const esdb *db, const char *name, struct es_backup_record *out);
int es_record_write(const esdb *db, int fd, const struct es_backup_record *r); /* without a sync */

#endif
