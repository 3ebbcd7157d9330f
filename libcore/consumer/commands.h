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

/* The lanes and the limit of events in flight for these options. max_queue: --max-queue, 0: not given. */
uint32_t es_command_lanes(const struct es_command_options *o);
uint64_t es_command_in_flight(const struct es_command_options *o, uint64_t max_queue);

/* Checks the command and its placeholders, before the consumer is opened. Returns 0, or a status as below. */
int es_commands_check(struct esdb_consumer *t, const struct es_command_options *o);

/* Runs until c.o->stop is set or, with `once`, everything is done. 0 or a code of the consumer. *status: 0, or why it
 * stopped, after a message: 123 (ES_PARK_STOP), 124 (a child exited with 255), 126 and 127 (the command cannot be run, or
 * found), 2 (invalid placeholder in its arguments), 1 (the reader of our stdout is gone).
 *
 * With a source, the events come from there, and `t` has only its options and an empty `flight`. */
int es_commands_run(struct esdb_consumer *t, const struct es_command_options *o, const struct es_event_source *source,
                    int *status);

#endif
