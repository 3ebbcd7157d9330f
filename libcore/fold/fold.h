/* fold.h: folds events into states. The public functions are in esdb.h.
 *
 *   fold.c         the handle, the states, events one by one
 *   fold_read.c    where events come from
 *   fold_save.h    saving states as snapshots
 *   fold_snapshot.c   the snapshot with which a state begins
 *   keep_state.h   a changed fold takes over a saved state
 *   fold_signature.c  how a state was made, and which snapshots fit
 *   fold_zone.c    the time zone on which a state depends
 *   fold_archives.c   whether a fold reads archives
 *   fold_warning.c why a result is refused, or may not be what was asked for
 *   fold_named.c   a state that is kept under a name, with its position
 *   fold_path.c    numbers at a path (ESDB_FOLD_SUM)
 *   fold_reduce.c  jq programs (ESDB_FOLD_REDUCE): natively at first; for libjq, events wait in a window, and the state goes along
 *   fold_count.c   jq expressions (ESDB_FOLD_COUNT): those that have no native form wait likewise
 *   tagged.h       tagged values (ESDB_FOLD_TAGGED) */
#ifndef ES_FOLD_H
#define ES_FOLD_H

#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/filter/jq_native.h"
#include "libcore/filter/libjq/jq_queue.h"
#include "libcore/filter/native/mixed_types.h"
#include "libcore/filter/native/path.h"
#include "libcore/fold/keep_state.h"
#include "libcore/fold/tagged.h"
#include "libcore/query/cursor_archives.h"
#include "libcore/query/preparer.h"
#include "libcore/snapshot/identity.h"

struct es_needed_versions;
struct es_predicate;

/* tally.c: what finds the key and the values of events in other threads; and esdb_tally_add() for its result, which may be
 * empty. */
struct es_preparer es_tally_preparer(const esdb_tally *t);
int es_tally_add_prepared(esdb_tally *t, const struct esdb_event *e, struct esdb_text prepared, struct esdb_error *err);

/* Replaces {"$sum": N} by the number N. */
void es_unwrap_summand(struct es_value *v);

/* Adds the number at the path, plain or tagged ({"$sum": N}); ignores a missing value or null. ESDB_EINVALID: it is something
 * else, or the sum does not fit. text: the path's. Sets *is_found unless it ignores the event. */
int es_path_sum(const struct es_path *p, struct esdb_text text, const struct esdb_event *e, struct es_decimal *sum,
                bool *is_found, struct es_tagged_why *why);

/* ---- states ---- */

struct es_stats {
    uint64_t with_data, binary, data_size;
    uint64_t first_position, last_position, first_epoch_us, last_epoch_us;
    struct es_tagged types, members; /* counts */
};

/* A state. Its kind is the fold's. */
struct es_fold_state {
    size_t name_at; /* in esdb_fold.names */
    uint32_t name_len;
    int64_t version, snapshot_version;
    uint64_t erased_after; /* erased versions that directly follow `version` */
    uint64_t begin;        /* events of lower versions are in the snapshot */
    uint64_t lacks;   /* events of lower versions were removed, and no snapshot has them: there is no state; 0: none */
    uint64_t missing; /* how many of those were not found in archives */
    uint64_t events;
    bool has_gap;              /* a salvage has lost some of its events: there is no state */
    bool is_taken_over;        /* it began with a snapshot of the former kind, or is saved to release that kind */
    bool lacked_zone;          /* it began with a snapshot that depends on a time zone, but does not say on which */
    bool was_replaced;         /* another fold has taken over from its kind, so only a new snapshot is protected */
    size_t size_in_window;     /* reducing: what it adds to `states_size` of the window that is being filled */
    struct es_buffer *schemas; /* that its events were upcast with, for its snapshot; owned; NULL: none */
    union {
        struct es_tagged tagged;
        struct es_buffer json;
        struct es_decimal sum;
        uint64_t count;
        struct es_stats *stats; /* owned */
    };
};

/* All zero: the fold does not read archives. */
struct es_fold_archive {
    bool is_wanted;
    esdb_archive *source;                  /* NULL: none are read */
    void (*release)(esdb_archive *source); /* NULL: `source` is borrowed */
    uint64_t until_us;
};

/* Is told of each event that contains data of others (copies.h), unless `note` is NULL. */
struct es_fold_copies {
    int (*note)(void *context, const struct esdb_event *e, struct esdb_error *err);
    void *context;
};

/* Events that wait for a reducer. */
struct es_fold_window {
    struct es_buffer items, json;
    size_t whole_size;  /* of the events before they were pruned */
    size_t states_size; /* of the large states that they go to */
};

/* A reducer as long as it does without libjq. */
struct es_fold_native {
    struct es_jq_native reducer; /* without a program, libjq gets all further events */
    struct es_buffer input;
    size_t input_size; /* of the large states that it has read, with their events */
};

