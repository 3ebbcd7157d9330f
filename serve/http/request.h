/* request.h: what a route of esdb-httpd works with.
 *
 * Threads. One thread, the event loop, owns all sockets, libmicrohttpd and the timers; it never touches a store. Fixed
 * pools of workers do, each with handles of its own: readers, a writer for each store, and those that hold
 * subscriptions. Whatever may take unbounded time or memory (folds, traces, jq, regular expressions) is done by the
 * tool itself, in a child process.
 *
 * Steps. A request is handled in short steps and belongs to one thread at a time, so routes need no locks. The first
 * step is `begin`. Steps on the event loop must not block. A step may name one successor:
 *
 *   sv_read_body(r, step)      when the body has arrived                       on the event loop
 *   sv_work(r, step)           as soon as possible                             on a worker, with r->db
 *   sv_append(r, ..., step)    when the batch is durable, or has failed        on the writer, with r->db
 *   sv_await(r, ..., step)     when there are new events, or time is up        on a worker, with r->db
 *
 * If it names none, the answer is complete: r->status, r->type, the headers and r->out are sent. After
 * sv_stream(), r->out is sent after every step instead, and the next step waits while the client is behind. A
 * request that waits costs no thread. If the client goes away, no further step runs; r->state is always released.
 *
 * One view. Every r->db of a request is of the same directory, which was at the store's path after the request had arrived.
 * If another one takes its place between two steps, the request ends with 503, unless it is pinned or r->has_bookmark.
 *
 * Warnings. During a step, the request is the audience of es_warn(). The client gets the warnings that precede the headers. A step
 * that brings a failure is its last, and the answer is a problem. If the request is strict, a note that doubts the result does the
 * same, unless sv_append() was carried out before.
 *
 * ../README.md has an example. */
#ifndef SV_HTTP_REQUEST_H
#define SV_HTTP_REQUEST_H

#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/status.h"
#include "libcore/base/warning.h"
#include "libcore/esdb.h"
#include "libcore/options/option.h"
#include "libcore/os/clock.h"
#include "serve/http/syntax.h"

#define HTTP_BODY_MAX (64u << 20)   /* of a frame */
#define HTTP_PART_SIZE (128u << 10) /* a step of a streamed answer ends once r->out has this size */
#define HTTP_KEEP_ALIVE_MS 15000    /* proxies close connections that are silent for 30 or 60 seconds */
#define HTTP_WAIT_MAX_MS 60000      /* the longest wait that a client may ask for */

#define HTTP_JSON "application/json"
#define HTTP_LINES "application/x-ndjson"
#define HTTP_EVENT_STREAM "text/event-stream"
#define HTTP_TEXT "text/plain; charset=utf-8"
#define HTTP_CSV "text/csv; charset=utf-8"
#define HTTP_TSV "text/tab-separated-values; charset=utf-8"

#define HTTP_SEEN "Esdb-Seen" /* a header; see rest/seen.h */

struct http_request;
typedef void http_step(struct http_request *r);

/* ---- routes ---- */

/* Query parameters are rows of libcore/options/option.h with the flag ES_REST: those of the route's tool, or its own. A switch is
 * given as NAME, NAME=true or NAME=false. */
struct http_parameters {
    const struct es_option *table; /* NULL ends the list */
    const char *names;             /* of the rows that are meant, separated by spaces; NULL: all */
};
#define HTTP_SOME(table, names) {table, names}
#define HTTP_ALL(table) HTTP_SOME(table, NULL)
#define HTTP_TABLES_MAX 20 /* including the end */

