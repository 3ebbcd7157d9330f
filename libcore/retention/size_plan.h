/* size_plan.h: decides which events the size limits remove.
 *
 * The oldest events go first, so the decision is a position before which all matching streams are cut. A store that exceeds a
 * limit exceeds all smaller ones too, so the streams of those take part. The smallest limit that can be reached decides. What
 * happens for one that cannot be reached depends on the reason:
 *
 *   events are held       those go that would go without the holds, and are not held
 *   the rest is too large nothing goes, since it would not help */
#ifndef ES_RETENTION_SIZE_PLAN_H
#define ES_RETENTION_SIZE_PLAN_H

#include "format/limits.h"
#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

enum es_size_mode {
    ES_SIZE_AT_ONCE,     /* for a plan that is not followed by another; what is hidden may be anywhere in the log */
    ES_SIZE_IN_STEPS,    /* the log was just compacted, and the caller will apply the plan, compact, and ask again */
    ES_SIZE_ON_FULL_DISK /* likewise, but there is no room to write what remains of a segment */
};

/* A limit that cannot be reached. */
struct es_size_obstacle {
    enum {
        ES_SIZE_HELD,    /* the cuts say by what */
        ES_SIZE_UNNAMED, /* streams must be cut that the rules do not name */
        ES_SIZE_REST     /* the store would be too large without any of the events */
    } cause;
    char pattern[FMT_STREAM_ID_MAX + 1];
    uint64_t max_size;
    uint64_t rest, others; /* ES_SIZE_REST: the size without them, and the part of that in other or deleted streams */
};

struct es_size_outcome {
    bool
        is_reachable; /* a limit is exceeded, and compacting after this plan brings the store to it, or a step closer */
    bool must_roll;   /* close the active segment before that */
    struct es_buffer obstacles; /* struct es_size_obstacle, for smaller limits; the caller releases it */
};

/* Adds cuts to a plan that was made from `r`, or to an empty one. Of `r`, the streams and the options for holds count.
 * *out is always set. */
int es_size_plan(esdb *db, const struct esdb_retention *r, enum es_size_mode mode, esdb_plan *plan,
                 struct es_size_outcome *out, struct esdb_error *err);

#endif
