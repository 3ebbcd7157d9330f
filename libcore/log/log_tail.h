/* log_tail.h: the tail of the log, where the next frame is appended. FORMAT.md section 10. */
#ifndef ES_LOG_TAIL_H
#define ES_LOG_TAIL_H

#include "libcore/files/handle.h"

/* The place where the next frame is appended. */
struct es_tail {
    struct fmt_mark mark; /* after the newest frame */
    uint64_t term;        /* of that frame */
    bool rolled;          /* that frame closes its segment, and the next segment does not exist yet */
};

/* Loads the tail; append lock held. Makes sure that the head page is valid (rebuilding it), adopts complete frames that
 * a dead writer left, zeroes a partial one (readers refuse: ESDB_EUNAVAILABLE), checks the frame that the next one
 * chains to, and opens the active segment for writing. After ESDB_ECORRUPT, ESDB_EPOISONED and other errors, nothing
 * may be written. */
int es_tail_load(esdb *db, struct es_tail *tail, struct esdb_error *err);

/* Returns ESDB_ECORRUPT if the first segment is missing, or if there are segments after `segment`, which contains the
 * tail; `index` is its newest frame. Then the head page or the segment is an older copy. es_tail_load checks this when
 * the handle or the head page is new, es_roll before it creates segments: each time, or once a second if there are
 * many. */
int es_check_last_segment(esdb *db, uint64_t segment, uint64_t index, struct esdb_error *err);

/* Advances the tail past a frame that was written or found there. */
void es_tail_pass(struct es_tail *t, const struct fmt_frame *f);

/* Zeroes the active segment's file from `from` to its end, writing only where it is not zero. The file is open for
 * writing. */
int es_zero_rest(esdb *db, uint64_t from);

#endif
