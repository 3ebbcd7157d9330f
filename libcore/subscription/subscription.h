/* subscription.h: durable subscriptions. Their state is stored as events in "$sub:NAME" (FORMAT.md, "Subscriptions").
 * Each event holds the whole state, so the newest one is enough, together with the record (the selector) that it refers
 * to by version.
 *
 *    free ----lock byte---> held ---claim or save---> claimed ---save---> claimed
 *      ^                                                 |
 *      +--- the process exits: the kernel unlocks -------+     another epoch in the stream: the claim is lost
 *
 * Two mechanisms exclude other holders. The lock byte excludes processes of the same host, and is released as soon as
 * its holder dies. And a save expects the version that the holder saw last: after a conflict it reloads the state, and
 * writes nothing if the epoch has changed.
 *
 * Other hosts of a replicated store cannot see the lock byte, so there the holder also has a lease. Each of its events
 * says for how long no other node may claim the subscription; an idle holder renews it (lease.h). */
#ifndef ES_SUBSCRIPTION_H
#define ES_SUBSCRIPTION_H

#include "format/text/compare.h"
#include "libcore/base/wait.h"
#include "libcore/files/handle.h"
#include "libcore/subscription/lease.h"
#include "libcore/subscription/park_mode.h"
#include "libcore/subscription/system_events.h"

#define ES_SUB_PARTS_MAX 64u    /* lock bytes 1 .. 64 of the subscription's; byte 0 is that of the whole */
#define ES_SUB_MEMBER_FIRST 65u /* each member of a group locks one of these */
#define ES_SUB_MEMBER_LAST 127u
#define ES_SUB_RESTATE 100 /* number of states after which the record is repeated */

enum es_sub_kind {
    ES_SUB_CREATED,
    ES_SUB_CHANGED,
    ES_SUB_CLAIMED,
    ES_SUB_CHECKPOINT,
    ES_SUB_ACKED,
    ES_SUB_SOUGHT,
    ES_SUB_DROPPED,
    ES_SUB_REMOVED,
    ES_SUB_RENEWED,
    ES_SUB_RELEASED,
    ES_SUB_KINDS
};

/* The period in which no other node may claim the subscription. */
struct es_sub_lease {
    uint64_t node;     /* raft id of the holder's node; 0: never held */
    uint64_t ms;       /* duration; 0: released */
    uint64_t renewed;  /* version of the event that began it */
    uint64_t began_ms; /* CLOCK_BOOTTIME of that node, just before that event was sent */
    uint64_t changed;  /* version of the newest event that is more than a claim, renewal or release */
};

/* The state in one event. */
struct es_sub_state {
    int64_t version; /* of that event; -1: there is none */
    enum es_sub_kind kind;
    uint64_t position; /* everything before it is settled */
    uint64_t checked;  /* as in struct esdb_bookmark */
    uint64_t epoch;    /* of the claim; 0: never claimed */
    uint64_t record;   /* version of the newest created or changed event, in "$sub:NAME" */
    uint64_t saved_us; /* of that event */
    char host[65];     /* "": no holder */
    uint64_t pid, since_us;
    uint64_t parked_before_seek; /* lower versions of "$parked:NAME" are older than the last seek */
    uint64_t link_us;            /* when the link was created whose copies it reads; 0: unknown, or it reads none */
    struct es_sub_lease lease;
    struct esdb_subscription_counts counts;
};

enum es_sub_owner { ES_SUB_OWNER_UNKNOWN, ES_SUB_OWNER_CONSUMER, ES_SUB_OWNER_PROJECTION };

/* The record: selector and partitioning, from a created or changed event. */
struct es_sub_record {
    uint64_t version;
    uint64_t start, created_us;
    uint64_t checked; /* of that event, for partitions without one */
    uint32_t parts;   /* 0: whole */
    bool group;
    bool accepts_removals; /* the user has accepted what made_since says; versions up to 1.5 did not ask */
    bool reads_archives;   /* it was created or moved without ESDB_NO_ARCHIVE; versions up to 2.0 read only the log */
    enum es_sub_owner owner;
    enum es_park_mode park;
    uint64_t made_since; /* of a projection: its state has nothing of what was truncated before this position */
    char *selector;      /* JSON; owned; NULL: not read yet */
};

