/* consumer.h: reads the events of a durable subscription and saves its checkpoint. esdb_consume() (consume.c) passes
 * the events to a function of the program; esdb-tail prints them, or passes them to commands.
 *
 *   open -> next ... -> the event was handled:   counts, settle
 *             |      \-> it failed permanently:  park, settle
 *             \-> in each round: attend
 *
 * The checkpoint is a position before which every event is settled, that is, handled or parked. A process that ends at
 * any moment therefore gets only those events again that were settled after the last save. Functions that return int:
 * 0, or a code with the cause in `err`, which the caller clears. Not thread-safe. */
#ifndef ES_CONSUMER_H
#define ES_CONSUMER_H

#include "format/text/compare.h"
#include "libcore/base/warning.h"
#include "libcore/consumer/delivery.h"
#include "libcore/consumer/replay.h"
#include "libcore/os/tiny_sizes.h"
#include "libcore/subscription/lease.h"
#include "libcore/subscription/recorded_answers.h"

#define ES_CONSUMER_BUSY_MS 100 /* interval for scanning new events while none are taken from the queue */

/* So many events are passed before the checkpoint is updated. */
#define ES_CONSUMER_STEP_MAX ES_SIZE(10000, ES_TINY_CONSUMER_STEPS, 2)

#define ES_UNSELECTED 3 /* a result of es_consumer_next() */

/* How far the parked events that are marked for a retry have been delivered. All zero: nothing is known.
 *
 * An event is retried once the cursor has passed its position. Where order matters, the caller looks for retries before it reads
 * on, and the cursor pauses at the first one that lies ahead, whether it selects that event or not. So a retry keeps its place. */
struct es_retries {
    uint64_t *open; /* positions of those that are being delivered, ascending; owned */
    size_t count, room;
    uint64_t next;       /* those before this position were given out, or are left to a replay or another process */
    uint64_t checked;    /* the end of the log when `next` was last lowered for new marks; 0: never */
    bool is_ahead;       /* the event at `next` is marked, and the cursor has yet to pause there */
    esdb_cursor *filter; /* for es_cursor_test(); owned; NULL: not needed now */
};

struct es_consumer {
    /* Set by the caller before opening; everything else is zero. */
    esdb *db;
    const struct esdb_consume_options *o;
    struct es_queue_options queueing;
    struct es_parking parking;
    struct es_consumer_hooks hooks;
    struct es_claim given_up; /* on another node; not for a group, whose members share a lease */
    uint64_t limit;           /* it ends after this many events; 0: none. Not for a group */
    bool ignores_archives;    /* as ESDB_NO_ARCHIVE in the query, which there may not be */
    bool is_dry_run;          /* it is opened by es_preview_open() */

    struct esdb_error err;
    enum es_refusal refusal;
    esdb_subscription *sub;               /* owned; in a group: the whole, which has no holder; NULL: no checkpoint is
                                           * saved, and the caller sets `cursor` */
    bool has_created;                     /* the subscription */
    bool shared;                          /* by a group */
    struct es_consumer_group *group;      /* owned; NULL: not shared */
    char *selector;                       /* JSON, of the cursor; owned */
    bool again;                           /* there may be more events to read, or more parked ones */
    esdb_cursor *cursor;                  /* owned; NULL: stopped before there was one */
    struct es_consumer_queue *queue;      /* owned; NULL: events are not dropped, and there are no warnings */
    uint64_t until;                       /* once: later events are left to the next run; 0: not known yet */
    uint64_t saved;                       /* the checkpoint, as known to this process */
    uint64_t unsaved;                     /* events settled since then, except those of subscriptions themselves */
    uint64_t written;                     /* of printed events: everything before this position was written out */
    uint64_t recorded_ms;                 /* when the last checkpoint was written */
    uint64_t since_ms;                    /* when the first unsaved event was settled; valid if unsaved > 0 */
    uint64_t taken;                       /* events for delivery, each counted once however many attempts it needs */
    uint64_t settled;                     /* total number */
    uint64_t parked;                      /* by this process, except `unselected` */
    uint64_t unselected;                  /* events on which the selector has failed */
    uint64_t unselected_earlier;          /* others, which an earlier holder has parked and reported */
    struct esdb_subscription_counts more; /* since the checkpoint */
    uint64_t attended_ms;                 /* when es_consumer_attend() last ran */
    struct es_retries retries;
    struct es_replay replay;
    struct es_untaken untaken; /* of es_consumer_print(); `part` is that of a group, or 0 */
    /* An event that the cursor has returned, and that counts as unread because a retry comes before it. */
    struct es_put_back {
        uint64_t position;   /* 0: none */
        esdb_cursor *cursor; /* that has read it again; owned; may be NULL */
    } put_back;
    bool has_failed_to_save; /* at its last attempt */
    bool has_warned_of_overtaking;
    bool is_standby;       /* it may have waited for another holder, and has delivered nothing yet */
    uint64_t known_parked; /* then: the records of "$parked:NAME" before this version are older than that wait */
    struct es_recorded_answers recorded; /* by an earlier holder, or by this one when it stopped */
    uint64_t settled_end;                /* after the highest position that this holder has settled */

