/* flat_combining.h: contending appenders publish requests in a shared file, instead of waiting for the append lock one
 * after the other, and one of them, the combiner, writes them all as a single frame (flat combining: Hendler, Incze,
 * Shavit, Tzafrir, SPAA 2010). This is only an optimisation: an appender that is not served in time appends by itself.
 * FORMAT.md section 10; modelled in tests/model/combine.pml.
 *
 *   state of a request     changed by
 *   any      -> NONE       its new owner, or compaction when it has none, with the append lock
 *   any      -> WAITS      its owner, to request an append
 *   WAITS    -> NONE       its owner, to withdraw the request
 *   WAITS    -> TAKEN      the combiner, with the append lock
 *   TAKEN    -> ANSWERED   likewise
 *   any      -> ANSWERED   its owner, with the append lock: no combiner has taken it, or that one is dead
 */
#ifndef ES_APPEND_FLAT_COMBINING_H
#define ES_APPEND_FLAT_COMBINING_H

#include "format/request_page.h"
#include "libcore/batch/batch.h"
#include "libcore/files/handle.h"

/* Lets this handle publish requests once it has contended for the lock often enough. Append lock held. */
void es_combine_join(esdb *db);
void es_combine_leave(esdb *db);

/* Clears the requests of writers that died. Takes the append lock. */
int es_combine_clear(esdb *db, struct esdb_error *err);

/* Returns whether a request is worthwhile: the handle has joined, and the batch is small and plain. */
bool es_combine_wanted(const esdb *db, const esdb_batch *b, unsigned flags);

/* Has the batch appended by another process, or appends it together with the requests of others. 0: it is in the log,
 * not yet durable, and *out has its place. An error: nothing was written, except with ESDB_EUNKNOWN. Or one of
 * these: */
#define ES_COMBINED_NOT 1   /* nothing was written: append it alone */
#define ES_COMBINED_MAYBE 2 /* its combiner died: append it alone unless it exists */
int es_combine(esdb *db, const esdb_batch *b, struct fmt_answer *out, struct esdb_error *err);

/* Replaces err with ESDB_EUNKNOWN: whether the batch was appended is unknown. */
int es_combine_unknown(const esdb *db, struct esdb_error *err);

#endif
