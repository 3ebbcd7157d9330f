/* restore.h: restores from a backup that was just fetched from the target of a continuous one. */
#ifndef ES_BACKUP_RESTORE_H
#define ES_BACKUP_RESTORE_H

#include "libcore/esdb.h"

struct es_fetched {
    const char *newer; /* a later state, whose erasures and revocations apply; NULL: none */
};

/* As esdb_restore(), or as esdb_salvage() if there are `losses`, but takes sealed segments to be checked and durable.
 * ESDB_EINCOMPLETE also if retention has removed events that the store had at that end. */
int es_restore_fetched(const char *backup, const char *target, const struct esdb_restore_options *o,
                       const struct esdb_verify_options *losses, const struct es_fetched *fetched,
                       struct esdb_backup_result *out, struct esdb_error *err);

bool es_is_restored_file(const char *folder, const char *name); /* es_is_store_file(), and archives */

#endif
