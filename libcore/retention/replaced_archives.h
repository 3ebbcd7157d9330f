/* replaced_archives.h: the damaged archives that a repair has replaced, and keeps in the quarantine. FORMAT.md, "Quarantine".
 *
 * Such a file cannot be rewritten, and the store has an intact copy of its events. So the whole file goes as soon as one of these may
 * have been erased. */
#ifndef ES_RETENTION_REPLACED_ARCHIVES_H
#define ES_RETENTION_REPLACED_ARCHIVES_H

#include "libcore/archive/archive.h"
#include "libcore/index/tombstones.h"

/* Moves an archive from the store's own folder to the quarantine, and says so. */
int es_archive_quarantine(esdb_archive *own, const char *key, struct esdb_error *err);

/* Deletes those that may have an erased event, or events of a permanently deleted stream. */
int es_replaced_archives_erase(esdb *db, const struct es_tombstones *tombstones, struct esdb_error *err);

#endif