struct esdb_fold {
    enum esdb_fold_kind kind;
    unsigned flags;
    struct esdb_text program, init; /* point into the next ones; a projection continues with its saved state */
    struct es_buffer program_text, given_init, saved_state;
    void (*progress)(void *context, uint64_t done, uint64_t total); /* may be NULL */
    void *context;
    struct es_keys keys;
    struct es_tagged patch;
    struct es_path path;
    bool has_summand;                  /* an event had a value at the path, or a saved sum was continued */
    struct es_predicate *predicate;    /* owned; NULL: jq decides about all events */
    struct es_mixed_types mixed_types; /* by the predicate */
    struct es_jq_queue jq;
    struct es_fold_window filling, sent; /* reducing: see fold_reduce.c */
    struct es_fold_native native;        /* reducing */
    struct es_pruner *pruner;            /* reducing; owned */
    struct es_buffer wrapped;            /* reducing: the program as jq gets it */
    struct es_fold_archive archive;
    struct es_fold_copies copies;
    esdb_schemas *schemas; /* of a fold that upcasts and can have snapshots, else NULL; owned */
    char zone[32];         /* the part of its signature that names the time zone; empty: its states depend on none */
    bool is_projection;
    bool accepts_losses;   /* it was opened with ESDB_FOLD_NO_SNAPSHOTS, which a projection may also set by itself */
    bool accepts_removals; /* its user has accepted "removed-events", and nothing is to be saved */
    bool knows_removals;   /* a projection makes sure by itself that it lacks no removed events */
    bool may_filter_types; /* the query of a projection does */
    bool has_advised;      /* a refusal has named the way on */
    bool advises_options;  /* its messages name options of esdb-fold */
    uint64_t warned;       /* the set of warnings that it has given */
    bool keeps_state;      /* this and the next two: see keep_state.h */
    struct esdb_text former_kind;
    struct es_buffer offered_kinds;
    struct es_buffer states;
    struct es_fold_state *state; /* the contents of that */
    size_t count;
    struct es_hash_index by_name;
    struct es_buffer names;
    bool one;        /* a single state for all events: state[0] */
    bool resumes;    /* from_position is a bookmark: what retention has removed after it is a loss */
    bool savable;    /* states can be saved as snapshots */
    uint64_t end;    /* of what was read: events before this position */
    uint64_t begun;  /* where the store ended before it was read; above `end` when the past was */
    uint32_t *order; /* of the results; NULL: none was asked for; owned */
    size_t next;
    struct es_buffer text; /* the result's */
    struct esdb_fold_skipped skipped;
    uint64_t
        unnamed_end; /* the first invalid event is just before this position, and its message lacks its stream; 0: no */
};

static inline bool es_fold_uses_snapshots(const esdb_fold *f) {
    return !(f->flags & (ESDB_FOLD_NO_SNAPSHOTS | ESDB_FOLD_ALL_EVENTS));
}

/* Returns whether the cursor of a projection fails if retention has overtaken it. A cursor ignores the types of removed
 * events, so a projection that selects types asks es_range_check() instead. */
static inline bool es_fold_cursor_reports_removals(const esdb_fold *f) {
    return f->resumes && !f->archive.source && !f->accepts_losses && !f->may_filter_types;
}

/* The state of a stream, a new one when there is none. UINT32_MAX: no memory. */
uint32_t es_fold_state_of(esdb_fold *f, struct esdb_text stream);
struct esdb_text es_fold_name(const esdb_fold *f, const struct es_fold_state *s);

/* Returns the first version of a stream that no snapshot has contributed. */
uint64_t es_fold_first_needed(const esdb_fold *f, struct esdb_text stream);

/* Records that an archived event was found but cannot be upcast, so that it does not count as missing. */
void es_fold_note_skipped(esdb_fold *f, struct esdb_text stream, uint64_t version);

/* Forgets all states, and the events that wait for jq. No result may have been asked for. */
void es_fold_clear(esdb_fold *f);

/* Sets a state to a snapshot or --init. ESDB_EINVALID: unsuitable for this kind of fold. */
int es_fold_begin_with(esdb_fold *f, struct es_fold_state *s, struct esdb_text json, struct es_tagged_why *why);

/* Checks that es_fold_begin_with() would accept the state. */
int es_fold_check_state(esdb_fold *f, struct esdb_text json, struct es_tagged_why *why);

/* Merges a state or the data of an event into tagged values. 0, ESDB_EINVALID or -ENOMEM. */
int es_fold_add_tagged(esdb_fold *f, struct es_tagged *values, struct esdb_text json, bool is_deep,
                       struct es_tagged_why *why);

/* Folds one event into the state, or queues it for jq. */
int es_fold_event(esdb_fold *f, uint32_t state, const struct esdb_event *e, struct esdb_error *err);

