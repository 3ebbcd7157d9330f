/* delivery.h: what a program tells a consumer, and hears from it, beyond esdb/consume.h. The tools get it
 * through consumer/follower.h. */
#ifndef ES_CONSUMER_DELIVERY_H
#define ES_CONSUMER_DELIVERY_H

#include "libcore/consumer/untaken.h"
#include "libcore/esdb.h"
#include "libcore/subscription/park_mode.h"

#define ES_CONSUMER_SLICE_MS 1000 /* maximum wait, in case a signal arrives between checking and waiting */
#define ES_BACKOFF_MAX_MS 60000   /* unless a program says otherwise */

#define ES_NOT_WRITTEN (-20000) /* a code of write_out() and print(): the program has reported the failure */

/* Limits the timeout to `rest`, or to the time from now until `due_ms`. */
static inline void es_wait_at_most(int *timeout_ms, uint64_t rest) {
    if ((uint64_t)*timeout_ms > rest)
        *timeout_ms = (int)rest;
}

static inline void es_wait_until(int *timeout_ms, uint64_t now_ms, uint64_t due_ms) {
    if (due_ms != UINT64_MAX)
        es_wait_at_most(timeout_ms, due_ms > now_ms ? due_ms - now_ms : 0);
}

/* Any of them may be NULL. */
struct es_consumer_hooks {
    void *context;
    int (*write_out)(void *context); /* runs before a checkpoint is saved; an error prevents this, and is returned */
    void (*stand_by)(void *context, int *timeout_ms); /* runs in each round while waiting for another holder */
    void (*alive)(void *context, int *timeout_ms);    /* runs in each round while delivering, for a watchdog */
    /* Runs once the subscription is held or joined, if it has a lease to keep. */
    int (*keep_lease)(void *context, const esdb_subscription *held, struct esdb_error *err);
    void (*parked)(void *context); /* runs after an event was parked that a retry could deliver */
};

/* What to do if events arrive faster than they are taken. */
struct es_queue_options {
    enum es_overflow {
        ES_OVERFLOW_BLOCK,
        ES_OVERFLOW_DROP_OLDEST,
        ES_OVERFLOW_DROP_NEWEST,
        ES_OVERFLOW_ERROR
    } overflow;
    uint64_t max;     /* maximum number of waiting events */
    uint64_t warn_at; /* 0: never */
};

/* What follows when an event is parked. */
struct es_parking {
    enum es_parking_origin {
        ES_PARKING_RECALLED, /* opening sets `mode` to that of the subscription */
        ES_PARKING_GIVEN     /* the subscription saves `mode` */
    } origin;
    enum es_park_mode mode;
    bool stays_stopped; /* with ES_PARK_STOP: it takes no events over while others are parked */
    const char *store;  /* as the advice to park an event names it; NULL: by its path */
};

/* Why the subscription cannot be followed as requested. */
enum es_refusal { ES_NOT_REFUSED, ES_REFUSED_ABSENT, ES_REFUSED_SELECTOR, ES_REFUSED_PARTS, ES_REFUSED_HELD };

/* Why an attempt failed. */
struct es_failure {
    struct esdb_text reason, stderr_tail;
    int exit_status; /* -1: none */
};

/* Where events go that count as processed once they are written out. The context is that of the hooks. */
struct es_printer {
    int (*print)(void *context, const struct esdb_event *e);
    size_t (*count_unwritten)(void);    /* bytes */
    bool (*is_blocked)(int timeout_ms); /* waits for the reader; true: it still accepts nothing */
};

/* ---- commands (commands.h) ---- */

enum es_command_mode {
    ES_COMMAND_NONE,
    ES_COMMAND_EVENT, /* one child per event */
    ES_COMMAND_BATCH, /* one child per batch: a line per event on stdin, one status for all. After the last retry of a
                         batch, each of its events is tried alone, to find those that fail */
    ES_COMMAND_LOOP,  /* a long-running child: reads event lines, answers "ok" or "fail [reason]", in order */
};

#define ES_INPUT_BYTES (64u << 20) /* maximum input of a worker, except for a single event */

/* What a command gets for an event in place of its line of JSON. The texts are valid until the next event is formatted. */
struct es_formatted {
    struct esdb_text header;  /* comes before the first event of each child */
    struct esdb_text text;    /* empty: the event is handled without the command */
    struct esdb_text failure; /* if not empty, the event is parked for this reason, and `text` is ignored */
};

struct es_command_options {
    enum es_command_mode mode;
    uint32_t batch;      /* ES_COMMAND_BATCH: events per child at most, 1 .. 65536 */
    uint32_t window;     /* ES_COMMAND_LOOP: unanswered events per child, 1 .. 65536 */
    uint32_t workers;    /* concurrent children, 1 .. 128 */
    bool any_order;      /* even within a stream */
    bool reshapes;       /* format() gives something else than whole events in JSON */
    int timeout_ms;      /* limit of an attempt; 0: none */
    int stop_timeout_ms; /* after a signal: time for children to finish, before SIGTERM and later SIGKILL */
    char *const *argv;   /* the command, terminated by NULL; borrowed */
    /* Returns when children must be told to stop (es_monotonic_ms); may be NULL. */
    uint64_t (*stop_before)(void);
    /* Returns 0, or an exit status after a message, which stops everything. May be NULL, and must be for a loop. */
    int (*format)(const struct esdb_event *e, struct es_formatted *out);
};

/* An event for a worker. */
struct es_taken_event {
    struct esdb_event event;
    uint32_t attempts;
    uint64_t batch; /* as in struct es_delivery */
    uint64_t fork;  /* see esdb_fork_of() */
};

/* Stands in for a consumer that is in another process. The functions correspond to those of consumer/follower.h. */
struct es_event_source {
    void *context;
    /* most: how many events the worker has room for; 0: only one that was fetched with its earlier ones. */
    int (*take)(void *context, uint64_t client, uint32_t most, struct es_taken_event *out);
    void (*answer)(void *context, uint64_t client, uint64_t position, enum esdb_handled said,
                   const struct es_failure *why);
    void (*retry_batch)(void *context, uint64_t client, uint64_t position, uint64_t batch);
    int (*prepare_wait)(void *context, bool wants_more, int *timeout_ms, int *fd); /* ESDB_END: finished */
    uint64_t parked, erasures; /* the functions keep these up to date */
};

#endif
