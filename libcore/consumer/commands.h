/* commands.h: runs commands for the events of a consumer (esdb-tail --exec).
 *
 *   take ---> given to a child ---> status 0, or "ok": handled
 *    ^                 |
 *    |                 +--- failed: the consumer decides on retries and parking (pull.h)
 *    +-- given back: the child of a loop ended before it answered, or everything stops
 *
 * Each worker is a client of the consumer, so the events of a stream stay in order. With a window above 1, lines that
 * were already written to a child cannot be taken back when an earlier event of their stream fails: the answers to them
 * are ignored, and they are delivered again.
 *
 * Lines that wait for a child are given back whenever an event is erased, and then read again (pull.h).
 *
 * A child runs in its own process group (Ctrl-C does not reach it), inherits no other descriptors and no blocked
 * signals, reads event lines from stdin, and shares our stdout (a loop: answers there). Its stderr is passed on to
 * ours. It is killed if this process dies; processes that it started itself are not.
 *
 * While this runs, SIGCHLD is blocked and handled here (children of other libraries are left alone), and SIGPIPE is
 * ignored. Only one can run per process. */
#ifndef ES_CONSUMER_COMMANDS_H
#define ES_CONSUMER_COMMANDS_H

#include "libcore/consumer/pull.h"

enum es_command_mode {
    ES_COMMAND_NONE,
    ES_COMMAND_EVENT, /* one child per event */
    ES_COMMAND_BATCH, /* one child per batch: a line per event on stdin, one status for all. After the last retry of a
                         batch, each of its events gets one attempt alone, to find those that fail */
    ES_COMMAND_LOOP,  /* a long-running child: reads event lines, answers "ok" or "fail [reason]", in order */
};

#define ES_INPUT_BYTES (64u << 20) /* maximum input of a worker, except for a single event */

/* Stands in for a consumer that is in another process. The functions correspond to those of pull.h. */
struct es_event_source {
    void *context;
    /* most: how many events the worker has room for; 0: only one that was fetched with its earlier ones. *fork: see
     * esdb_fork_of(). */
    int (*take)(void *context, uint64_t client, uint32_t most, struct es_delivery **out, struct esdb_event *e,
                uint64_t *fork);
    int (*answer)(void *context, struct es_delivery *d, enum esdb_handled said, const struct es_failure *why);
    void (*retry_batch)(void *context, struct es_delivery *d, uint64_t batch);
    /* *fd: becomes readable when there may be more events; -1: none. ESDB_END: finished. */
    int (*tend)(void *context, bool wants_more, int *timeout_ms, int *fd);
    uint64_t (*count_erasures)(void *context);
};

struct es_command_options {
    enum es_command_mode mode;
    uint32_t batch;      /* ES_COMMAND_BATCH: events per child at most, 1 .. 65536 */
    uint32_t window;     /* ES_COMMAND_LOOP: unanswered events per child, 1 .. 65536 */
    uint32_t workers;    /* concurrent children, 1 .. 128 */
    bool any_order;      /* even within a stream */
    bool park_stops;     /* stop when an event is parked: status 123 */
    int timeout_ms;      /* limit of an attempt; 0: none */
    int stop_timeout_ms; /* after a signal: time for children to finish, before SIGTERM and later SIGKILL */
    char *const *argv;   /* the command, terminated by NULL; borrowed */
    /* When children must be told to stop (es_monotonic_ms), called with c.context; may be NULL. */
    uint64_t (*stop_before)(void *context);
    const struct es_event_source *source; /* NULL: the consumer. Otherwise that has only options and `parked` */
};

/* The lanes and the limit of events in flight for these options. max_queue: --max-queue, 0: not given. */
uint32_t es_command_lanes(const struct es_command_options *o);
uint64_t es_command_in_flight(const struct es_command_options *o, uint64_t max_queue);

/* Checks the command and its placeholders, before the consumer is opened. Returns 0, or a status as below. */
int es_commands_check(struct esdb_consumer *t, const struct es_command_options *o);

/* Runs until c.o->stop is set or, with `once`, everything is done. 0 or a code of the consumer. *status: 0, or why it
 * stopped, after a message: 123 (park_stops), 124 (a child exited with 255), 126 and 127 (the command cannot be run, or
 * found), 2 (invalid placeholder in its arguments), 1 (the reader of our stdout is gone). */
int es_commands_run(struct esdb_consumer *t, const struct es_command_options *o, int *status);

#endif