    /* The link whose copies it reads, if it selects nothing else. */
    struct es_consumer_link {
        char name[ESDB_LINK_NAME_MAX + 1]; /* "": none */
        uint64_t created_us;               /* of the newest link of that name that it knows; 0: none */
        uint64_t checked;                  /* no newer one was created before this position */
        uint64_t read_end;                 /* after the last copy that this process has read; 0: none */
        bool is_unsaved;                   /* the subscription has yet to note it in place of an earlier one */
    } link;

    uint64_t examined;   /* es_consumer_save_passed() has looked at the events before this position */
    uint64_t passing_ms; /* when it first saw that later ones were passed; 0: none were */
    uint64_t rest_ms;    /* it does not look before then */

    bool may_be_overtaken;           /* the checkpoints have yet to be compared with what retention has removed */
    uint64_t missed_checked;         /* removals of waiting events were reported if recorded before this position */
    struct esdb_error failed_select; /* of the event that was read last; code 0: it matches */
    struct esdb_error stuck;         /* why it cannot go on: damage, or an event or doubt at `offset`; code 0: it can */
    int passed_code;                 /* without a checkpoint: the first report, other than of the selector; 0: none */
    uint64_t look_ms;                /* when to check again that the store is still the same */

    struct esdb_span span; /* from opening to closing */
    int failure;           /* what has ended it, for the span; 0: nothing */
    bool is_served;        /* the program polls it in a loop that must not sleep, and heeds memory pressure itself */
    bool postponed;        /* it is far behind, and memory pressure is critical */
    uint64_t memory_ms;    /* for esdb_memory_tend() */
};

static inline struct esdb_text es_consumer_name(const struct es_consumer *c) {
    return fmt_text(c->o->name);
}

/* Returns whether opening moves an existing checkpoint. */
static inline bool es_consumer_seeks(const struct es_consumer *c) {
    return c->o->change && c->o->seek && !c->has_created;
}

/* Returns the flag for its cursors. A dry run may have no subscription yet, or be about to move it. */
unsigned es_consumer_archive_flag(const struct es_consumer *c);

static inline unsigned es_consumer_seek_flags(const struct es_consumer *c) {
    return c->ignores_archives || (c->o->query && c->o->query->flags & ESDB_NO_ARCHIVE) ? ESDB_NO_ARCHIVE : 0;
}

static inline bool es_consumer_stopped(const struct es_consumer *c) {
    return c->o->stop && __atomic_load_n(c->o->stop, __ATOMIC_RELAXED); /* another thread may set it */
}

/* At its limit, a consumer reads no further event, so its checkpoint stays before the next one. */
static inline bool es_consumer_is_at_limit(const struct es_consumer *c) {
    return c->limit > 0 && c->taken >= c->limit;
}

