/* erase.h: the part of compaction that concerns archives. */
#ifndef ES_RETENTION_ERASE_H
#define ES_RETENTION_ERASE_H

#include "libcore/esdb.h"

/* Removes erased events and permanently deleted streams from the store's own archives, and from the locations that are
 * open for writing. Errors as for esdb_archive_forget(). ESDB_EINCOMPLETE: another location may still hold some. */
int es_archives_forget(esdb *db, struct esdb_error *err);

#endif
