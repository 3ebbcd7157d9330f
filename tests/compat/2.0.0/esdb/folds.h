/* Folds: reducing events to state. Include esdb.h, not this file.
 *
 * esdb-fold(1) defines tagged values, and esdb-state(7) which snapshots are used. */
#ifndef ESDB_FOLDS_H
#define ESDB_FOLDS_H

typedef struct esdb_fold esdb_fold;

enum esdb_fold_kind {
    ESDB_FOLD_TAGGED, /* merges the data of events member by member: {"$sum": N} adds, plain values replace */
    ESDB_FOLD_REDUCE, /* a jq program that returns the next state; its input is the state, and $event the event */
    ESDB_FOLD_SUM,    /* sums the numbers at a path such as ".data.total" */
    ESDB_FOLD_COUNT,  /* counts the events for which a jq expression is neither false nor null */
    ESDB_FOLD_STATS,  /* counts events, types and members of the data */
};

enum esdb_fold_flags {
    ESDB_FOLD_DEEP = 1,          /* ESDB_FOLD_TAGGED: merge nested objects, too */
    ESDB_FOLD_SKIP_INVALID = 2,  /* skip and count events that cannot be folded, upcast or filtered */
    ESDB_FOLD_PER_STREAM = 4,    /* one state per stream instead of one for all events */
    ESDB_FOLD_KEEP_TAGS = 8,     /* ESDB_FOLD_TAGGED: return states with their tags */
    ESDB_FOLD_NO_SNAPSHOTS = 16, /* do not start from snapshots, and accept that removed events are left out */
    ESDB_FOLD_WILL_SAVE = 32,    /* esdb_fold_read() fails early (ESDB_EUSAGE) if esdb_fold_save() would */
    ESDB_FOLD_ALL_EVENTS = 64,   /* do not start from snapshots, but still report ESDB_EINCOMPLETE */
    ESDB_FOLD_NO_ARCHIVES = 128, /* read no archives, and accept that a total lacks the events in them */
};

struct esdb_fold_options {
    enum esdb_fold_kind kind;
    unsigned flags;
    struct esdb_text program;   /* program, path or expression */
    struct esdb_text init;      /* initial state as JSON; at == NULL: {}, or null for a program */
    uint32_t timeout_ms;        /* processor time for jq per event; 0: 1000 */
    const char *timeout_option; /* name of the option that sets timeout_ms, for messages; NULL: none. Borrowed */
};

/* Close *out with esdb_fold_close(). ESDB_EUSAGE: invalid program, path, expression or init. */
ESDB_API int esdb_fold_open(const struct esdb_fold_options *o, esdb_fold **out, struct esdb_error *err);
ESDB_API void esdb_fold_close(esdb_fold *f); /* NULL is allowed */

/* From now on, fn is called periodically while events are read, with positions done and in total. */
ESDB_API void esdb_fold_on_progress(esdb_fold *f, void (*fn)(void *context, uint64_t done, uint64_t total),
                                    void *context);

/* Makes esdb_fold_read() and esdb_fold_continue() include the archived events that esdb-read shows. `a` is
 * borrowed until then. until_us: omit later ones, for a query whose as_of stands for a time; UINT64_MAX: none. */
struct esdb_archive;
ESDB_API void esdb_fold_use_archive(esdb_fold *f, struct esdb_archive *a, uint64_t until_us);

/* The same for the archives that ESDB_SEARCH_ARCHIVES finds. They are opened only if the fold needs an event from them, so
 * close the fold before the store. Without one of these two calls, a fold that needs archives fails with ESDB_EINCOMPLETE. */
ESDB_API void esdb_fold_search_archives(esdb_fold *f, uint64_t until_us);

/* Folds the events of a query, in its order. Call it once per fold. A state starts from the latest suitable snapshot if
 * the fold has one state per stream, and the query reads forwards and includes all events of the stream from the first
 * one, up to as_of or to_version. ESDB_EINCOMPLETE: selected events were removed or lost; see also esdb_fold_next().
 * ESDB_EINVALID: the message names the event that cannot be folded; ESDB_ECORRUPT:
 * damaged data, no state; other errors as for cursors and jq. */
ESDB_API int esdb_fold_read(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* After esdb_fold_read(): like esdb_past_is_whole(), but counts what the fold took from snapshots and archives as
 * present. */
ESDB_API int esdb_fold_past_is_whole(const esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Continues a projection: one state that is stored under a name, together with its position. Call it instead of
 * esdb_fold_read(). The events are those of a subscription with this name, which is created if there is none, and held
 * during the call; q NULL: the recorded query. `anew` starts over from the first event, with the given query and program;
 * this is automatic once the events that it has passed were erased, deleted or undeleted (ESDB_EINCOMPLETE if some of those that it was made
 * of were removed, and are in no archive that is used). ESDB_ENOTFOUND: no such subscription, and no query; ESDB_EUSAGE with
 * err->stream_id: the selector or the program is not the recorded one; ESDB_ECONFLICT: the subscription is not a
 * projection's; ESDB_EUNAVAILABLE: held by another process for longer than timeout_ms, or events
 * keep being erased while it runs; other errors as for
 * esdb_fold_read() and esdb_append(). */
ESDB_API int esdb_fold_continue(esdb_fold *f, esdb *db, struct esdb_text name, const struct esdb_query *q, bool anew,
                                int timeout_ms, struct esdb_error *err);

/* Merges another state (JSON) into the result. Only for ESDB_FOLD_TAGGED with a single state. ESDB_EINVALID: the states
 * are incompatible. */
ESDB_API int esdb_fold_add(esdb_fold *f, struct esdb_text state, struct esdb_error *err);

/* A state and its origin. The strings are valid until the next call on this fold. */
struct esdb_fold_result {
    struct esdb_text stream_id; /* len 0: several streams, or none */
    int64_t version;            /* of the newest event included; -1: none */
    int64_t snapshot_version;   /* of the snapshot it started from; -1: none */
    uint64_t events;            /* folded since then */
    struct esdb_text state;     /* JSON */
};

/* Returns the states in byte order of stream names, then ESDB_END. ESDB_EINCOMPLETE: the first events of a stream
 * (err->stream_id) were removed and no suitable snapshot covers them; the next call returns the next state. To fold the
 * remaining events anyway, set ESDB_FOLD_NO_SNAPSHOTS. */
ESDB_API int esdb_fold_next(esdb_fold *f, struct esdb_fold_result *out, struct esdb_error *err);

/* Saves the last state returned by esdb_fold_next() as a snapshot if at least `every` (>= 1) events were folded since
 * the snapshot it started from, or if it started from none. Otherwise, and if a salvage has lost events, it returns ESDB_END.
 * ESDB_EUSAGE: a fold could not start from this state, or it has init or ESDB_UPCAST without ESDB_FOLD_WILL_SAVE.
 * Other errors as for esdb_snapshot_save(). */
ESDB_API int esdb_fold_save(esdb_fold *f, esdb *db, uint64_t every, struct esdb_error *err);

/* Events skipped because of ESDB_FOLD_SKIP_INVALID. */
struct esdb_fold_skipped {
    uint64_t count;
    char text[512]; /* about the first one */
};
ESDB_API void esdb_fold_get_skipped(const esdb_fold *f, struct esdb_fold_skipped *out);

#endif
