/* erase.h: erasing events that were found already, and the part of compaction that concerns archives. */
#ifndef ES_RETENTION_ERASE_H
#define ES_RETENTION_ERASE_H

#include "libcore/esdb.h"

/* Like esdb_event_erase_all(), by stream and version, but silent about locations out of reach. *erased: how many of them were done. */
int es_events_erase(esdb *db, const struct esdb_event *events, size_t count, struct esdb_text reason, size_t *erased,
                    struct esdb_error *err);

/* Removes erased events and permanently deleted streams from the store's own archives, and from the locations that are
 * open for writing. Errors as for esdb_archive_forget(). ESDB_EINCOMPLETE: another location may still hold some.
 * are_current: the former have nothing to remove. */
int es_archives_forget(esdb *db, bool are_current, struct esdb_error *err);

#endif