struct esdb_subscription {
    esdb *db;
    char name[FMT_STREAM_ID_MAX + 1];
    char stream[FMT_STREAM_NAME_MAX + 1]; /* where its states are */
    uint32_t part;                        /* 0: whole */
    uint32_t member;                      /* its lock byte; 0: not a member of a group */
    struct es_sub_state state;
    struct es_sub_record record;
    uint64_t looked_until; /* no user's event lies between state.position and this */
    bool is_of_fold;       /* the handle is that of a projection's run */
    uint64_t checked;      /* for the next state, if that is more than state.checked */
    uint64_t link_us;      /* for the next state, unless it is 0 */
    bool has_warned;       /* of a removal or a new link, so that the next state must be written */
    bool held, claimed;
    bool was_occupied; /* the last attempt to hold it failed because of another holder */
    bool leases;       /* the holder's events start a lease */
    bool leased;       /* and the newest one did */
    uint64_t lease_ms;
    struct es_claim given_up;                        /* by this process's user; its lease is no obstacle */
    uint64_t node;                                   /* raft id of this node; 0: not known yet, or a standalone store */
    struct es_lease_seen seen[ES_SUB_PARTS_MAX + 1]; /* for the whole and each partition */
    esdb_batch *batch;                               /* owned; NULL: not needed yet */
};

/* A change to the state, which is retried after conflicts. */
struct es_sub_change {
    enum es_sub_kind kind;
    bool moves; /* to `position`; else only forwards to it */
    uint64_t position;
    uint64_t checked, parked_before_seek; /* if it moves */
    const struct esdb_subscription_counts *more;
    const uint64_t *dropped; /* ES_SUB_DROPPED: their positions */
    size_t dropped_count;
    const struct es_sub_record *record;
    /* Adds events that are committed together with the change, once for each try. A result other than 0 is returned. May be NULL. */
    int (*add_events)(void *context, esdb_batch *b, struct esdb_error *err);
    void *context;
    bool restates; /* the state is repeated, and keeps its time */
    bool deposes;  /* invalidates the current claim */
    bool frees;    /* ends the lease */
    bool contends; /* a first claim: if another process wrote first, it ends with ES_SUB_OVERTAKEN */
    unsigned flags;
};

static inline struct esdb_text es_sub_name(const esdb_subscription *s) {
    return fmt_text(s->name);
}

/* Returns whether the handle is that of a partitioned subscription as a whole. */
static inline bool es_sub_is_divided(const esdb_subscription *s) {
    return s->part == 0 && s->record.parts > 0;
}

/* ---- state.c ---- */

/* Writes the data of an event. `record`: the members of a created or changed one. It and `change` may be NULL. */
void es_sub_encode(struct es_buffer *b, const struct es_sub_state *s, const struct es_sub_record *record,
                   const struct es_sub_change *change);
const char *es_sub_type(enum es_sub_kind kind);

/* False: not an event of a subscription. */
bool es_sub_decode(const struct esdb_event *e, struct es_sub_state *out);

/* Decodes a created or changed event. 0, -EINVAL (another kind, or too many partitions) or -ENOMEM. On success, the
 * caller owns out->selector. */
int es_sub_decode_record(const struct esdb_event *e, struct es_sub_record *out);

/* ---- subscription.c ---- */

/* As esdb_subscription_create(). `record` has no selector. */
int es_sub_create(esdb *db, struct esdb_text name, const struct esdb_query *q, const struct es_sub_record *record,
                  esdb_subscription **out, struct esdb_error *err);
/* Makes the same checks and writes nothing. *out has the record, but no state of its own. */
int es_sub_draft(esdb *db, struct esdb_text name, const struct esdb_query *q, const struct es_sub_record *record,
                 esdb_subscription **out, struct esdb_error *err);
