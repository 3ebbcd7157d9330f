/* child.h: runs a tool in a child process and relays its output, for a route (tool.c) or for the same tool on another host
 * (tools/runs.c).
 *
 * Neither a runaway program nor a crash affects the server, and no shell is involved. The pipe stops the tool while the client is
 * behind; if the client goes away, the tool is killed. */
#ifndef SV_RUNNER_CHILD_H
#define SV_RUNNER_CHILD_H

#include "serve/http/request.h"
#include "serve/wire/run_protocol.h"

/* How the output becomes an answer. Both run on a worker. */
struct http_relay {
    /* Takes what it can of `output`, after each read and each time-out. False: the answer is a problem. */
    bool (*pass_on)(struct http_request *r, bool has_ended);
    /* `how` is from waitpid(); `messages` is the beginning of standard error. */
    void (*report_exit)(struct http_request *r, int how, struct esdb_text messages);
};

/* The first member of r->state. */
struct http_child {
    /* Set before it starts. */
    const struct http_relay *relay;
    struct esdb_text tool;
    const char *stream;                /* the one that it reads; NULL: those in the parameters */
    struct es_buffer words, variables; /* its command line, and more environment; each ends with a NUL */
    char **turn;                       /* see sv_take_turn(); NULL: none */

    struct sv_packets output;
    pid_t pid;                     /* 0: none */
    int input, control, from_tool; /* pipes that do not block; -1: none */
    int messages;                  /* a file; -1: none */
};

/* Like sv_new_state(). `release` must call sv_end_child(). */
void *sv_new_child(struct http_request *r, size_t size, const struct http_relay *relay, http_step *release);

void sv_add_variable(struct es_buffer *variables, const char *name, const char *value); /* of run_protocol.h */

/* On a worker: starts the tool, which lies beside this program, and pins the request. If `input` is absent, it comes through a
 * pipe. False: the answer is a problem. */
bool sv_start_child(struct http_request *r, struct esdb_text input, bool has_control);

/* Names the next step, which relays until the tool ends. */
void sv_await_child(struct http_request *r);

/* Kills the tool unless it has ended, and releases everything. May be repeated. */
void sv_end_child(struct http_request *r);

void sv_close_fd(int *fd); /* unless it is -1, which it is afterwards */

/* ---- limits.c: what a client may demand. For all threads. ---- */

/* Checks the parameters that decide how long a jq program may run, or that report on streams beyond those that are named.
 * False: the answer is a problem. */
bool sv_allow_demands(struct http_request *r);

/* The two kinds of tools have separate limits, because those for addresses may run for months. */
enum http_tool_kind { HTTP_FOR_ROUTE, HTTP_FOR_ADDRESS };

/* Gets the right to run the request's child. A client with a token gets another turn only while it has fewer than are free, so it
 * cannot lock out the others. False: there is none for it now; if `refuses` is set, the answer is a problem. */
bool sv_take_turn(struct http_request *r, enum http_tool_kind kind, bool refuses);
void sv_end_turn(struct http_child *c);

#endif
