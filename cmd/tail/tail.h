/* tail.h: follows streams for esdb-tail, once its options are known. */
#ifndef CMD_TAIL_H
#define CMD_TAIL_H

#include "cmd/common/cmd.h"
#include "cmd/select/link_option.h"
#include "libcore/consumer/follower.h"

/* The parsed command line, and how far following has come. */
struct tail {
    esdb *db; /* NULL: the store is at an address */
    struct esdb_query q;
    uint64_t last;  /* number of past events, if from_last */
    bool from_last; /* begin with the last events, not at `from` */
    struct es_from from;
    bool has_from;
    bool until_end;
    bool heartbeat;
    uint64_t heartbeat_ms;
    const char *cursor_file; /* NULL: none */
    bool has_cursor;
    struct esdb_bookmark saved;  /* what the file has, if has_cursor */
    bool is_stuck;               /* the file does not pass damage, a doubt, or an event that cannot be upcast, */
    struct esdb_bookmark stuck;  /* and stays here */
    bool has_used_limit;         /* an event has counted towards --limit, so another run cannot take this one's place */
    uint64_t unchecked_start_us; /* the time at which it began, until a person has got any hint about that */
    uint64_t waited_since_us;    /* for a node that was out of touch; 0: it has not */
    bool has_failed_select;
    int status;

    const struct es_pipe *pipe; /* NULL: the output is no pipe, or no progress depends on it */
    struct es_untaken untaken;  /* for the cursor file */

    struct es_follower_options o; /* for a command, or a named subscription */
    bool executes;

    /* a named subscription */
    const char *name; /* NULL: none */
    /* That of the unit, which replaces `name` unless a subscription has that. NULL: there is no such choice. */
    const char *instance;
    bool if_free, exit_status, acks_by_stdin, pull;
    bool is_stopping; /* the service manager was told that the process ends */
    bool stands_by;   /* and that another process holds the subscription */
    bool may_leave;   /* a thread watches the node: cmd_tail_leave_with_node() */
    uint64_t printed; /* events not written out yet: at most --max-queue */
    uint64_t total;   /* events that were printed */
    uint64_t demand;  /* events that --pull may still print */

    struct es_follower *follower; /* borrowed, once it delivers */
    bool has_parked;              /* in this or an earlier delivery of the process */
};

/* Returns whether the tool waits for new events. */
static inline bool cmd_tail_follows(const struct tail *t) {
    return !t->until_end && !t->o.consume.once;
}

/* Makes the choice between `name` and `instance`. */
static inline void cmd_tail_choose_name(struct tail *t, bool name_exists) {
    if (!name_exists)
        t->name = t->o.consume.name = t->instance;
    for (struct cmd_given *g = cmd_first("name"); g; g = cmd_next(g)) /* for the server */
        g->value = t->name;
    t->instance = NULL;
}

/* ---- the options of --exec (exec_options.c) ---- */

/* Takes them, and the command after "--" (args->count is then the number of the other operands). Exits 2 if they cannot be
 * combined, or lack --exec and --exec-loop. */
void cmd_exec_options(struct tail *t, struct cmd_args *args);

/* In place of cmd_print_begin(): what would be printed becomes the input of the command (exec_format.c). */
void cmd_exec_format_begin(struct tail *t);

/* ---- --cursor-file (tail_cursor.c). Functions return 0, or an exit status after a message ---- */

#define TAIL_CURSOR_ROOM 256

/* Returns the bookmark of the cursor's position, or of an earlier one since it began. */
struct esdb_bookmark cmd_tail_bookmark(esdb *db, esdb_cursor *cursor, uint64_t position);

/* *found: the file exists, and *out is set. In a served tool, the client has the file. */
int cmd_tail_cursor_load(esdb *db, const char *path, bool *found, struct esdb_bookmark *out);
int cmd_tail_cursor_save(esdb *db, const char *path, const struct esdb_bookmark *b);

/* The same for the file's text. */
int cmd_tail_cursor_read(const char *path, char text[TAIL_CURSOR_ROOM], bool *found);
int cmd_tail_cursor_write(const char *path, struct esdb_text text);

/* In a served tool: tells the client where to continue if the connection is lost after the output so far. That is not
 * possible after an error, which the next run would not know of. */
void cmd_tail_send_bookmark(esdb *db, esdb_cursor *cursor, uint64_t position, bool can_continue);

