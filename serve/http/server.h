/* server.h: the inside of esdb-httpd. Routes only need request.h.
 *
 *   loop.c        the event loop, signals, starting and ending     listen.c     listening sockets
 *   connection.c  callbacks of libmicrohttpd                       daemons.c    its daemons, and TLS
 *   steps.c       carries out what a step has asked for            stores.c     the stores that are served
 *   workers.c     threads, their jobs, the shared sync             routes.c     finds the route
 *   waiting.c     timers, and waiting for events                   answer.c     headers, problems
 *   lists.c       JSON lines as an array                           closing.c    resets, and lingering after a close
 *   access_log.c, log_file.c, stamp.c   who did what: see audit.h  handles.c    the open stores of a worker
 *   in_touch.c    requests on a node that is out of touch
 *   request_head.c, response_head.c   what HTTP, its limits and proxies demand of every route
 *
 * Unless noted otherwise, everything here is for the event loop only. */
#ifndef SV_HTTP_SERVER_H
#define SV_HTTP_SERVER_H

#include <stdatomic.h>
#include <sys/queue.h>

#include "libcore/log/channels.h"
#include "libcore/store/guard.h"
#include "serve/http/options.h"
#include "serve/http/request.h"

#define HTTP_STORES_MAX 1024

#define HTTP_HEAD_MAX (16u << 10)                   /* of a request, with 8 KiB of token */
#define HTTP_HEADS_MAX (HTTP_HEAD_MAX + (4u << 10)) /* of a request and its answer together */
#define HTTP_PAIRS_MAX 1400                         /* parameters and cookies; a URL full of "&tag=a" has fewer */

/* libmicrohttpd has a fixed amount of memory for each connection, in which it parses the request and makes the head of the answer.
 * If that runs out, it refuses the request or closes the connection, which must not happen after a change has been made. So it gets
 * more than a request within the limits above needs, and the server refuses all others before they have any effect.
 * tests/http/protocol.bats sends a request that reaches all limits at once. */
#define HTTP_CONNECTION_MEMORY (128u << 10)

#define HTTP_WARNINGS "Esdb-Message"

struct http_grants;

/* All that this folder knows of access control (auth/). False: the answer is a problem. */
struct http_guard {
    http_step *admit;                                  /* the first step: refuses, or leads to sv_begin_route() */
    bool (*is_still_admitted)(struct http_request *r); /* on a worker: before each step, and before its output leaves */
    int (*check_token)(struct http_request *r,
                       struct esdb_error *err);    /* the same without an answer, during an append */
    bool (*check_sources)(struct http_request *r); /* on a worker: before the output leaves, if there are `sources` */
    void (*drop_grants)(struct http_grants *g);    /* takes NULL */
    const esdb_token *(*token)(const struct http_request *r); /* NULL: none was accepted */
    void (*log_route)(const struct http_request *r);          /* notes its action and names; see audit.h */
};

/* Constant once the server runs; for all threads. */
extern struct http_options sv_options;
extern const struct http_guard *sv_guard;

/* Serves until a signal comes. Returns an exit status. */
int sv_run(const struct http_options *options, const struct http_guard *guard);

/* For all threads: passes on the text of an error, unless rc is 0. Returns the exit status. */
int sv_report(int rc, const struct esdb_error *err);

/* ---- stores (stores.c) ---- */

struct http_served {
    struct http_store store; /* first, so that one converts to the other */
    size_t index;
    bool is_listed;                 /* still in the configuration */
    atomic_uint generation;         /* handles of an older one are reopened */
    atomic_uint replacements;       /* how often its path has led to another directory */
    _Atomic uint64_t device, inode; /* of its directory */
    _Atomic uint64_t settings_inode;
    atomic_bool is_replicated;
    struct http_pool *writers[2]; /* by is_replicated; owned; NULL: not needed yet */
    struct http_watch *watch;     /* owned; NULL: no request has waited for events yet */
};

/* Opens the stores, at the start and on SIGHUP. Returns 0, or an exit status after a message. */
int sv_load_stores(void);
void sv_check_stores(void); /* notices changes of all */
void sv_close_stores(void);
struct http_served *sv_find_store(const char *name); /* NULL: the store at / */
struct http_served *sv_store_at(size_t index);       /* NULL after the last */
struct http_pool *sv_writers_of(struct http_served *s);