/* Creates the subscription of a projection. *out has is_of_fold. */
int es_sub_create_projection(esdb *db, struct esdb_text name, const struct esdb_query *q, esdb_subscription **out,
                             struct esdb_error *err);

/* Call before a query is recorded. Refuses an invalid one, and warns of one that will not select what was meant. */
int es_sub_check_query(esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Checks a starting position: beyond the end, future events would be skipped without notice. *checked: to a
 * reader that begins at the start, earlier removals are no loss; any other position says what the reader expects. */
int es_sub_check_start(esdb_subscription *s, uint64_t position, uint64_t *checked, struct esdb_error *err);

/* Returns the flag that the queries for its events need besides those of its selector. */
static inline unsigned es_sub_archive_flag(const esdb_subscription *s) {
    return s->record.reads_archives ? ESDB_WITH_ARCHIVES : 0;
}

/* As esdb_subscription_seek(). Unless `q` is NULL, the same event replaces the selector, so that both change or neither does. */
int es_sub_move(esdb_subscription *s, const struct esdb_query *q, uint64_t position, unsigned flags,
                struct esdb_error *err);

/* Reads the state again and, for the whole, the record that it refers to. 0, also when there is none (state.version -1). */
int es_sub_load(esdb_subscription *s, struct esdb_error *err);
/* Likewise that of one of its parts, or of the whole (0). */
int es_sub_load_state(const esdb_subscription *s, uint32_t part, struct es_sub_state *out, struct esdb_error *err);

/* Sleeps briefly, and at most for most_ms, while another process holds the subscription. That can last for months, so it also
 * closes the files that a scavenge has replaced. */
void es_sub_pause(const esdb_subscription *s, uint64_t most_ms);

/* The name of the stream of a part, or of the whole (0), in `room`. */
struct esdb_text es_sub_stream(const esdb_subscription *s, uint32_t part, char room[FMT_STREAM_NAME_MAX + 1]);
/* Returns one of the lock bytes of a name. */
uint64_t es_sub_lock_byte(struct esdb_text name, uint32_t byte);

/* ---- list.c ---- */

/* The checkpoint of each partition, or the only one. */
struct es_sub_checkpoints {
    uint64_t position[ES_SUB_PARTS_MAX], lowest, highest;
    uint32_t count;
};

int es_sub_load_checkpoints(const esdb_subscription *s, struct es_sub_checkpoints *out, struct esdb_error *err);

static inline uint64_t es_sub_checkpoint_of(const struct es_sub_checkpoints *c, struct esdb_text stream_id) {
    return c->position[c->count > 1 ? esdb_partition(stream_id, c->count) - 1 : 0];
}

/* Returns the next event that waits: it matches, or the selector fails on it, or it cannot be upcast. Only its stream,
 * position and time are set for sure. *why: the report that came instead of the event; code 0: none. ESDB_ECORRUPT:
 * damage; counting can continue. */
int es_sub_next_waiting(esdb *db, esdb_cursor *cursor, struct esdb_event *e, struct esdb_error *why);

/* ---- owner.c ---- */

/* ESDB_EINVALID when no subscription can have this name. */
int es_sub_check_name(struct esdb_text name, struct esdb_error *err);

/* ESDB_ECONFLICT: the name is a projection's and the handle has not is_of_fold, or the other way round. */
int es_sub_check_owner(esdb_subscription *s, struct esdb_error *err);

/* ---- write.c ---- */

/* Writes the current state again with its record, so that older events can be removed. 1: another process wrote first, and
 * nothing was written. Errors of esdb_append. */
int es_sub_restate(esdb_subscription *s, struct esdb_error *err);
/* Likewise for all subscriptions that depend on older events (list.c). Failures are left for the next time. */
void es_subs_restate(esdb *db);
/* Writes one event that follows the known state; `record`: to be repeated in it. It and `change` may be NULL.
 * ES_SUB_OVERTAKEN: the state is not changed. */
int es_sub_write_state(esdb_subscription *s, struct es_sub_state *next, const struct es_sub_record *record,
                       const struct es_sub_change *change, struct esdb_error *err);
/* Returns the record if it is due to be repeated, which lets compaction remove earlier events (compact_system_streams.h); otherwise NULL. */
const struct es_sub_record *es_sub_wanted_again(const esdb_subscription *s);

/* Returns the default state for the next event. A holder's first event is its claim. */
struct es_sub_state es_sub_follow_up(const esdb_subscription *s, enum es_sub_kind kind);
/* Makes the state that of a new claim by this process. */
void es_sub_put_claim(struct es_sub_state *next);
/* Gives the state the position and the end of the lease that a change asks for. */
void es_sub_apply(const struct es_sub_change *c, struct es_sub_state *next);
void es_sub_add_counts(struct esdb_subscription_counts *sum, const struct esdb_subscription_counts *more);

/* The checkpoint is a bookmark, which needs no history. Returns up to where the holder has looked for removals. It
 * notes that in `checked` and `has_warned`, which the next state records. */
uint64_t es_sub_checked(const esdb_subscription *s);

/* Applies the change. ESDB_EUNAVAILABLE: too many conflicts, or the subscription was taken over. */
int es_sub_carry_out(esdb_subscription *s, const struct es_sub_change *c, struct esdb_error *err);

/* ---- lease.c ---- */

/* Finds out which node this is, when the store is replicated. */
int es_sub_find_node(esdb_subscription *s, struct esdb_error *err);

/* How long a lease of another node may still last, by what this handle has seen, in milliseconds; 0: expired. */
uint64_t es_sub_lease_left(esdb_subscription *s, uint32_t part, const struct es_sub_state *state);
/* Estimates the same from the wall clocks: for display, and to decide whether to wait. */
uint64_t es_sub_lease_guess(const esdb_subscription *s, const struct es_sub_state *state);

/* The same, even for a lease of this node. */
uint64_t es_sub_lease_rest(const struct es_sub_state *state);

/* A lease that seems to have expired must be watched for its whole length, which can be an hour. So that is a wait as in
 * base/wait.h, in which a tool notices signals and feeds its watchdog. */
struct es_wait es_sub_lease_watch_begin(uint64_t left_ms);
bool es_sub_lease_watch_goes_on(const esdb_subscription *s, const struct es_wait *w);

/* ESDB_EUNAVAILABLE: another node's lease lasts until `deadline` at least; the holder is named. */
int es_sub_lease_wait(esdb_subscription *s, uint64_t deadline, struct esdb_error *err);

/* The lease in a state that is about to be written, of kind next->kind, as the version after next->version. */
void es_sub_lease_follow_up(const esdb_subscription *s, struct es_sub_state *next);

/* After a conflict: waits for events that have not reached this node yet. */
int es_sub_catch_up(esdb_subscription *s, struct esdb_error *err);

/* Releases this process's lease, if that is possible without a long wait. */
void es_sub_lease_release(esdb_subscription *s);

/* ---- parts.c: a partitioned subscription as a whole ---- */

/* Counts the lock bytes in this range that other open files hold. */
uint32_t es_sub_count_locked(const esdb_subscription *s, uint32_t first, uint32_t last);

/* Its state is that of its parts; a change is added to s->batch for all of them, to be one frame with its own. */
int es_sub_parts_info(const esdb_subscription *s, struct esdb_subscription_info *out, struct esdb_error *err);
int es_sub_parts_add(const esdb_subscription *s, const struct es_sub_change *c, uint64_t record,
                     struct esdb_error *err);
/* Holds all parts at once. ESDB_EUNAVAILABLE: another process holds one; the message names it. */
int es_sub_parts_hold(esdb_subscription *s, struct esdb_error *err);
void es_sub_parts_release(const esdb_subscription *s, uint32_t count);

#endif