struct http_route {
    const char *method; /* GET also serves HEAD. NULL ends the table */
    const char *path;   /* "/streams/{stream}"; at the end, "{name...}" also takes slashes */
    const char *id;     /* operationId in /openapi.json; NULL: not listed there */
    const char *summary;
    /* The command line that it runs with sv_run_tool(), or whose work it does; words are separated by spaces. It decides which
     * grants are needed (auth/rules.c). */
    const char *tool;
    http_step *begin;
    enum { HTTP_LOOP, HTTP_WORKER, HTTP_HOLDER } thread; /* of `begin`; the last: sv_work_on() with names[0] */
    bool collects_body;                                  /* before `begin`, as with sv_read_body() */
    bool
        is_public; /* for anyone, without `tool`. On the event loop, r->store may be NULL, and then only `begin` may run */
    struct http_parameters parameters[HTTP_TABLES_MAX]; /* all others are refused ... */
    bool ignores_unknown;                               /* ... unless this is set */
    bool never_warns; /* otherwise it also has the parameters strict and no-warn, unless it is public */
    /* Names of headers, separated by commas; may be NULL. */
    const char *headers; /* of the request, which it evaluates. Other conditions are refused; for GET, only If-Match */
    const char *exposes; /* of the response, for CORS */
    const char *takes;   /* media type of the body; NULL: a body is refused */
    const char *gives;   /* default of r->type. Unless `negotiates` is set, the client must accept it */
    bool negotiates;     /* without this, a route that gives HTTP_LINES begins with sv_offer_list() */
};

/* ---- requests ---- */

/* A store that is served. It remains valid until the server ends. */
struct http_store {
    char *name; /* under /stores/; NULL: none */
    char *path;
};

/* The results of esdb_append(). */
struct http_appended {
    int rc;
    struct esdb_receipt receipt;
    struct esdb_error err;
};

struct http_request {
    /* From the client. Strings are decoded UTF-8 without NUL, and valid as long as the request. */
    const struct http_route *route;
    const struct http_store *store;
    const char *names[2]; /* the variables of the route's path */
    struct http_target target;
    bool is_head;
    struct es_buffer body; /* see sv_read_body() */
    bool body_ended;

    /* For the current step. */
    esdb *db;                       /* NULL on the event loop. Open for appending, if the server may append */
    esdb_cursor *cursor;            /* see sv_open_cursor(); NULL: none */
    bool timed_out;                 /* after sv_await(): time is up */
    bool stopping;                  /* the server is shutting down: finish instead of waiting again */
    struct http_appended *appended; /* after sv_append() */

    /* The answer. */
    unsigned status;  /* default: 200, or 204 if the body is empty and the route gives nothing */
    const char *type; /* static, or valid as long as the request; NULL: none */
    struct es_buffer out;
    struct es_buffer members; /* further members for a problem document, from es_put_...() */
    bool is_array;            /* the lines in `out` are sent as a JSON array */
    uint64_t listed;          /* the number of events from sv_list_event() */

    struct es_audience audience; /* a route may set `follows` */

    uint64_t parked_end;     /* sv_allow_parked() has checked what was parked before this position */
    bool has_warned_of_time; /* that of the store is far ahead */
    bool has_seen_system;    /* a condition of its append selects a system stream; see sv_screen_appended() */

    /* The route's own. */
    bool has_bookmark; /* all further steps resume from one, and so notice another history themselves */
    esdb_batch *batch; /* is closed with the request; NULL: none */
    void *state;       /* see sv_new_state() */
};

/* Sets and returns r->state: zeroed memory that is freed with the request. `release`, which may be NULL, frees what it refers to:
 * on the worker that the request is pinned to, otherwise on the event loop. */
void *sv_new_state(struct http_request *r, size_t size, http_step *release);

/* For small things. They do not return without memory. */
void *sv_alloc(size_t size); /* zeroed */
void *sv_grow(void *at, size_t size);

/* Call before the contents of a buffer are used. False: some are missing, and the answer is a problem. The server itself sees to
 * r->out, r->members and the headers: it closes the connection rather than send them incomplete. */
bool sv_check_buffer(struct http_request *r, const struct es_buffer *b);

/* Returns the value of a parameter, "" for a switch that is on, or NULL. */
const char *sv_parameter(const struct http_request *r, const char *name);
/* Iterates over the values of a repeated parameter; *at begins at 0. */
const char *sv_next_parameter(const struct http_request *r, const char *name, size_t *at);