/* The same for a subscription, which continues at its checkpoint: the bookmark only lets the next run notice that the store has lost
 * events. */
void cmd_tail_send_history(esdb *db, uint64_t position);

/* Call before a follower delivers an event. It tells the client of a served tool whether, and in which history, it can continue. */
void cmd_tail_announce_event(struct tail *t, uint64_t position);

/* ---- progress that waits for the reader of a pipe (tail_pipe.c) ---- */

/* Takes over standard output if it is a pipe, and otherwise returns NULL. may_idle: the tool must also stop if the reader goes away
 * with nothing left to read, until cmd_pipe_expect_end(). */
const struct es_pipe *cmd_pipe_begin(bool may_idle);
void cmd_pipe_expect_end(void);

/* The same in a served tool. What earlier runs have left in the client's pipe counts as printed. */
const struct es_pipe *cmd_pipe_begin_served(void);

/* In the client: adds the packet that answers RUN_ASK_UNREAD. */
void cmd_pipe_answer(struct esdb_text question, struct es_buffer *answer);

bool cmd_pipe_is_cut(void);          /* some output was not written, and no more will be */
bool cmd_pipe_has_lost_reader(void); /* that has stopped the tool, which must end by SIGPIPE */

/* ---- following ---- */

/* For the service manager. */
#define TAIL_FOLLOWING "READY=1\nSTATUS=following"
#define TAIL_STANDING_BY "READY=1\nSTATUS=standing by: another process holds the subscription"

/* Does all the work for a store at an address. Returns an exit status, after the messages. */
int cmd_tail_remote(struct tail *t);

/* Follow streams without a name, or a named subscription. Return an exit status, after the messages. */
int cmd_tail_follow(esdb *db, struct tail *t);

/* Returns an exit status, which is 0 unless --strict refuses a warning that was given. */
int cmd_tail_check_doubts(void);

/* With --strict, waits for --jq, so that a doubt about this event is known before the next one is read. */
void cmd_tail_print_event(struct cmd_out *out, const struct esdb_event *e);
int cmd_tail_named(esdb *db, struct tail *t);

/* As es_follower_run_commands(); for a served tool, its client runs the commands (tail_served.c). */
int cmd_tail_run_commands(struct tail *t, struct es_follower *f);

/* Follows the subscription with --ack stdin or --pull. Returns whether standard input has ended. */
bool cmd_tail_read_answers(struct tail *t, struct es_follower *f);

/* ---- the node, in a replicated store (tail_node.c) ---- */

/* Call before the first read. Returns 0, or an exit status after a message. */
int cmd_tail_await_node(esdb *db, struct tail *t);

/* Call before waiting; it may lower the time-out. If the node lacks its daemon or its leader, this says so; or, with `may_leave` and
 * a client that has another address, it ends the process. */
void cmd_tail_watch_node(esdb *db, bool may_leave, int *timeout_ms);

/* The same with `may_leave`, from now on and in a thread, because saving a checkpoint waits for the node. False: the client has no
 * other address, or the thread cannot be started. */
bool cmd_tail_leave_with_node(esdb *db);

/* ---- the lease, in a replicated store (tail_lease.c) ---- */

#define TAIL_CLAIM_ROOM 48

/* In a served tool: tells the client the claim of a subscription that has a lease, and returns the one that it has sent back. */
void cmd_lease_send_claim(esdb_subscription *held);
struct es_claim cmd_lease_given_up(void);

/* For es_consumer_hooks.keep_lease, with a struct tail. */
int cmd_lease_keep(void *tail, const esdb_subscription *held, struct esdb_error *err);
/* For es_command_options.stop_before. */
uint64_t cmd_lease_until(void);
/* Stops keeping the lease. Returns `status`, or 6 after a message if the lease was lost. */
int cmd_lease_end(const struct tail *t, int status);

/* Returns whether the delivery stops only because the lease has run out, and may begin again. */
bool cmd_lease_has_lapsed(void);

/* Replaces cmd_lease_end() in that case. Withdraws the request to stop, and waits until the follower's progress is saved.
 * False: a signal has come meanwhile. */
bool cmd_lease_begin_again(const struct tail *t, struct es_follower *f);

/* Call before an event is printed, and when all output is written. Exits if output is pending at the end of the lease. */
void cmd_lease_note_output(bool is_pending);

#endif