/* Returns whether it waits for new events after ESDB_END. */
static inline bool es_consumer_follows(const struct es_consumer *c) {
    return !c->o->once && !es_consumer_is_at_limit(c);
}

static inline void es_consumer_show_alive(const struct es_consumer *c, int *timeout_ms) {
    if (c->hooks.alive)
        c->hooks.alive(c->hooks.context, timeout_ms);
}

/* ---- opening (consumer_open.c) ---- */

/* Finds or creates the subscription, becomes its holder or joins its group, and opens the cursor. Must be closed after
 * an error, too. ESDB_ENOTFOUND, ESDB_EUSAGE with `refusal`: `sub` is open, unless there is none. */
int es_consumer_open(struct es_consumer *c);
void es_consumer_close(struct es_consumer *c); /* does not save the checkpoint */

/* The first step of opening: sets `sub` to the whole subscription, and checks the request against it. Sets *differ if its selector
 * is to be replaced. */
int es_consumer_find(struct es_consumer *c, bool *differ);
/* Finds the position at which the request lets a new or moved subscription begin. */
int es_consumer_find_start(struct es_consumer *c, uint64_t *position);

/* Calls take() until the subscription is held or joined, or cannot be. Waits for other holders if requested, and for a
 * lease of another host that seems to have expired. */
int es_consumer_take(struct es_consumer *c, int (*take)(esdb_subscription *s, int timeout_ms, struct esdb_error *err));

/* ---- events and the checkpoint (consumer.c) ---- */

/* Copies the selector for the next cursor. */
int es_consumer_take_selector(struct es_consumer *c, const struct esdb_subscription_info *info);
int es_consumer_open_cursor(struct es_consumer *c, uint64_t from_position);

/* ESDB_EUNAVAILABLE: the store was replaced. Call in each round; it looks at most every few milliseconds. */
int es_consumer_check_store(struct es_consumer *c);

/* Like esdb_cursor_next(), for the events still in the queue. ES_UNSELECTED: the selector has failed on *e, which is
 * parked and settled; otherwise the same as ESDB_PAUSED: call it again, after saving the checkpoint
 * if it is due. ESDB_EINCOMPLETE: the queue has overflowed (ES_OVERFLOW_ERROR). ESDB_EINVALID, ESDB_ECORRUPT: it is stuck. */
int es_consumer_next(struct es_consumer *c, struct esdb_event *e);
/* The same, but an event with `failed_select` is left to the caller, as by es_consumer_read(). */
int es_consumer_fetch(struct es_consumer *c, struct esdb_event *e);
/* Call for each such event before delivering it. True: an earlier holder has recorded its answer, and it is settled now. */
bool es_consumer_pass_answered(struct es_consumer *c, const struct esdb_event *e);
/* Everything before this position was returned or dropped, or does not match. */
uint64_t es_consumer_position(const struct es_consumer *c);

/* The cursor to wait on after ESDB_END; call es_consumer_more() afterwards. */
esdb_cursor *es_consumer_cursor(const struct es_consumer *c);
void es_consumer_more(struct es_consumer *c);
/* Sleeps for a short time, at most timeout_ms, when no more events can be read. */
void es_consumer_nap(int timeout_ms);
/* Returns true once after partitions were taken or the cursor was reopened: there may be more events, and more parked
 * ones. */
bool es_consumer_again(struct es_consumer *c);
/* Call when nothing is left to read or in flight. Returns 1 if everything is finished (`once`), otherwise 0. A group is
 * finished when its members have settled everything before `until`. */
int es_consumer_finished(struct es_consumer *c);

/* Returns whether subscriptions record their progress in this stream. */
bool es_is_progress_stream(struct esdb_text stream_id);
/* Records that an event is settled: handled or parked. */
void es_consumer_settle(struct es_consumer *c, struct esdb_text stream_id, uint64_t position);
/* Returns the counters for events of this stream since the checkpoint; the caller increments them. */
struct esdb_subscription_counts *es_consumer_counts(struct es_consumer *c, struct esdb_text stream_id);

/* Reads what others have done to the checkpoint of this stream. ESDB_END: they have moved it past the position. Errors as for
 * esdb_subscription_look(). */
