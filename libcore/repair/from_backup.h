/* from_backup.h: repairs a store with what a backup has of it. FORMAT.md section 11, "Repair from a backup". */
#ifndef ES_REPAIR_FROM_BACKUP_H
#define ES_REPAIR_FROM_BACKUP_H

#include "libcore/esdb.h"

/* Repairs store.yaml, the log and the store's own archives, and lets a poisoned store accept appends again. `backup` is an
 * ordinary backup, or the target of a continuous one, and is only read. A notice names each file that was repaired, or
 * could not be. The process may stop at any time; another call continues.
 *
 * ESDB_ECONFLICT: the backup is of another store or history, and nothing was changed. ESDB_ECORRUPT: damage remains, and
 * the text has the next step. */
int es_repair_from_backup(const char *store, const char *backup, struct esdb_error *err);

#endif
