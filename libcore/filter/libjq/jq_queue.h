/* jq_queue.h: sends lines to a jq program in batches, and returns the answers one at a time, in order.
 *
 *   add --> open batch --send--> up to ES_JQ_IN_FLIGHT batches in jq --next--> answers
 *
 * An entry has a line of JSON, and a note: bytes of the caller, which come back with the answer. An entry without a line only
 * keeps its place among the others.
 *
 *   es_jq_queue_put_event(q, e);
 *   es_buffer_add(&q->open.notes, &note, sizeof note);
 *   es_jq_queue_add(q, e->position, err);
 *   es_jq_queue_run(q, is_last, take, context, err);
 *
 * Errors are those of jq_child.h. After one, the queue only fails, so no entry is lost unnoticed. */
#ifndef ES_FILTER_LIBJQ_JQ_QUEUE_H
#define ES_FILTER_LIBJQ_JQ_QUEUE_H

#include "libcore/filter/libjq/jq_child.h"
#include "libcore/filter/native/predicate.h"

struct es_pruner;

/* When the lines in jq are sent again, each by itself, so that only the one that is to blame fails. */
enum es_jq_retry {
    ES_JQ_RETRY_FAULTS,  /* if libjq aborts or faults, which is then no error of the queue; exceeding a limit is one */
    ES_JQ_RETRY_CRASHES, /* also if jq exceeds a limit */
};

struct es_jq_entries {
    struct es_buffer lines, notes;
    struct es_buffer entries; /* see jq_queue.c */
    uint32_t asked;           /* entries with a line */
    size_t whole_size;        /* transforming: of the events before they were pruned */
};

/* Zero-initialized, except for the first five members, whose texts are borrowed: jq is started again after a crash. */
struct es_jq_queue {
    struct esdb_text program;
    struct es_jq_options options;
    enum es_jq_retry retry;
    bool takes_events; /* all lines come from es_jq_queue_put_event() */
    bool follows;      /* as in event_doubt.h */

    struct es_jq_entries open;        /* the batch being filled */
    uint64_t asked;                   /* lines that were sent */
    struct esdb_jq_failures failures; /* of the answers that were given */

    struct es_pruner *pruner; /* owned; NULL: not needed yet */
    struct es_jq *jq;         /* owned; NULL: not running */
    struct es_jq_entries sent[ES_JQ_IN_FLIGHT];
    unsigned first, count;        /* the batches in use, a ring */
    size_t given;                 /* entries of the oldest one that were returned */
    struct es_jq_results results; /* for it, or for its current line */
    uint32_t result;              /* the next of these */
    bool is_one_by_one;           /* none of the sent batches is in jq: each line goes there when it is its turn */
    struct es_buffer copy;        /* of lines that may be needed again, for jq */
    char crash[512];              /* the reason of the last one, or the last doubt */
    bool ignores_rounding;        /* set once there is no more to say, or by a caller that sees to it itself */
    bool libjq_keeps_numbers;     /* known only after the first large number */
    bool has_told_mixed_types;    /* they are told once, except to a follower */
    int failed;                   /* the first error */
};

/* Valid until the next call on the queue. */
struct es_jq_reply {
    uint64_t position;
    struct esdb_text note; /* not aligned */
    bool was_asked;        /* the entry has a line; the rest is about that */
    bool was_alone;        /* it had jq to itself, which may have taken as long as a batch */
    bool is_native;        /* the helper did without libjq */
    bool has_crashed;      /* and jq did not survive it: ES_JQ_FAILED */
    enum es_jq_verdict verdict;
    struct esdb_text failure;     /* why it failed */
    struct esdb_text mixed_types; /* as in jq_wire.h; absent: none */
    uint32_t output_count;        /* transforming: lines of `output` */
    struct esdb_text output;
};

/* Starts jq before the first line needs it, to report errors in the program. */
int es_jq_queue_start(struct es_jq_queue *q, struct esdb_error *err);

/* Ends jq and forgets all entries. The queue can be used again. */
void es_jq_queue_release(struct es_jq_queue *q);

/* Writes the line for an event, with only what the program can read. es_jq_queue_add() reports a lack of memory. */
void es_jq_queue_put_event(struct es_jq_queue *q, const struct esdb_event *e);

/* Returns how the installed libjq prints numbers. Starts a helper. */
enum es_numbers es_jq_ask_about_numbers(void);

/* Returns about how long the line of a whole event is. */
size_t es_jq_whole_size(const struct esdb_event *e);

/* Makes an entry of what was written to q->open.lines and q->open.notes since the last one, and checks these buffers. */
int es_jq_queue_add(struct es_jq_queue *q, uint64_t position, struct esdb_error *err);

/* The output of a batch is limited, so pruning must not put more events into one that has output. */
static inline bool es_jq_queue_is_full(const struct es_jq_queue *q) {
    return q->open.lines.len >= ES_JQ_BATCH_SIZE || q->open.whole_size >= ES_JQ_BATCH_SIZE;
}

/* ---- for a caller that is given its events ---- */

/* Sends the open batch if it is full, and passes on as many answers as that takes. `all`: sends it anyway, and passes on
 * all answers. A result of `take` other than 0 is returned at once. */
typedef int (*es_jq_take)(void *context, const struct es_jq_reply *reply, struct esdb_error *err);
int es_jq_queue_run(struct es_jq_queue *q, bool all, es_jq_take take, void *context, struct esdb_error *err);

/* ---- for a caller that reads ahead ---- */

/* Returns whether there is nothing that es_jq_queue_next() could return. */
static inline bool es_jq_queue_is_empty(const struct es_jq_queue *q) {
    return q->count == 0 && q->failed == 0;
}

/* Returns whether another batch can be sent, and is worth it because the next answer would have to be waited for. */
bool es_jq_queue_has_room(const struct es_jq_queue *q);

/* Sends the open batch, if it has entries, without waiting. There must be room. */
int es_jq_queue_send(struct es_jq_queue *q, struct esdb_error *err);

/* Returns the next answer of the oldest batch. ESDB_END: that batch is finished. The queue must not be empty. */
int es_jq_queue_next(struct es_jq_queue *q, struct es_jq_reply *out, struct esdb_error *err);

/* Turns the last answer into a failure, and counts it. `why` is borrowed. */
void es_jq_queue_fail(struct es_jq_queue *q, struct es_jq_reply *r, struct esdb_text why);

#endif