/* For all threads. */
void sv_notice_replacement(struct http_served *s); /* of the directory */
void sv_notice_changes(struct http_served *s);     /* that, or new settings */
int sv_open_store(struct http_served *s, esdb **out, struct esdb_error *err);
void sv_use_archives(esdb *db); /* for a handle that was opened in another way */
/* ESDB_EUSAGE: the store is not replicated, or its daemon does not know the question. */
int sv_ask_daemon(esdb *db, const char *question, int timeout_ms);

/* ---- exchanges: a request with the server's own members ---- */

struct http_peer {
    int fd;
    bool is_tls, is_unix;
    char address[46];  /* as in the access log; "": not needed yet */
    bool resets;       /* see sv_reset_on_close() */
    bool has_finished; /* it is not expected to send anything more */
    enum { HTTP_PEER_UNKNOWN, HTTP_PEER_OWNER, HTTP_PEER_LOCAL, HTTP_PEER_REMOTE } kind;
    struct http_grants *grants;     /* of the last token on this connection; NULL: none */
    struct http_exchange *exchange; /* its current request; NULL: none */
    uint64_t idle_ms;               /* since when it has been expected to send a request; 0: it has one */
    LIST_ENTRY(http_peer) link;
};

/* An open store. It is closed when its worker has replaced it and no request is pinned to it any more. */
struct http_handle {
    esdb *db;
    struct http_worker *worker;
    LIST_ENTRY(http_handle) link;
    unsigned generation, view, users;
    uint64_t log_seen_ns;     /* when log/ had changed, at the last look */
    struct es_guard guard;    /* for the appends of requests with a token */
    uint64_t node_checked_ms; /* when sv_check_node() last found all well */
    /* The guard's, and owned; NULL: not needed yet. */
    esdb_access *access;
    struct http_scans *scans;
};

struct http_exchange {
    struct http_request r; /* first, so that one converts to the other */

    /* Constant after routing. */
    char *raw_target;
    void *target_room;
    const char *method;
    bool is_http_1_0;
    size_t head_size;                 /* as it counts against HTTP_HEAD_MAX */
    struct es_buffer request_headers; /* name, NUL, value, NUL, ... */
    uint64_t body_size;               /* as announced; UINT64_MAX: unknown */
    uint64_t began_ms;

    /* These belong to whoever runs a step. */
    struct {
        enum { HTTP_DONE, HTTP_BODY, HTTP_PART, HTTP_WORK, HTTP_APPEND, HTTP_AWAIT, HTTP_AWAIT_FD, HTTP_ON_LOOP } kind;
        http_step *step;
        esdb_batch *batch;
        unsigned flags;
        int fd;
        uint32_t bucket;
        struct es_interest interest; /* in the bucket HTTP_ANY_STREAM */
        uint64_t position;
        int timeout_ms;
        struct http_worker *worker; /* NULL: any */
    } next;
    http_step *release;         /* of r.state; NULL: none */
    struct http_record *record; /* owned; for the access log; NULL: there is none */
    struct es_buffer response_headers;
    struct es_buffer doubts;            /* lines for the problem document of a strict request */
    bool streams, has_begun, is_broken; /* has_begun: the headers are sent; is_broken: withhold the last chunk */
    struct http_handle *handle, *pinned;
    unsigned view;                /* the `replacements` of its store when it got its first handle; 0: it has had none */
    struct http_grants *grants;   /* NULL: no token */
    struct http_sources *sources; /* owned; the names that the answer depends on; NULL: none */
    uint64_t sent_ms;             /* see sv_keep_alive(); 0: it has not been called */
    uint64_t expires_ms;          /* of the token; 0: never */
    uint64_t touch_due_ms;        /* when sv_pass_node() gives up; 0: it has not waited */
    bool has_passed_node;
    uint64_t due_ms;              /* of the timer, or the deadline of an append */
    struct http_exchange *queued; /* the next one in a queue of jobs */

