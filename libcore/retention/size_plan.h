/* size_plan.h: decides which events the size limits remove.
 *
 * No event goes for space that sealing the active segment would free, unless that is a negligible part of the limit, or
 * appends take it again at once.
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
    bool seals;       /* the plan counts on closing the active segment */
    struct es_buffer obstacles; /* struct es_size_obstacle, for smaller limits; the caller releases it */
};

/* The next two take the streams and the options for holds from `r`. *outcome is always set. */

/* Adds the cuts that should reach the limits at once to a plan that was made from `r`. It reads the whole log, since what is
 * hidden may be anywhere. */
int es_size_plan_at_once(esdb *db, const struct esdb_retention *r, esdb_plan *plan, struct es_size_outcome *outcome,
                         struct esdb_error *err);

enum es_size_step {
    ES_SIZE_STEP,
    ES_SIZE_STEP_AMID_APPENDS, /* removes events although sealing, or compacting alone, might do */
    ES_SIZE_STEP_ON_FULL_DISK  /* the compaction before it lacked space */
};

/* Plans the next step for a log that was just compacted, and closes the active segment if that is needed. The caller applies
 * and closes *out, compacts, and asks again while outcome->is_reachable. */
int es_size_plan_step(esdb *db, const struct esdb_retention *r, enum es_size_step step, esdb_plan **out,
                      struct es_size_outcome *outcome, struct esdb_error *err);

/* Closes the active segment, unless the disk is too full: compacting the sealed ones may make room for the next attempt. */
int es_size_close_segment(esdb *db, struct esdb_error *err);

/* Returns whether size limits have taken part in the plan. */
bool es_plan_is_for_size(const esdb_plan *p);

/* Sets the bytes of all its cuts anew. */
int es_plan_measure(esdb *db, esdb_plan *p, struct esdb_error *err);

#endif
