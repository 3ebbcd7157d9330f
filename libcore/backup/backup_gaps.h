/* backup_gaps.h: finds the archived events that a finished backup lacks.
 *
 * A backup that includes the archives outside its store must have every version that its own log records as archived, unless that log
 * also records that it was erased, has expired or was given up. No directory outside the backup is opened. */
#ifndef ES_BACKUP_BACKUP_GAPS_H
#define ES_BACKUP_BACKUP_GAPS_H

#include "libcore/esdb.h"

/* For such a backup. ESDB_EINCOMPLETE: it lacks archives of outside locations. Those of the store's own folder are left to the
 * audit that every backup gets. If `restored` is not NULL, only archives count that this store, which was made from the
 * backup, needs. Warns and returns 0 if the log cannot be read. */
int es_backup_check_gaps(esdb *backup, esdb *restored, struct esdb_error *err);

#endif
