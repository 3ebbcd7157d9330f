/* backup_state.h: the folder in which a store keeps records of its backups. TARGET.md section 6. */
#ifndef ES_FILES_BACKUP_STATE_H
#define ES_FILES_BACKUP_STATE_H

#include "libcore/files/handle.h"

#define ES_RECORD_FOLDER "backup-state"

/* Returns a descriptor that holds the lock of a record, which is created if need be. -EAGAIN: another process has it. */
int es_record_lock(const esdb *db, const char *name);
bool es_record_is_at(const esdb *db, const char *name, int fd);

/* Returns a descriptor for reading a record. */
int es_record_open(const esdb *db, const char *name);

#endif
