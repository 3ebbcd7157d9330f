/* erase_returned.h: notices archives that were given up and are back. ARCHIVE.md section 8.
 *
 * Erasures do not wait for such an archive, and the store keeps no ids of finished ones. So only the user can repeat them. */
#ifndef ES_RETENTION_ERASE_RETURNED_H
#define ES_RETENTION_ERASE_RETURNED_H

#include "libcore/archive/archive_erasure_records.h"

/* Warns once of each such archive in the store's own folder or an open location, if an erasure may have missed it. */
int es_returned_archives_check(esdb *db, const struct es_erasure_records *records, struct esdb_error *err);

#endif
