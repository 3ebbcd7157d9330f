/* remote_run.h: has the server run this tool. See README.md. Codes and messages as in remote_http.h. */
#ifndef CMD_REMOTE_RUN_H
#define CMD_REMOTE_RUN_H

#include "cmd/remote/command_record.h"
#include "cmd/remote/remote_http.h"

/* For cmd_open_store(): does all of the tool's work, and exits with its status. Returns a status, after a message, if the
 * server did not see it through. `changes`: it may change the store, and so is not repeated. */
int cmd_run_remotely(bool changes);

/* For a tool that sends its files as standard input, and may do so in parts: has the server run it once, and returns the exit
 * status. `result` may be NULL; it is replaced by the text of RUN_RESULT. */
int cmd_run_with_input(bool changes, struct esdb_text input, struct es_buffer *result);

/* Returns whether cmd_run_remotely() is possible for the tool. */
bool cmd_can_run_remotely(void);

/* NULL, or called before the first output. */
extern void (*cmd_before_remote_output)(void);

/* Set by a tool that prints samples without end. If it loses its server, it waits for it and is run again. */
extern bool cmd_remote_run_is_endless;

/* ---- the steps, for esdb-tail ---- */

/* All zero at first. */
struct cmd_run {
    struct cmd_connection down, up;
    char id[RUN_ID_SIZE]; /* "": not known yet */
    unsigned token;       /* the generation that the server has */
    int ended;            /* the result of the response, once it is over */
    int status;           /* the tool's exit status, after ESDB_END */
    bool has_output;
    bool at_once;             /* set by the caller: cmd_prefers_next_address() */
    bool was_declined;        /* because of that, or of MAY_MOVE */
    struct es_buffer *result; /* NULL, or gets RUN_RESULT */
    size_t input_size;        /* set by the caller if it is going to send so many bytes with cmd_run_input() */
    unsigned misses;          /* runs in a row that were given up because requests reached only other servers */
    struct esdb_error err;
};

/* Starts the tool at the address in use, with these packets and a description of the client's surroundings. */
int cmd_run_begin(struct cmd_run *r, struct esdb_text request);

/* Returns the next packet, which is valid until the next call. ESDB_PAUSED: none has come within wait_ms, or a signal has.
 * ESDB_END: the tool has exited. */
int cmd_run_next(struct cmd_run *r, int wait_ms, struct sv_packet *out);

/* Carries out a packet with output, a message or the condition of --seen; ignores others. Exits if that fails. */
void cmd_run_show(struct cmd_run *r, const struct sv_packet *p);

/* These do nothing if the tool has exited. The first sends all bytes to its control pipe. The second sends what fits into its
 * standard input, and advances *bytes; len 0 ends the input. The third sends SIGTERM. */
int cmd_run_control(struct cmd_run *r, struct esdb_text bytes);
int cmd_run_input(struct cmd_run *r, struct esdb_text *bytes);
int cmd_run_stop(struct cmd_run *r);

/* Returns whether the tool's status says that this node is of no use, while another address has not been tried. */
bool cmd_run_may_move(const struct cmd_run *r, const struct cmd_attempts *a);

/* Returns whether a load balancer keeps requests from their runs, so that another run would not help. */
bool cmd_run_is_out_of_reach(const struct cmd_run *r);

void cmd_run_release(struct cmd_run *r);

#endif