int es_consumer_look_at_checkpoint(struct es_consumer *c, struct esdb_text stream_id, uint64_t position);

/* Saves the checkpoint: everything before `position` is settled. A group uses its own positions. */
int es_consumer_save(struct es_consumer *c, uint64_t position);
/* The duties that every long loop must attend to: it feeds the watchdog, checks the store, closes removed segments, and saves the
 * checkpoint if that is due. Lowers *timeout_ms to the time until the next call. */
int es_consumer_attend(struct es_consumer *c, uint64_t position, int *timeout_ms);
/* For a loop that cannot do that itself. True: it must return to its caller, because of a signal or because those duties are due. */
bool es_consumer_must_pause(const struct es_consumer *c);
/* Saves the checkpoint up to `written`, without writing out what was printed. */
int es_consumer_save_written(struct es_consumer *c);
/* Records dropped events while printed output cannot be written out. */
int es_consumer_record_dropped(struct es_consumer *c);
int es_consumer_write_out(struct es_consumer *c);

/* Sends a message that is not an error to the program; the first function adds the subscription's name. */
void es_consumer_tell(const struct es_consumer *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
void es_consumer_say(const struct es_consumer *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Gives a warning that names the subscription. */
void es_consumer_warn(struct es_consumer *c, enum es_warning w, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* One from esdb_consumer_open() is never strict, since its next call may have another audience. */
static inline bool es_consumer_is_strict(const struct es_consumer *c) {
    const struct es_audience *a = es_audience();

    return a->is_strict && a->follows && !c->is_served;
}

/* ESDB_EINCOMPLETE: the consumer is strict, and there was a warning that doubts the result. It is then stuck, and no checkpoint
 * passes `position`, so that the next run meets the same doubt. */
int es_consumer_stop_if_in_doubt(struct es_consumer *c, uint64_t position);

/* For the functions that a program calls: returns rc, moves the cause of a failure to *err, and notes it for the span. */
int es_consumer_result(struct es_consumer *c, int rc, struct esdb_error *err);

/* Prints events until it is stopped or, with `once`, finished (consumer_print.c). Does not save the last checkpoint. */
int es_consumer_print(struct es_consumer *c, const struct es_printer *p);
/* Writes out what was printed, and waits until the reader of a pipe has taken it. A signal cuts that short. */
int es_consumer_await_reader(struct es_consumer *c);
/* For a checkpoint of a partition of a group, or of the whole (0): lowers *position to the first event that is still in the pipe, and
 * takes those events out of `more`. Returns their number. */
uint64_t es_consumer_hold_back(struct es_consumer *c, uint32_t part, uint64_t *position,
                               struct esdb_subscription_counts *more);

/* ---- events that do not match (consumer_passed.c) ---- */

/* Saves the checkpoint from time to time if it holds back events before `position` that the filters have rejected. */
int es_consumer_save_passed(struct es_consumer *c, uint64_t position);

/* ---- links that start over (consumer_link.c). Both functions return ESDB_EINCOMPLETE for a strict consumer after a warning ---- */

/* Sets `link`, and warns if that was created again since the last run. Call before anything is written. */
int es_consumer_recall_link(struct es_consumer *c, const struct esdb_subscription_info *info);
/* Warns if it was created again before the event at this position. */
int es_consumer_check_link(struct es_consumer *c, uint64_t position);

/* ---- reports of the cursor (consumer_reports.c) ---- */

/* Like esdb_cursor_next() of `cursor`, but handles its reports. An event on which the selector fails is returned with
 * `failed_select`; if it is for this process, call es_consumer_pass_unselected(), which returns as es_consumer_next(). */
int es_consumer_read(struct es_consumer *c, struct esdb_event *e);
int es_consumer_pass_unselected(struct es_consumer *c, const struct esdb_event *e);

/* Returns a query for the selector's streams without its filters, which might start jq. It borrows from the selector. */
struct esdb_query es_streams_of_selector(const esdb_selector *selector);

/* If `may_be_overtaken`: warns of events that retention has removed after a checkpoint, unless that was done before. */
int es_consumer_check_removals(struct es_consumer *c);
/* Likewise for the checkpoint of one partition, or of the whole. */
int es_consumer_check_checkpoint(struct es_consumer *c, esdb_subscription *sub, uint64_t position);

/* Reads an event that has waited. Replaces *cursor, which may be NULL, and into which *e points. ESDB_END: it is no
 * longer visible. */
int es_consumer_read_again(struct es_consumer *c, uint64_t position, esdb_cursor **cursor, struct esdb_event *e);
/* Warns if it is retention that has removed such an event, once for all that went together. */
int es_consumer_miss(struct es_consumer *c, struct esdb_text stream_id, uint64_t version);

/* ---- parked events (consumer_parked.c) ---- */

#define ES_RETRY_IS_GONE "cannot be delivered again: the event was deleted" /* why it stays parked */

/* Returns whether parking an event writes to such a stream. */
bool es_follows_from_parking(struct esdb_text stream_id);
/* Parks an event, possibly one that was parked before. ESDB_END: it was erased, and is not parked. */
int es_consumer_record_parked(struct es_consumer *c, const struct esdb_parked *p);
/* Likewise for an event whose delivery has failed, which counts in `parked`. Without a checkpoint, only reports it. */
int es_consumer_park(struct es_consumer *c, const struct esdb_parked *p);
/* Reports and records an event that keeps failing, and is not parked. is_new: also says how to get past it. */
int es_consumer_report_failing(struct es_consumer *c, const struct esdb_parked *p, bool is_new);
/* Like es_consumer_record_parked(), for an event on which a jq program has failed before anybody could handle it. ESDB_END also
 * means that it is only reported, because it is a record that parking it would bring about again. */
int es_consumer_park_undelivered(struct es_consumer *c, const struct esdb_event *e, struct esdb_text reason);
/* Likewise for an event that es_consumer_print() has already counted and settled. Never returns ESDB_END. */
int es_consumer_park_unprinted(struct es_consumer *c, const struct esdb_event *e, struct esdb_text reason);
/* Call before it waits for another holder. */
int es_consumer_note_parked(struct es_consumer *c);
/* Call when it begins or takes partitions over. With ES_PARK_STOP, a standby must not overtake an event that was parked while it
 * waited, and one that `stays_stopped` must not overtake any: it says so, and sets *must_stop. Others warn once, and go on. */
int es_consumer_check_overtaking(struct es_consumer *c, bool *must_stop);
/* Records that a parked event was delivered again and is settled. */
int es_consumer_retried(struct es_consumer *c, uint64_t position);
/* Returns whether this process delivers the events of a stream. */
bool es_consumer_serves(const struct es_consumer *c, struct esdb_text stream_id);
/* Returns whether the cursor has passed events that may have to be retried. */
bool es_consumer_has_passed_retry(const struct es_consumer *c);
/* Returns whether the event that the cursor has just returned is left to its retry. */
bool es_consumer_awaits_retry(struct es_consumer *c, uint64_t position);
/* Reads a parked event for a retry. ESDB_END: it no longer exists. ES_UNSELECTED: it was parked because --select failed on it, and
 * the selector now rejects it. */
struct es_rereader;
int es_consumer_read_retry(struct es_consumer *c, struct es_rereader *reader, const struct esdb_parked *p,
                           struct esdb_event *e);

/* Takes the parked events that are delivered again. */
struct es_retry_taker {
    void *context;
    struct es_rereader *reader; /* borrowed */
    bool (*has_room)(void *context);
    int (*prepare)(void *context, const struct esdb_parked *p); /* before the event is read; may be NULL */
    int (*take)(void *context, const struct esdb_event *e);
};

/* Gives out, by position, the parked events before the cursor that must be delivered again, unless they are in flight. An event that
 * no longer exists stays parked. ESDB_PAUSED: there is no room, or es_consumer_must_pause(); the next call continues. */
int es_consumer_give_retries(struct es_consumer *c, const struct es_retry_taker *taker);
/* Like es_consumer_retried(), for all that were given out, which must be at most ES_MARKS_MAX. */
int es_consumer_retried_all(struct es_consumer *c);
/* Makes the next search for retries begin anew. */
void es_retries_rewind(struct es_retries *r);
void es_retries_release(struct es_retries *r);

/* ---- waiting events (consumer_queue.c) ---- */

/* Opens the queue if the options require one; replaces an existing one. */
int es_queue_open(struct es_consumer *c, const struct esdb_query *q);
void es_queue_close(struct es_consumer *c);
/* Like es_consumer_next(); in a group, also returns events that this process must not deliver. */
int es_queue_next(struct es_consumer *c, struct esdb_event *e);
bool es_queue_empty(const struct es_consumer *c); /* returns whether no event waits */
/* Adds new events to the queue while none are taken. ESDB_EINCOMPLETE: as in es_consumer_next(). */
int es_queue_look(struct es_consumer *c);
/* Returns whether events were dropped and not recorded yet. *full: no more can be remembered. */
bool es_queue_dropped(const struct es_consumer *c, bool *full);
/* Likewise for one partition of a group; 0: no group. */
bool es_queue_dropped_of(const struct es_consumer *c, uint32_t part);
/* Like esdb_subscription_save(), together with the dropped events of the partition if there are any. */
int es_queue_save(struct es_consumer *c, esdb_subscription *sub, uint32_t part, uint64_t position,
                  const struct esdb_subscription_counts *more, unsigned flags);
/* Forgets the dropped events of a partition, because another process delivers them. */
void es_queue_forget(struct es_consumer *c, uint32_t part);

/* ---- groups: shared by several processes (consumer_group.c); c->sub is the whole subscription ---- */

int es_group_open(struct es_consumer *c);
void es_group_close(struct es_consumer *c);
int es_group_next(struct es_consumer *c, struct esdb_event *e);
void es_group_settle(struct es_consumer *c, struct esdb_text stream_id, uint64_t position, bool counts);
int es_group_save(struct es_consumer *c);
/* Also takes and releases partitions. */
int es_group_save_when_due(struct es_consumer *c, int *timeout_ms);
/* Saves a partition (1 ..) if it is held, has nothing else to save, and its checkpoint is not after `position`. */
int es_group_save_passed(struct es_consumer *c, uint32_t part, uint64_t position);
/* After saving: finds the range in which settled events lie after the checkpoints of their partitions, and tests one of it. */
void es_group_find_repeats(const struct es_consumer *c, uint64_t *from, uint64_t *until);
bool es_group_repeats(const struct es_consumer *c, const struct esdb_event *e);
int es_group_finished(struct es_consumer *c);
int es_group_check_removals(struct es_consumer *c);
/* Returns whether this process must still deliver the event of a partition (1 ..) at this position. */
bool es_group_wants(const struct es_consumer *c, uint32_t part, uint64_t position);
/* Returns the position up to which the partition of a stream was read. It must be held. */
uint64_t es_group_position(const struct es_consumer *c, struct esdb_text stream_id);
/* Skips a dropped event, and the earlier ones of its partition. */
void es_group_pass(struct es_consumer *c, uint32_t part, uint64_t position);
void es_group_warned(struct es_consumer *c, uint32_t part);
/* Saves the positions up to `until`, without writing out what was printed: of all partitions, or of those with dropped
 * events. */
int es_group_save_until(struct es_consumer *c, uint64_t until, bool all);
/* Returns true once after each time that partitions must be released. Then call es_group_take_back() for the waiting
 * events, the newest first; if it returns true, the partition's next holder delivers the event. */
bool es_group_leaves(struct es_consumer *c);
bool es_group_take_back(struct es_consumer *c, struct esdb_text stream_id, uint64_t position);
/* Records that a parked event is delivered again. Its partition is not released before the event is settled. */
void es_group_retry(struct es_consumer *c, struct esdb_text stream_id);

#endif
