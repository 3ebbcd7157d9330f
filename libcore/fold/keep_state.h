/* keep_state.h: what esdb-fold needs to continue from the saved state of a fold that has changed, and to advise that.
 *
 * A changed fold takes over a saved state only if the user asks for it, and never one that no fold could use. */
#ifndef ES_FOLD_KEEP_STATE_H
#define ES_FOLD_KEEP_STATE_H

#include "format/system_streams.h"
#include "libcore/base/buffer.h"
#include "libcore/snapshot/identity.h"

#define ES_FORMER_KIND_ROOM 128u /* folds write much shorter ones */
#define ES_FORMER_KINDS_MAX 10u  /* that one run offers */

/* For esdb_fold_read(), `kind` is the field "fold" of the snapshots that the fold may take over; it is borrowed. For
 * esdb_fold_continue(), kind.at is NULL. */
void es_fold_keep_state(esdb_fold *f, struct esdb_text kind);

/* The snapshots that one kind of fold has saved of a stream, and that the remaining events follow without a gap. */
struct es_former_kind {
    char name[ES_FORMER_KIND_ROOM];
    char stream[FMT_STREAM_NAME_MAX + 1];
    uint64_t first_version, last_version; /* the first is the one to continue from */
    uint64_t saved_us;                    /* when the last of them was saved */
    uint64_t other_streams;               /* that lack a state too, and have such snapshots */
    bool
        has_floor; /* one may have been saved by hand, so lower ones may hold data that was removed from it, and do not count */
    bool is_corrected; /* one is known to have been */
    bool has_replaced; /* a program has replaced one */
};

/* After a fold with es_fold_advise_options() has found that events are missing: the kinds that it could take over (struct
 * es_former_kind). */
const struct es_buffer *es_fold_former_kinds(const esdb_fold *f);

#endif
