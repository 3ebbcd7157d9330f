/* closed_names.h: decides which names of permanently deleted streams compaction may remove. */
#ifndef ES_RETENTION_CLOSED_NAMES_H
#define ES_RETENTION_CLOSED_NAMES_H

#include "libcore/index/tombstones.h"

/* Records the hashes of these names, in the log and in `tombstones`, and counts them. A name stays, with a warning, while a
 * subscription has yet to process the notice of the deletion. */
int es_closed_names_forget(esdb *db, struct es_tombstones *tombstones, size_t *count, struct esdb_error *err);

#endif
