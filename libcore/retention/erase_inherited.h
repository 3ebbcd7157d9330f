/* erase_inherited.h: lets a restored store continue the unfinished erasures of the store that it replaces.
 *
 * The backup may have the very archive that such an erasure has missed, or still have its events in the log. */
#ifndef ES_RETENTION_ERASE_INHERITED_H
#define ES_RETENTION_ERASE_INHERITED_H

#include "libcore/archive/archive_erasure_records.h"
#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* Erases from the log what es_erasure_records_ids() has listed, and adds the number of events to *count. Reads the whole log. */
int es_hashed_ids_erase(esdb *db, const struct es_buffer *ids, uint64_t *count, struct esdb_error *err);

/* Calls fn for runs of the records that have chosen the same states to keep, which `db` then keeps. It gets their
 * es_erasure_records_ids(), of which there is at least one. Returns the first failure; the other runs are still done. */
typedef int es_erasure_run_fn(void *context, struct es_erasure_records *run, const struct es_buffer *ids,
                              struct esdb_error *err);
int es_erasures_each_run(esdb *db, struct es_erasure_records *records, es_erasure_run_fn *fn, void *context,
                         struct esdb_error *err);

/* Erases the events of the unfinished erasures of `from` from the log of `to`, adds their number to *count, and records there that all archives are yet to be
 * searched. Sets *changed if `to` must be compacted, which searches its own. Warns of the erasures that must be repeated. */
int es_unfinished_erasures_take(esdb *from, esdb *to, uint64_t *count, bool *changed, struct esdb_error *err);

#endif
