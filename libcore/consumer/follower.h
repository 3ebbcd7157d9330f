/* follower.h: a consumer as esdb-tail needs it: with a queue, with commands, and also without a subscription.
 *
 *   open -> print                                         events are processed once written out
 *        -> run_commands                                  child processes answer them
 *        -> take, answer, prepare_wait ... is_finished    the program has a loop of its own
 *   then state, save_last, close
 *
 * The follower keeps its first failure, which es_follower_state() shows. After it no more events are taken, but answers still
 * count. Not thread-safe. */
#ifndef ES_CONSUMER_FOLLOWER_H
#define ES_CONSUMER_FOLLOWER_H

#include "libcore/consumer/delivery.h"
#include "libcore/subscription/lease.h"

struct es_follower_options {
    struct esdb_consume_options consume;
    esdb_cursor *cursor; /* borrowed; to be read instead of a subscription, without saving progress */
    struct es_consumer_hooks hooks;
    struct es_claim given_up; /* as in struct es_consumer */
    uint64_t limit;           /* likewise */
    struct es_command_options command;
    struct es_queue_options queue; /* its `max` also limits the events without an answer; */
    bool has_queue_max;            /* for commands only if this is set */
    uint64_t backoff_max_ms;
    struct es_parking parking;
    bool ignores_archives; /* as in struct es_consumer */
    bool is_dry_run;       /* es_follower_print() shows what waits, and nothing is held or saved; needs `once` */
    bool is_verbose;       /* tell of each failed attempt */
};

/* Pointers are valid until the follower is closed. */
struct es_follower_state {
    int failure; /* 0: none */
    const struct esdb_error *err;
    bool is_stuck;           /* the failure is damage, or an event that cannot be upcast, which it does not pass */
    enum es_refusal refusal; /* why opening has failed */
    esdb_subscription *sub;  /* NULL: none */
    esdb_cursor *cursor;     /* NULL: it has not begun to follow */
    const char *selector;    /* JSON, of a subscription that it follows */
    bool has_stopped;        /* at an event that it has parked with ES_PARK_STOP, or given up with `once` */
    uint64_t settled, parked, unselected, unanswered;
    uint64_t unselected_earlier; /* failures of the selector that the cursor counts, and an earlier run has reported */

    /* Without a subscription. */
    uint64_t position; /* everything before it is settled */
    int passed_code;   /* the first report of the cursor that it has passed; 0: none */
};

struct es_follower;

/* Finds or creates the subscription and becomes its holder, as esdb_consumer_open() does. `o` is borrowed. NULL: no memory. */
struct es_follower *es_follower_open(esdb *db, const struct es_follower_options *o);
void es_follower_close(struct es_follower *f); /* does not save the checkpoint */

struct es_follower_state es_follower_state(const struct es_follower *f);

/* Saves the last checkpoint and the answers after it, unless the failure forbids it. After an overflow, what is printed and not
 * written out may never be read, and does not count. Returns 0, or a failure of its own. */
int es_follower_save_last(struct es_follower *f, struct esdb_error *err);

/* Tries again if the last attempt to save has failed, and saves what was written out if printing has ended with ESDB_EUNAVAILABLE.
 * That is safe even without a lease, because the checkpoint is rejected if another process has taken over. If it fails, the
 * unsaved events are delivered once more. */
void es_follower_retry_saving(struct es_follower *f);

/* For the write_out() hook: parks an event that was given to the program, which then could not print it. Like an event on which
 * the selector fails, it counts neither as delivered nor in `parked` of the state. The hook must return an error of this
 * function, and try the event again when it is next called. */
int es_follower_park_unprinted(struct es_follower *f, const struct esdb_event *e, struct esdb_text reason);

/* Call before printing into a pipe: an event then counts as written out only when the reader has taken it. NULL: no pipe. */
void es_follower_use_pipe(struct es_follower *f, const struct es_pipe *pipe);

/* ---- until it is stopped, fails or, with `once` or a limit, is finished ---- */

void es_follower_print(struct es_follower *f, const struct es_printer *p);

/* These return 0, or an exit status after a message, as in consumer/commands.h. The first only checks the command. The last
 * takes the events from a source, and sets *rc to its failure. */
int es_follower_check_command(const struct es_follower_options *o);
int es_follower_run_commands(struct es_follower *f);
int es_follower_run_commands_for(const struct es_follower_options *o, const struct es_event_source *source, int *rc);

/* Returns whether a script among the arguments has a placeholder whose value is chosen by whoever appends. It then sets the names
 * of the first such one, and of the variable with the same value. */
bool es_find_placeholder_in_script(char *const *argv, const char **name, const char **variable);

/* ---- for a program's own loop. A client is any number but 0 ---- */

/* Gives the client its next event, which is valid until the next call. joins: it must fit into one batch with the event that
 * was taken last, with no answer in between. False: none for now. */
bool es_follower_take(struct es_follower *f, uint64_t client, bool joins, struct es_taken_event *out);

/* As in consumer/pull.h. They do nothing unless the client holds the event; the first returns whether it did. */
bool es_follower_answer(struct es_follower *f, uint64_t client, uint64_t position, enum esdb_handled said,
                        const struct es_failure *why);
void es_follower_retry_batch(struct es_follower *f, uint64_t client, uint64_t position, uint64_t batch);

/* Returns the position of the oldest event without an answer that has this position or this id; UINT64_MAX: none. */
uint64_t es_follower_find(const struct es_follower *f, uint64_t position, struct esdb_text event_id);

/* Calls write_out(). settles: then all events that were taken count as handled, or in a pipe those that its reader has taken. For
 * that, call the second function for each event that client 1 has printed, and the third at the end, where it waits for the reader. */
void es_follower_write_out(struct es_follower *f, bool settles);
void es_follower_note_printed(struct es_follower *f, uint64_t position);
void es_follower_await_reader(struct es_follower *f);

/* Does what is due, and lowers *timeout_ms to the time until the next call. Returns a descriptor that becomes readable when
 * there may be more events, if they are wanted and can come; otherwise -1. */
int es_follower_prepare_wait(struct es_follower *f, bool wants_more, int *timeout_ms);

/* Returns whether the event at this position is on record as failing. */
bool es_follower_is_failing(struct es_follower *f, uint64_t position);
/* Returns whether more events must be taken to get to this position, and makes room for them, even beyond the limit of the queue. */
bool es_follower_approach(struct es_follower *f, uint64_t position);

/* Call when no event could be taken. True: with `once`, or at the end of the cursor's range, all were answered. */
bool es_follower_is_finished(struct es_follower *f);

/* Returns a number that changes whenever an event is erased: events that were taken and not handed over must be given back. */
uint64_t es_follower_count_erasures(struct es_follower *f);

#endif