/* These leave *out unchanged if the parameter is absent. False: it is invalid, and the answer is a problem. */
bool sv_number(struct http_request *r, const char *name, uint64_t min, uint64_t max, uint64_t *out);
bool sv_position(struct http_request *r, const char *name, uint64_t *out);
bool sv_milliseconds(struct http_request *r, const char *name, uint64_t max, uint64_t *out);

/* Returns the value of a request header, or NULL. Repeated headers are joined by commas. */
const char *sv_header(const struct http_request *r, const char *name);

/* Iterates over the request headers: returns a name and sets its value. *at begins at 0. */
const char *sv_next_header(const struct http_request *r, size_t *at, const char **value);

/* Refuses the request if it has one of these headers, and its route does not list that. False: the answer is a problem. */
bool sv_check_headers(struct http_request *r, const char *names);

/* Returns the index of the media type that the client prefers among `types`, which end with NULL. -1: it accepts none,
 * and the answer is a problem. Sets Vary if there is a choice. */
int sv_negotiate(struct http_request *r, const char *const *types);

/* ---- the next step ---- */

/* Collects the whole body in r->body, at most HTTP_BODY_MAX. */
void sv_read_body(struct http_request *r, http_step *then);
/* Replaces r->body with the next part of a body of any size: a megabyte, the rest, or what has come within linger_ms. */
void sv_read_part(struct http_request *r, int linger_ms, http_step *then);

void sv_work(struct http_request *r, http_step *then);
void sv_work_on(struct http_request *r, const char *name, http_step *then); /* always the same worker for a name */

/* While a request is pinned, its steps run on the same worker with the same r->db. Call these on a worker. */
void sv_pin(struct http_request *r);
void sv_unpin(struct http_request *r); /* closes r->cursor */

/* Opens r->cursor as esdb_cursor_resume() does, and pins the request. False: the answer is a problem. */
bool sv_open_cursor(struct http_request *r, const struct esdb_query *q, const struct esdb_bookmark *from,
                    unsigned flags);

/* Appends the batch, which is borrowed until `then`; flags as for esdb_append(). All batches that wait for the writer
 * share one sync. `then` delays other appends: it should only write the answer, or name another step. */
#define HTTP_LOCK_MS 5000
#define HTTP_CHECK_ALL (1u << 31) /* a further flag: as with esdb_set_checking() */
#define HTTP_ABANDON (1u << 30)   /* another: stop waiting if this node loses its daemon or its leader */
void sv_append(struct http_request *r, esdb_batch *b, unsigned flags, int timeout_ms, http_step *then);

/* Waits until there is an event at or after `position` in a stream (at == NULL: in any), or in one of its system
 * streams ("$meta:STREAM"), or for timeout_ms. It may also end without a reason. UINT64_MAX: only waits for the time. */
void sv_await(struct http_request *r, struct esdb_text stream, uint64_t position, int timeout_ms, http_step *then);

/* The same for an event on one of the channels of `interest`, or one that wakes every follower (format/channels.h). */
struct es_interest;
void sv_await_interest(struct http_request *r, const struct es_interest *interest, uint64_t position, int timeout_ms,
                       http_step *then);

/* Waits until a descriptor is readable, at most HTTP_KEEP_ALIVE_MS. */
void sv_await_fd(struct http_request *r, int fd, http_step *then);

/* On a worker: checks that the store's path still leads to r->db, for whatever opens it. False: the answer is a problem. */
bool sv_check_place(struct http_request *r);

/* On a worker: in a cluster, waits until this node has all that was committed before. False: the answer is a problem. */
bool sv_confirm(struct http_request *r);

/* On a worker, for a client that has other addresses: checks that this node has its daemon and a leader. False: the answer is a
 * problem. */
bool sv_check_node(struct http_request *r);

/* On a worker: returns whether that check passed a moment ago. The daemon may have died since, so a request that would wait for it
 * must not rely on this. */
