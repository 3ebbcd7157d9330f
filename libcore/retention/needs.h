/* needs.h: the question that goes with every removal: who still needs these events?
 *
 * A reader needs an event if it could otherwise neither go on from what it has saved, nor compute that again. A state that has
 * passed the events and stays valid needs none of them. The answer is the same before the loss, for a dry run, and between the
 * loss and the next compaction. */
#ifndef ES_RETENTION_NEEDS_H
#define ES_RETENTION_NEEDS_H

#include "format/text/compare.h"
#include "libcore/base/buffer.h"
#include "libcore/base/pool.h"
#include "libcore/base/warning.h"
#include "libcore/query/kept_states.h"
#include "libcore/snapshot/kinds.h"

/* The versions from .. before - 1 of a stream. */
struct es_loss {
    enum {
        ES_LOSS_REMOVAL,   /* they leave the log; `from` was the first visible one */
        ES_LOSS_ARCHIVING, /* likewise, but they go to a directory, where readers find them */
        ES_LOSS_ERASURE,   /* they go together with every state that contains them */
        ES_LOSS_EXPIRY     /* they have left the log, and now their archives are deleted */
    } kind;
    struct esdb_text stream;
    uint64_t from, before;
    uint64_t epoch_us; /* of the first erased event; 0: unknown */
};

enum es_need_kind {
    /* These are given only for events that leave the log. */
    ES_NEED_FIRST_SNAPSHOT = 1 << 0,   /* the stream never had a snapshot */
    ES_NEED_ANOTHER_SNAPSHOT = 1 << 1, /* it has had snapshots, but none is left */
    ES_NEED_NEWER_SNAPSHOT = 1 << 2,   /* the newest snapshot, or the aggregate's own, does not cover the events */
    ES_NEED_CONSUMER = 1 << 3,         /* the subscription, parked event, link or projection that is furthest behind */
    /* These are saved states that the loss leaves unable to go on. */
    ES_NEED_SNAPSHOT = 1 << 4,       /* the snapshots of one kind of fold, or those of programs */
    ES_NEED_PROJECTION = 1 << 5,     /* it has not folded the events yet */
    ES_NEED_REBUILD = 1 << 6,        /* a projection must start over, and lacks events for that */
    ES_NEED_UNFIT_SNAPSHOT = 1 << 7, /* the snapshot that covers the events was made with other schemas */
    ES_NEEDS_OF_STATES = ES_NEED_SNAPSHOT | ES_NEED_UNFIT_SNAPSHOT | ES_NEED_PROJECTION | ES_NEED_REBUILD
};

struct es_need {
    enum es_need_kind kind;
    struct esdb_text name;   /* of the consumer or projection, or the signature of the fold; else empty */
    struct esdb_text stream; /* that of the loss, or that of a link which has copied from it */
    uint64_t version; /* the first one that is needed; for snapshots that are erased, the first one left in the log */
    struct esdb_text snapshot_kind; /* as from es_snapshot_name_of(), if one kind has the need; else empty */
    bool lacks_only_archives;       /* an erased state could be computed again from archives that are out of reach */
};

/* Set `db`, and zero the rest. Projections and links are read once, at the first question about them. */
struct es_needs {
    esdb *db;
    const struct es_holds *holds; /* borrowed; only for ES_NEED_CONSUMER */
    bool asks_first; /* the erasures are yet to be recorded, so states that others have discarded do not count */
    struct esdb_text spared; /* borrowed: the states that es_needs_note() leaves out (query/kept_states.h) */
    bool has_projections, has_links;
    struct esdb_text *links; /* their streams */
    size_t link_count;
    struct es_buffer projections; /* struct es_saved_projection */
    struct es_buffer noted;       /* for es_needs_warn() */
    struct es_pool texts;
    struct es_snapshot_kinds kept, erased; /* of the last stream, by what the loss does to them */
    struct esdb_error doubt;               /* why es_needs_note() could not tell */
};
void es_needs_release(struct es_needs *n);

/* Returns the projection or the snapshots that have a need among ES_NEEDS_OF_STATES. */
static inline struct es_saved_state es_need_state(const struct es_need *need) {
    const bool is_projection = need->kind & (ES_NEED_PROJECTION | ES_NEED_REBUILD);
    const bool is_aggregate = need->name.len == 0 && fmt_text_is(need->snapshot_kind, ES_KIND_OF_AGGREGATES);
    return (struct es_saved_state){is_projection ? FMT_TEXT("") : need->stream, need->name, is_aggregate};
}

/* The name of a consumer is valid as long as the holds, and other texts during the call. */
typedef void es_need_fn(void *context, const struct es_need *need);

/* Calls fn for each need of the given kinds. Snapshots come before consumers. */
int es_needs_find(struct es_needs *n, const struct es_loss *loss, unsigned kinds, es_need_fn *fn, void *context,
                  struct esdb_error *err);

/* Sets *out if the reader of a kind has the events to compute its state, from its snapshot or from the beginning. */
int es_kind_can_go_on(const struct es_snapshot_kinds *all, struct esdb_text stream, const struct es_snapshot_kind *kind,
                      bool *out, struct esdb_error *err);

/* ---- needs_warning.c ---- */

/* The first few of any number of streams. All zero: none. */
#define ES_FEW_STREAMS 3
struct es_few_streams {
    struct esdb_text names[ES_FEW_STREAMS]; /* borrowed */
    uint64_t count;
};
void es_few_streams_add(struct es_few_streams *f, struct esdb_text stream);

/* These write a part of a message, and return `out`. `fold` is as in struct es_snapshot_kind. */
#define ES_SAVER_ROOM 128
const char *es_few_streams_print(const struct es_few_streams *f, char out[ES_WARNING_ROOM]);
const char *es_name_saver(struct esdb_text fold, char out[ES_SAVER_ROOM]);
const char *es_advise_on_unfit(struct esdb_text fold, char out[ES_WARNING_ROOM]);

#define ES_REBUILD_ADVICE                                                                    \
    "If the events are archived, run it once; --with-archive=WHERE names another location. " \
    "Otherwise, --change --no-snapshot starts over without them."

/* Remembers the saved states that need the events. */
void es_needs_note(struct es_needs *n, const struct es_loss *loss);

/* Names each of those in one warning, or warns that it cannot tell. */
void es_needs_warn(const struct es_needs *n, bool is_dry_run);

/* Both steps for the cuts of a plan that may give states up, and for the erasures that were recorded from a position on. */
void es_needs_warn_of_plan(esdb *db, esdb_plan *p, bool is_dry_run);
void es_needs_warn_of_erasures(esdb *db, uint64_t position);

/* For a size limit that removes the events before `position`: names who holds back most of these among the cuts of `candidates`. */
int es_needs_warn_of_holder(esdb *db, const esdb_plan *candidates, uint64_t position, struct esdb_error *err);

/* ---- plan_hints.c ---- */

/* Counts the events that an applied plan has hidden. If a compaction is to follow, only those in the active segment count. */
uint64_t es_plan_count_hidden(esdb *db, const esdb_plan *p, bool will_compact);

#endif
