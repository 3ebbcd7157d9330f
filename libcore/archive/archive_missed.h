/* archive_missed.h: remembers the archived versions that a search for events to erase has missed. ARCHIVE.md section 8.
 *
 * The log keeps neither the ids nor the filters of an erasure, so compaction cannot complete the search when an archive comes
 * back. Its versions stay on record until another search has reached them, or the store has stopped expecting them. */
#ifndef ES_ARCHIVE_MISSED_H
#define ES_ARCHIVE_MISSED_H

#include "libcore/archive/archive.h"

/* Adds the versions of an archive's key to *missed, whose buffer records a lack of memory. */
void es_missed_add_key(struct es_missed *missed, const esdb *db, const char *key);

/* Brings the record up to date after a search of the store's own folder and of db->archives. Only a search that has neither
 * failed nor lacked an archive there `is_complete`. *missed has the archives that were damaged; the missing ones are added. */
int es_missed_record(esdb *db, bool is_complete, struct es_missed *missed, struct esdb_error *err);

/* Returns 1 if the store still expects one of the versions on record, 0 if not, or an error. Writes nothing. */
int es_missed_any_expected(esdb *db, struct esdb_error *err);

/* For compaction. ESDB_EINCOMPLETE: an erasure must be repeated. */
int es_missed_check(esdb *db, struct esdb_error *err);

#endif
