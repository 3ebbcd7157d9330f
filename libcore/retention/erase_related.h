/* erase_related.h: carries erasures over to the originals and restored copies of the erased events (origin.h). */
#ifndef ES_RETENTION_ERASE_RELATED_H
#define ES_RETENTION_ERASE_RELATED_H

#include "libcore/files/handle.h"

/* Erases in `db` every original and copy, direct or not, of an event that `by` has erased. `by` is `db` or shares a
 * history with it. Adds the number of visible events among them to *count, and sets *changed if it writes. */
int es_related_erase(esdb *by, esdb *db, struct esdb_text reason, uint64_t *count, bool *changed,
                     struct esdb_error *err);

#endif
