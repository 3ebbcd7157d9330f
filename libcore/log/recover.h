/* recover.h: finds the end of the log and rebuilds the head page. FORMAT.md sections 10 and 11.
 *
 *   head valid -----------------------> from its marks                                         es_tail_load
 *   head not valid, we append --------> rebuild: walk, prove, set aside, zero, rewrite, sync   es_rebuild
 *   head not valid, we only read -----> the same when nothing has to be written; else walk     es_horizon
 *
 * A bad frame in the active segment is TORN if it looks like an unfinished append and nothing proves that it was ever
 * durable: it is quarantined (quarantine.h), then zeroed. Everything else is CORRUPT and never changed. Only bytes that
 * were never acknowledged, according to a valid head page, are zeroed without a copy. */
#ifndef ES_LOG_RECOVER_H
#define ES_LOG_RECOVER_H

#include "libcore/files/handle.h"
#include "libcore/files/segment.h"
#include "libcore/log/log_tail.h"
#include "libcore/log/poison.h"
#include "libcore/log/read_horizon.h"

/* Rebuilds the head page from the log. Append lock held. */
int es_rebuild(esdb *db, struct esdb_error *err);

/* A repair that a person has requested. */
struct es_repair {
    bool head_was_valid; /* then everything that was ever acknowledged is what it calls synced */
};

/* The same with the sync lock held too. repair: also rebuilds a poisoned store, which stays marked as poisoned; NULL:
 * no repair. */
int es_renew(esdb *db, const struct es_repair *repair, struct esdb_error *err);

/* Returns the newest frame that a replicated store's own files (frames and raft/state) call committed; at most
 * end_index, the last frame. */
uint64_t es_known_committed(esdb *db, const struct es_segment *seg, uint64_t by_frames, uint64_t end_index);

/* Writes frames back; sync lock held. Reads each frame after `from` up to `upto` once, checks this copy and writes it
 * back, so that the next sync covers verified bytes. ESDB_EPOISONED: a frame was bad, and the store is poisoned now. */
int es_rewrite(esdb *db, const struct fmt_mark *from, uint64_t upto, struct esdb_error *err);

#endif
