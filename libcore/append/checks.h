/* checks.h: what may refuse an append, or make it unnecessary. Standalone and replicated stores both decide here. */
#ifndef ES_APPEND_CHECKS_H
#define ES_APPEND_CHECKS_H

#include "libcore/batch/batch.h"
#include "libcore/log/recover.h"

/* Checks the batch's ids, conditions, expected versions and times against the log up to `tail`, and finds the next
 * version of each stream. Append lock held. indexed: the live index reaches this far; the handle's version cache has
 * the rest. 0: write it. ES_NOTHING_NEW: it is empty, or *out is its earlier receipt. Errors as for esdb_append.
 * In a batch with parts (batch/parts.h), each part gets a verdict, and only admitted ones remain. */
int es_append_check(esdb *db, esdb_batch *b, unsigned flags, const struct fmt_mark *tail,
                    const struct fmt_mark *indexed, uint64_t clock_us, struct esdb_receipt *out,
                    struct esdb_error *err);

/* Compares what the batch expects of a stream with its `current` and `exists`. Returns 0 or ESDB_ECONFLICT. */
int es_check_expected(const esdb_batch *b, const struct es_batch_stream *s, struct esdb_error *err);

#endif