    /* These always belong to the event loop. */
    enum { HTTP_NEW, HTTP_READING, HTTP_AWAY, HTTP_WAITING, HTTP_BLOCKED, HTTP_ENDED } state;
    struct http_grants *renewed;       /* replace `grants` before the next step; NULL: none */
    struct MHD_Connection *connection; /* NULL: closed */
    struct MHD_Response *response;     /* owned; made, but not queued yet */
    struct http_peer *peer;
    unsigned sent_status;
    bool is_suspended, is_past_headers, is_received, is_gone, is_watched, is_releasing, may_be_slow, has_idled;
    bool has_appended, is_sent_directly; /* the second: the whole answer, past libmicrohttpd */
    uint64_t flushing_ms;                /* since when a reset has been put off; 0: it is not */
    struct es_buffer incoming, sending;
    struct {
        bool is_open, is_in_line;
    } array;                /* how far sv_make_array() has come */
    size_t sent;            /* of `sending` */
    size_t counted;         /* bytes of the body that count against the limit for all bodies */
    uint64_t discarding_ms; /* since when the body has been dropped; 0: it is not */
    size_t timer;           /* place in the heap; 0: none */
    bool is_listed;         /* in a list of waiters */
    LIST_ENTRY(http_exchange) waiter, all;
};

LIST_HEAD(http_exchanges, http_exchange);

static inline struct http_exchange *sv_exchange(const struct http_request *r) {
    return (struct http_exchange *)r;
}

static inline struct http_served *sv_served(const struct http_exchange *x) {
    return (struct http_served *)x->r.store;
}

/* ---- steps.c ---- */

struct http_exchange *sv_new(const char *raw_target);
void sv_begin_route(struct http_request *r);              /* once it is admitted */
void sv_on_loop(struct http_request *r, http_step *then); /* from a worker: the next step runs on the event loop */
void sv_proceed(struct http_exchange *x);                 /* a step has returned */
void sv_wake(struct http_exchange *x, bool timed_out);    /* what it waits for has come */
void sv_receive(struct http_exchange *x, const char *bytes, size_t len); /* len 0: the body has ended */
size_t sv_send(struct http_exchange *x, char *out, size_t room);         /* takes streamed bytes */
void sv_abandon(struct http_exchange *x);                                /* the client is gone */
void sv_closed(struct http_exchange *x);                                 /* libmicrohttpd is done with it */
void sv_wind_down(bool by_force); /* ends waiting; by force: abandons all exchanges */
extern bool sv_is_stopping;

/* For /metrics. */
struct http_counts {
    uint64_t answers[6]; /* by the first digit of the status */
    uint64_t connections, exchanges, waiting;
    atomic_uint_fast64_t appends, events, syncs, tools; /* tools: running now */
};
extern struct http_counts sv_counts;

/* ---- routes.c ---- */

/* Adds a table, before the server runs. The first route that fits is taken. */
void sv_add_routes(const struct http_route *table);

/* Sets route, store, names and parameters. False: the answer is complete. */
bool sv_route(struct http_exchange *x);

/* Iterates over all routes; *at begins at 0. For all threads. */
const struct http_route *sv_next_route(size_t *at);
const struct es_option *sv_find_parameter(const struct http_route *route, const char *name);

/* Checks the parameters against the route's rows. Removes switches that are off, and the values of the others. False: the answer
 * is a problem. */
bool sv_check_parameters(struct http_request *r);

bool sv_is_own_origin(const struct http_request *r, const char *origin);
bool sv_refuse_without_store(struct http_request *r); /* returns false */

/* ---- warnings.c, answer.c ---- */

bool sv_set_audience(struct http_request *r);               /* from the parameters. False: the answer is a problem */
void sv_run_step(struct http_exchange *x, http_step *step); /* the only way in which a step is called */
void sv_hide_directory(const struct http_request *r, char *text, size_t room); /* see sv_is_owner() */

/* ---- lists.c ---- */

/* Once after each step, with r->is_array: turns the lines that are about to be sent into the next part of the array. */
void sv_make_array(struct http_exchange *x);

/* ---- connection.c ---- */

/* Starts a daemon that takes over a listening socket. cert, key: PEM, which must outlive it; NULL: no TLS. */
struct MHD_Daemon *sv_new_daemon(int fd, const char *cert, const char *key);
extern bool sv_has_resumed;               /* a connection: the daemons must run again */
void sv_close_idle(uint64_t now_ms);      /* closes connections that take too long to send a request */
void sv_respond(struct http_exchange *x); /* status and headers are final */
void sv_resume(struct http_exchange *x);
/* Lets the client take any time to read the answer. `must_answer`: unless its host does not even acknowledge packets. */
void sv_allow_slow_client(struct http_exchange *x, bool must_answer);

/* ---- request_head.c, response_head.c ---- */