/* Processes the events that are still queued for jq. */
int es_fold_finish(esdb_fold *f, struct esdb_error *err);

/* Count an event that cannot be folded, or fail. The text of the first names the event. */
int es_fold_skip(esdb_fold *f, const char *text, struct esdb_error *err);
int es_fold_invalid(esdb_fold *f, struct esdb_text stream, uint64_t version, uint64_t position, const char *what,
                    struct esdb_error *err);

/* Writes the state as the functions of json_writer.h do. */
void es_fold_put(struct es_buffer *b, const char *key, const esdb_fold *f, const struct es_fold_state *s,
                 bool keep_tags);

/* ---- fold_read.c ---- */

/* Returns ESDB_EUSAGE, and says what a query needs for an action such as "saving" a snapshot. */
int es_fold_refuse_snapshots(const char *action, struct esdb_error *err);

/* ---- fold_snapshot.c ---- */

/* Begins the state of a stream with a snapshot, if there is a suitable one. */
int es_fold_begin_with_snapshot(esdb_fold *f, esdb *db, struct esdb_text stream, const struct esdb_query *q,
                                struct esdb_error *err);

/* Returns ESDB_END if a salvage has left a gap among the versions first .. last. */
int es_fold_check_no_gap(esdb *db, struct esdb_text stream, uint64_t first, uint64_t last, struct esdb_error *err);

/* ---- keep_state.c ---- */

/* Finds the snapshot of the former kind from which a changed fold would continue. *is_preferred: it is to be used even if the
 * state could be computed without it. ESDB_ENOTFOUND: there is none. */
int es_former_snapshot_find(esdb *db, struct esdb_text stream, struct esdb_snapshot_query wanted, struct esdb_text name,
                            struct esdb_snapshot *out, bool *is_preferred, struct esdb_error *err);

/* Writes a state that a fold of this kind has saved, without tags that `f` would not understand. 0, ESDB_EINVALID or -ENOMEM. */
int es_fold_convert(esdb_fold *f, struct esdb_text kind, struct esdb_text state, struct es_buffer *out,
                    struct es_tagged_why *why);

/* Looks for ways on for a stream that has lost its events before a version. */
int es_fold_offer_kinds(esdb_fold *f, esdb *db, struct esdb_text stream, uint64_t removed_before,
                        const struct esdb_query *q, struct esdb_error *err);

/* ---- fold_archives.c ---- */

/* Opens the archives if the events of `q` that no snapshot covers may be in them. Refuses a fold that would
 * still lack removed events. names: the streams, if `q` has no patterns. are_lacks_known: each state says by `lacks`
 * whether it needs removed events, so esdb_fold_next() refuses it alone. */
int es_fold_provide_events(esdb_fold *f, esdb *db, const struct esdb_query *q, const struct esdb_text *names,
                           size_t count, bool are_lacks_known, struct esdb_error *err);

/* Call it after a read with archives. The archived copies of a link go with their sources, and only the next scavenge records
 * their versions as erased. Until then, this keeps them from counting as missing, if the stream has lost nothing else. */
void es_fold_excuse_hidden_copies(esdb_fold *f, esdb *db, const struct esdb_query *q);

/* Closes the archives that the fold has opened. */
void es_fold_release_archives(esdb_fold *f);

/* ---- fold_zone.c ---- */

/* Sets f->zone for the fold's program, and for the jq expression that selects the events of a projection, which may be absent. */
void es_fold_note_zone(esdb_fold *f, struct esdb_text select);

/* ---- fold_signature.c ---- */

/* Prints the signature of the fold that a projection records. Returns it. */
#define ES_FOLD_SIGNATURE_ROOM 96u
struct esdb_text es_fold_signature(const esdb_fold *f, char out[ES_FOLD_SIGNATURE_ROOM]);

/* Returns whether the fold continues a projection's state with this signature, which is a JSON string. */
bool es_fold_accepts(const esdb_fold *f, struct esdb_text recorded);

/* Returns whether a signature differs from the fold's in its time zone. is_of_snapshot: it is not a projection's. */
bool es_fold_is_of_other_zone(const esdb_fold *f, struct esdb_text recorded, bool is_of_snapshot);

/* Returns whether a signature is the one that the fold's snapshots had before they named their time zone. */
bool es_fold_is_without_zone(const esdb_fold *f, struct esdb_text recorded);

/* Prints the checksum of the initial state that the fold was opened with, or of the default. It is empty if this kind has none. */
#define ES_FOLD_CHECKSUM_ROOM 17u
void es_fold_init_checksum(const esdb_fold *f, char out[ES_FOLD_CHECKSUM_ROOM]);

/* Returns whether the fold can continue from the snapshot unasked. */
bool es_fold_is_own(void *fold, const struct es_snapshot_identity *id);

