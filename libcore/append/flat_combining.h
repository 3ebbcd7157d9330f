/* flat_combining.h: appenders that contend for the lock publish their small appends as requests, instead of taking the
 * lock one after the other, and one of them, the combiner, writes them all as a single frame, syncs it, and wakes the
 * others (flat combining: Hendler, Incze, Shavit, Tzafrir, SPAA 2010). This is only an optimisation: an appender that is
 * not served in time appends by itself. FORMAT.md section 10; modelled in tests/model/combine.pml.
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

#include "libcore/append/request_file.h"

/* Returns whether a request is possible: the handle has joined, the batch is small and may share a frame, and its ids
 * were generated and never appended. Only such ids can show what a dead combiner wrote. */
bool es_combine_wanted(const esdb *db, const esdb_batch *b, unsigned flags);

/* Has the batch appended by another process, or appends it together with the requests of others. 0: it is in the log or
 * has a conflict, as *out says, and that frame may not be durable yet. An error: nothing was written, except with
 * ESDB_EUNKNOWN. Or one of these: */
#define ES_COMBINED_NOT 1   /* nothing was written: append it alone */
#define ES_COMBINED_MAYBE 2 /* its combiner died: append it alone unless it exists */
int es_combine(esdb *db, const esdb_batch *b, struct fmt_answer *out, struct esdb_error *err);

/* Must follow es_combine, at best once the frame is durable. If this handle was the combiner, has those woken whom it
 * has answered, and offers its turn. */
void es_combine_finish(esdb *db);

/* Replaces err with ESDB_EUNKNOWN: whether the batch was appended is unknown. */
int es_combine_unknown(const esdb *db, struct esdb_error *err);

#endif
