/* roll.h: rolling: closing a segment and continuing in the next one. FORMAT.md section 10. */
#ifndef ES_APPEND_ROLL_H
#define ES_APPEND_ROLL_H

#include "libcore/log/recover.h"

/* Returns whether the batch must not be written into the tail's segment: that is full, or memory is short. */
bool es_must_roll(const esdb *db, const struct es_tail *tail, const esdb_batch *b);

/* Closes the segment (with a barrier frame if its last frame does not close it), makes it durable, truncates it, and
 * creates the next one durably; *tail is then the beginning of the new segment. Append lock held. */
int es_roll(esdb *db, struct es_tail *tail, struct esdb_error *err);

/* Makes the old segment durable, truncates it, and creates the next one durably; *tail is then the beginning of the new
 * segment. Append and sync lock held; the tail's last frame closes its segment. */
int es_next_segment(esdb *db, struct es_tail *tail, struct esdb_error *err);
/* Closes the active segment, whatever its size, and begins the next one with a barrier. No lock held. */
int es_roll_now(esdb *db, struct esdb_error *err);

/* In a replicated store: waits until a frame that the leader has committed is visible here. ESDB_EUNKNOWN: not in
 * time. */
int es_await_visible(esdb *db, uint64_t index, struct esdb_error *err);

/* Writes the index of a closed segment. */
int es_seal(esdb *db, uint64_t segment, struct esdb_error *err);

/* Writes missing indexes of segments before `active`, and merges directory tables that are due. No lock held. These are
 * derived files: after a failure they are made later. Cheap if there is nothing to do. */
void es_seal_rolled(esdb *db, uint64_t active);

/* Returns whether a closed segment has an index file. */
bool es_has_index(const esdb *db, uint64_t segment);

#endif