/* Returns whether a snapshot says that its fold has taken over from the kind of this one. */
bool es_fold_is_replaced_by(const esdb_fold *f, const struct es_snapshot_identity *id);

/* Sets s->is_taken_over if the former kind of the fold still holds events of the stream, whether or not its state was needed. */
int es_fold_release_former(const esdb_fold *f, esdb *db, struct es_fold_state *s, struct esdb_error *err);

/* Note what goes into a state: a snapshot that fits or is taken over, and then the type of each event. 0 or -ENOMEM. */
int es_fold_note_snapshot(const esdb_fold *f, struct es_fold_state *s, const struct es_snapshot_identity *id);
int es_fold_note_type(const esdb_fold *f, struct es_fold_state *s, struct esdb_text type);

/* Writes the metadata for a snapshot of the state. 0 or -ENOMEM. */
int es_fold_describe(const esdb_fold *f, struct es_fold_state *s, struct es_buffer *metadata);

/* ---- fold_warning.c ---- */

/* Returns whether a strict audience has heard a doubt. Then no state may be saved, because the next fold would continue from it
 * without meeting that doubt. */
bool es_fold_is_refused(void);

/* Returns ESDB_EINCOMPLETE with the text of `what`, and with the advice if that suits the caller of the fold. */
int es_fold_refuse(esdb_fold *f, const struct esdb_error *what, const char *advice, struct esdb_error *err);

/* The saved state of this projection began with the initial state whose checksum is `saved`; empty: unknown. Gives a hint if the
 * fold has another. is_kept: that state was continued, and not rebuilt. */
void es_fold_hint_at_init(const esdb_fold *f, struct esdb_text name, const char *saved, bool is_kept);

/* A state starts from a snapshot of its own: warns if the fold has taken over another kind than the one that is named now. */
int es_fold_check_takeover(esdb_fold *f, esdb *db, struct esdb_text stream, const struct esdb_query *q,
                           struct esdb_error *err);

/* These refuse a fold that lacks events of `q`: because retention or a truncation has removed them, because their archives were
 * deleted, or because a salvage has left a gap. A state of each stream is refused alone for a gap, by esdb_fold_next(). */
int es_fold_check_removals(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err);
int es_fold_check_archives(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err);
int es_fold_check_losses(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Why a saved state has become wrong, although a rebuild can mend it. */
struct es_fold_flaw {
    enum { ES_NO_FLAW, ES_FLAW_DELETED_STREAM, ES_FLAW_REPEATED_COPIES } kind;
    char stream[FMT_STREAM_NAME_MAX + 1];
};

/* Sets *flaw if a stream whose events a projection has folded before the range was deleted within it. range->as_of is a position. */
int es_fold_find_deletion(esdb *db, const struct esdb_query *range, struct es_fold_flaw *flaw, struct esdb_error *err);

/* After a projection has continued from the position `passed`: refuses it if events were removed before it could fold them. Sets
 * *flaw if a stream that is in its state has been deleted since. */
int es_fold_check_continued(esdb_fold *f, esdb *db, const struct esdb_query *q, uint64_t passed,
                            struct es_fold_flaw *flaw, struct esdb_error *err);

/* A run of a projection that has continued a saved state. */
struct es_fold_run {
    uint64_t saved, passed; /* `position` and `passed` of struct es_projection, before the run */
    bool has_copies;        /* the saved state may include copies of links */
    bool will_save;
};

/* Refuses it if a link that it reads has been deleted with its stream since that state was saved, unless another link has taken
 * over exactly where the projection had stopped. If that other link copies all sources again, it sets *flaw instead. */
int es_fold_check_links(esdb_fold *f, esdb *db, const struct esdb_query *q, const struct es_fold_run *run,
                        struct es_fold_flaw *flaw, struct esdb_error *err);

/* ---- jq ---- */

int es_fold_reduce_open(esdb_fold *f, struct esdb_error *err);
void es_fold_reduce_clear(esdb_fold *f);
void es_fold_reduce_release(esdb_fold *f);
int es_fold_reduce_put(esdb_fold *f, uint32_t state, const struct esdb_event *e, struct esdb_error *err);
int es_fold_reduce_flush(esdb_fold *f, struct esdb_error *err);

int es_fold_count_open(esdb_fold *f, struct esdb_error *err);
int es_fold_count_put(esdb_fold *f, uint32_t state, const struct esdb_event *e, struct esdb_error *err);
int es_fold_count_flush(esdb_fold *f, struct esdb_error *err);

/* The first number in a JSON text that jq, which has doubles, would change; at == NULL: none. beyond: one of 2^53 or more
 * counts, too: it may be what an odd one was rounded to. */
struct esdb_text es_fold_inexact(struct esdb_text json, bool beyond);

#endif
