/* tail_calls.h: esdb-tail --exec on a store at an address. The served tool (tail_served.c) is the consumer: it decides
 * on order, retries, parking and checkpoints. The client runs the commands, and calls it through its control pipe.
 *
 * Each call is a packet with a record. Only CALL_TAKE and CALL_ASK are answered, so outcomes travel with the next of them. */
#ifndef CMD_TAIL_CALLS_H
#define CMD_TAIL_CALLS_H

#include "cmd/remote/remote_run.h"
#include "cmd/tail/tail.h"

enum cmd_call {
    CALL_TAKE = 't',        /* worker, the most events. Answered by a RUN_EVENT for each, and RUN_STATE */
    CALL_ASK = 's',         /* answered by RUN_STATE */
    CALL_ANSWER = 'a',      /* worker, position, enum esdb_handled, exit status, reason, the end of standard error */
    CALL_RETRY_BATCH = 'b', /* worker, position, number of the batch */
    CALL_QUIT = 'q',        /* the exit status of the commands */
};

/* RUN_CALLS: the store's id as text, for --output cloudevents. Servers that refuse that option with --exec send none.
 * RUN_EVENT: attempts, batch, fork (esdb_fork_of), then the members of struct esdb_event in their order.
 * RUN_STATE: 1 if it answers a call and 0 if it is news, enum cmd_call_state, the number of events parked, the
 * milliseconds after which taking is worth another try, es_follower_count_erasures(). */
enum cmd_call_state { CALLS_GO_ON, CALLS_FINISHED, CALLS_STOP };

/* In the client (tail_caller.c): runs commands until the served tool is finished. `take`: gets all packets that are not
 * about calls. Returns 0, or the result of cmd_run_next() if the run is over. */
int cmd_tail_call(struct tail *t, struct cmd_run *run, void (*take)(void *context, const struct sv_packet *p),
                  void *context);

#endif
