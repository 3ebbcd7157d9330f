/* remote_http.h: requests to the address in use (addresses.h), with a token if there is one.
 *
 * Functions return 0 or a code, with a message in *err that replaces an earlier one. Two codes invite another attempt:
 * ESDB_EUNAVAILABLE: the server did nothing. ESDB_EUNKNOWN: it may have carried out the request. */
#ifndef CMD_REMOTE_HTTP_H
#define CMD_REMOTE_HTTP_H

#include "cmd/config/addresses.h"
#include "serve/wire/packets.h"

/* The size that requests keep to where they can. nginx refuses more than 1 MiB by default; the rest is for expectations and options. */
#define CMD_BODY_BYTES 1000000u

/* A helper process with its connection. All zero: not started yet. */
struct cmd_connection {
    pid_t pid;
    int fd; /* readable when cmd_request_continue() has something to do */
    struct sv_packets from_helper;

    /* Of the current request. */
    struct sv_packets body; /* of the response, as far as it has come */
    unsigned status;        /* 0: not known yet */
    size_t sent;            /* the size of its body */
    bool is_running, may_act;
    bool is_too_large;             /* for a proxy */
    uint64_t silence_ms, heard_ms; /* the longest wait for a sign of the server, and the time of the last one */
};

void cmd_connection_close(struct cmd_connection *c); /* it can be used again */

/* Starts a request: a POST, or a GET if body.at is NULL. `target` follows the store's URL. */
int cmd_request_begin(struct cmd_connection *c, const char *target, struct esdb_text body, uint64_t silence_ms,
                      struct esdb_error *err);

/* Waits up to wait_ms, or until a signal comes, for more of the response. ESDB_END: it is complete, and a success. */
int cmd_request_continue(struct cmd_connection *c, int wait_ms, struct esdb_error *err);

/* Makes a whole request. */
int cmd_request(struct cmd_connection *c, const char *target, struct esdb_text body, uint64_t silence_ms,
                struct esdb_error *err);

/* Adds "&NAME=VALUE" to a target, percent-encoded. */
void cmd_target_add(struct es_buffer *target, const char *name, struct esdb_text value);

/* Returns a number that changes whenever requests begin to carry a new token. */
unsigned cmd_token_generation(void);

/* Sets *err to a message after the address. Returns `code`. */
int cmd_remote_fail(struct esdb_error *err, int code, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* For a success that lacks its content: a response that is cut within its headers looks like one. Returns ESDB_EUNKNOWN. */
int cmd_remote_incomplete(struct esdb_error *err);

/* Sets *err to what a problem document says. 0: the text is something else. */
int cmd_remote_problem(struct esdb_text text, struct esdb_error *err);

#endif