/* Sets method, headers and the size of the body. False: the answer is a problem. */
bool sv_take_head(struct http_exchange *x, const char *method, const char *version);
bool sv_check_trailers(struct http_exchange *x); /* once the body has ended. False: the answer is a problem */

/* After each step until the answer has begun. It may replace the answer by a problem, but never that of a change. */
void sv_fit_head(struct http_exchange *x);
bool sv_has_body(const struct http_exchange *x); /* the answer */
void sv_remove_header(struct es_buffer *headers, const char *name);

/* ---- closing.c ---- */

/* While this is set, the end of the connection is a reset, even if the server is killed. Call the second before a shutdown(). */
void sv_reset_on_close(struct http_peer *peer, bool resets);
void sv_reset_if_due(const struct http_peer *peer);
bool sv_has_unsent(const struct http_peer *peer);

/* Before a socket is closed: keeps a duplicate for a while, from which the second drops what arrives. */
void sv_linger(const struct http_peer *peer);
void sv_drain_lingering(void);

/* ---- daemons.c; functions that return a status have printed a message ---- */

int sv_start_daemon(int fd, bool is_tls); /* takes a listening socket */
int sv_reload_tls(void);
int sv_run_daemons(void); /* returns the milliseconds until the next call is due */
void sv_stop_listening(void);
void sv_stop_daemons(void);

/* ---- listen.c, peer.c ---- */

int sv_listen(void); /* announces the addresses. 0, or an exit status after a message */
void sv_remove_sockets(void);
struct sockaddr;
bool sv_is_loopback(const struct sockaddr *address);
void sv_identify(struct http_peer *peer);

/* ---- loop.c ---- */

/* Makes the loop call sv_wake() once when the descriptor is readable, or sv_abandon() when the client closes
 * its connection. With x NULL, it only makes another round. */
void sv_watch_fd(int fd, struct http_exchange *x);
void sv_watch_client(struct http_exchange *x);
void sv_watch_lingering(int fd); /* or sv_drain_lingering() */
void sv_unwatch(int fd);
void sv_wake_loop(void); /* for all threads */

/* ---- handles.c: on a worker ---- */

/* Sets x->handle and r->db, from the worker's own handles or a new one. False: the answer is a problem. */
bool sv_open_handle(struct http_exchange *x, struct http_handle **own);
void sv_drop_handle(struct http_handle *h); /* NULL is allowed */
/* Between jobs: closes the replaced and deleted files of all handles that this worker has open, and shrinks their caches under
 * memory pressure. May drop some of its own handles, and set them to NULL. */
void sv_tend_handles(struct http_handle **own);

/* Whatever is appended to the handle until its guard is removed depends on the request's token, which must have been checked. */
void sv_guard_appends(struct http_exchange *x);

/* ---- in_touch.c: on a worker ---- */

/* Before a step. False: the node is out of touch, so the step has been put off, or the answer is a problem. */
bool sv_pass_node(struct http_exchange *x);

/* For an answer that an append has found without the leader. False: the answer is a problem. */
bool sv_check_grants_are_current(struct http_request *r);

/* ---- workers.c ---- */

/* Starts fewer threads if the system refuses some. NULL, after a message: not even `least` could be started. */
struct http_pool *sv_start_pool(unsigned least, unsigned threads, unsigned jobs_at_once);
void sv_stop_pool(struct http_pool *p);
int sv_start_workers(void);
void sv_stop_workers(void);
struct http_worker *sv_this_worker(void); /* for all threads; NULL: none */
void sv_submit(struct http_exchange *x);
void sv_collect(void); /* proceeds with the exchanges whose steps have returned */

/* On a worker: has it call `task` four times a second, until that returns false, and once more when it ends. */
void sv_set_periodic(bool (*task)(bool is_last));

/* ---- waiting.c ---- */

#define HTTP_ANY_STREAM 4096u                /* the bucket after those of single streams */
uint32_t sv_bucket(struct esdb_text stream); /* for all threads */

void sv_set_timer(struct http_exchange *x, uint64_t due_ms);
bool sv_wait_for_events(struct http_exchange *x); /* false: they are there already */
void sv_end_waiting(struct http_exchange *x);     /* removes its timer, too */
void sv_wake_due(void);
int sv_next_timer(void); /* in milliseconds; at most 1000 */
void sv_stop_watch(struct http_watch *w);

#endif