bool sv_node_was_just_checked(struct http_request *r);

/* On a worker: finds the end of the log and, unless `stream` is NULL, its version there. False: the answer is a problem. */
bool sv_find_end(struct http_request *r, uint64_t *end, const char *stream, int64_t *version);

/* For a request that would begin to follow. False: memory is short, and the answer is a problem. */
bool sv_admit_follower(struct http_request *r);

/* ---- answers ---- */

/* Adds a response header. The value is copied. Cache-Control is no-cache unless it is set. */
void sv_set_header(struct http_request *r, const char *name, const char *value);
void sv_print_header(struct http_request *r, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Sets the ETag, with its quotes. Returns whether the client has this answer already. */
bool sv_set_tag(struct http_request *r, const char *tag);

/* For an answer that is a list, which the route writes as JSON lines: sets r->type and r->is_array as the client prefers.
 * False: it accepts neither, and the answer is a problem. */
bool sv_offer_list(struct http_request *r);

/* Returns the media type that output=csv or output=tsv asks for, or NULL. */
const char *sv_table_type(const struct http_request *r);

/* Answers with the type that a parameter has chosen, even to a client that always asks for lines. False: the answer is a problem. */
bool sv_offer_chosen(struct http_request *r, const char *type);
bool sv_accepts_lines(const struct http_request *r);

/* Adds the line of an event. */
void sv_list_event(struct http_request *r, const struct esdb_event *e);

/* At the end of each step of a streamed answer: adds `filler` if nothing was sent for a while. Returns when that is due next. */
uint64_t sv_keep_alive(struct http_request *r, struct esdb_text filler, uint64_t interval_ms);

/* Adds bytes in base64, between two `quote`. */
void sv_add_base64(struct es_buffer *b, struct esdb_text bytes, const char *quote);

/* Passes on the finished messages of a tool or a callback, one per line: as a JSON string in the header Esdb-Message. A route gives
 * its own warnings with es_warn(). */
void sv_warn(struct http_request *r, const char *messages);

/* Returns whether the request is strict and has met a doubt. The step need only return, and the answer becomes a problem. */
bool sv_must_stop(const struct http_request *r);

/* Sends status and headers after this step, and r->out after this and every later one. */
void sv_stream(struct http_request *r);

/* Ends the request with a problem document (RFC 9457): `exit_status` and the message are those of the tool. What is in
 * r->out becomes its member "output". If the answer has begun, the document is its last line, or the server-sent event
 * "problem", and the last chunk is withheld. Returns false. */
bool sv_problem(struct http_request *r, unsigned status, int exit_status, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
#define sv_invalid(r, ...) sv_problem(r, 400, ES_EXIT_USAGE, __VA_ARGS__)
#define sv_deny(r, ...) sv_problem(r, 403, ES_EXIT_DENIED, __VA_ARGS__)
#define sv_conflict(r, ...) sv_problem(r, 409, ES_EXIT_CONFLICT, __VA_ARGS__)
#define sv_unavailable(r, ...) sv_problem(r, 503, ES_EXIT_UNAVAILABLE, __VA_ARGS__)

/* The same for an error of the library. */
bool sv_fail(struct http_request *r, int code, const struct esdb_error *err);

/* For a call whose failure ends the request: sv_ok(r, esdb_end_position(r->db, &end, sv_error())). sv_error() empties and returns
 * the error of this thread, which the other two report unless rc is 0. The last is for a parser of libcore/options/, and accepts
 * ESDB_END. */
struct esdb_error *sv_error(void);
bool sv_ok(struct http_request *r, int rc);
bool sv_check_value(struct http_request *r, const char *name, int rc);

/* Returns the HTTP status for an exit status. */
unsigned sv_status_of(int exit_status);

/* Returns whether the client is known to be the server's own user. Others see HTTP_HIDDEN_PATH for the store's directory. */
#define HTTP_HIDDEN_PATH "STORE"
bool sv_is_owner(const struct http_request *r);

#endif
