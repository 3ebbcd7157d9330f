/* connection.c: connects libmicrohttpd to the exchanges. See server.h.
 *
 * libmicrohttpd runs inside the event loop, one daemon for each listening socket. It calls on_request() after the headers,
 * for each piece of the body, and at its end; an answer can only be queued in the first or the last of these calls.
 * Whenever there is nothing to give it, the connection is suspended. */
#include <assert.h>
#include <inttypes.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "serve/http/audit.h"
#include "serve/http/server.h"

#define INCOMING_MAX (1u << 20) /* of a body, while a step is running */
#define DRAIN_MAX (1u << 20)    /* a refused body up to this size is read, to keep the connection */
#define DISCARD_MS 5000         /* how long the rest of a body is read after a failure */
#define FLUSH_MS 5000           /* how long a reset waits for a client to take the problem document */
#define REFUSAL_MS 1000         /* how long libmicrohttpd gets to send a refusal of its own */
#define BLOCK_SIZE (16u << 10)  /* of a long answer in HTTP/1.0 */
#define HEAD_ONLY (1 << 4)      /* MHD_RF_HEAD_ONLY_RESPONSE, which the library may have though its header has not */

LIST_HEAD(http_peers, http_peer);
static struct http_peers peers;
bool sv_has_resumed;

/* ---- suspending ---- */

static enum MHD_Result suspend(struct http_exchange *x) {
    if (!x->is_suspended)
        MHD_suspend_connection(x->connection);
    x->is_suspended = true;
    return MHD_YES;
}

void sv_resume(struct http_exchange *x) {
    if (!x->is_suspended)
        return;
    MHD_resume_connection(x->connection);
    x->is_suspended = false;
    sv_has_resumed = true;
}

/* ---- answers ---- */

void sv_allow_slow_client(struct http_exchange *x, bool must_answer) {
    unsigned limit_ms = must_answer ? sv_options.timeout_ms : 0;

    x->may_be_slow = true;
    setsockopt(x->peer->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof limit_ms); /* fails on a Unix socket */
}

/* A reset drops what the kernel has not sent, and with it the cause. sv_close_idle() lets the connection try again. */
static bool delays_reset(struct http_exchange *x) {
    if (!x->peer->resets || !sv_has_unsent(x->peer))
        return false;
    if (x->flushing_ms == 0)
        x->flushing_ms = es_monotonic_ms();
    return es_monotonic_ms() - x->flushing_ms < FLUSH_MS;
}

/* The buffer that on_send() may fill is large, and an idle follower needs only its beginning. Giving back the whole pages
 * inside it has the same effect for libmicrohttpd as filling them with zeros. */
static void give_back_pages(char *room, size_t size) {
    size_t page = (size_t)getpagesize(), before = -(uintptr_t)room % page;

    if (size >= before + page)
        madvise(room + before, (size - before) / page * page, MADV_DONTNEED);
}

static ssize_t on_send(void *context, uint64_t offset, char *out, size_t room) {
    struct http_exchange *x = context;
    size_t len = x->is_gone ? 0 : sv_send(x, out, room);

    (void)offset;
    if (len > BLOCK_SIZE) /* there are pages to give back again */
        x->has_idled = false;
    if (len > 0)
        return (ssize_t)len;
    if (x->is_gone)
        return MHD_CONTENT_READER_END_WITH_ERROR;
    if (x->state == HTTP_ENDED && !x->is_broken) {
        /* The socket has all of the body. A client that recognizes its end may leave before the last chunk. */
        sv_log_sent(x, true);
        return MHD_CONTENT_READER_END_OF_STREAM;
    }
    if (x->state == HTTP_ENDED && !delays_reset(x))
        return MHD_CONTENT_READER_END_WITH_ERROR;
    if (x->state == HTTP_WAITING && !x->has_idled) {
        x->has_idled = true;
        give_back_pages(out, room);
    }
    suspend(x);
    return 0;
}

static void add_headers(const struct http_exchange *x) {
    const struct es_buffer *headers = &x->response_headers;
    bool has_caching = false;

    for (size_t at = 0; at < headers->len;) {
        const char *name = headers->chars + at, *value = name + strlen(name) + 1;

        at = (size_t)(value - headers->chars) + strlen(value) + 1;
        if (x->sent_status >= 400 && strcasecmp(name, "ETag") == 0)
            continue;
        has_caching |= strcasecmp(name, "Cache-Control") == 0;
        MHD_add_response_header(x->response, name, value);
    }
    if (x->r.type && x->sent_status != 204 && x->sent_status != 304)
        MHD_add_response_header(x->response, "Content-Type", x->r.type);
    MHD_add_response_header(x->response, "X-Content-Type-Options", "nosniff");
    if (!has_caching && strcmp(x->method, "POST") != 0)
        MHD_add_response_header(x->response, "Cache-Control", "no-cache");
    if (sv_is_stopping)
        MHD_add_response_header(x->response, "Connection", "close");
}

/* For HEAD or a 304, where a Content-Length would have to be that of the body which was not made (RFC 9110, section 8.6).
 * Before 1.0, libmicrohttpd can only leave it out by announcing chunks, the last of which it then sends all the same, or by
 * announcing that it closes the connection. Since then, HEAD announces chunks, or else Node would not use the connection again. */
static struct MHD_Response *new_head_without_length(struct http_exchange *x) {
    bool is_old = MHD_get_version()[0] == '0', is_bare = !is_old && x->r.status == 304;
    struct MHD_Response *response = is_bare ? MHD_create_response_from_buffer(0, NULL, MHD_RESPMEM_PERSISTENT)
                                            : MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1, on_send, x, NULL);

    if (response && (is_old || is_bare))
        MHD_set_response_options(response, is_old ? MHD_RF_HTTP_1_0_COMPATIBLE_STRICT : HEAD_ONLY, MHD_RO_END);
    return response;
}

static struct MHD_Response *new_response(struct http_exchange *x) {
    const struct http_request *r = &x->r;

    if (r->status == 204)
        return MHD_create_response_from_buffer(0, NULL, MHD_RESPMEM_PERSISTENT);
    /* After a 304 with a length, even the true one, Node's fetch waits for that many bytes. */
    if (r->status == 304 || (r->is_head && (x->streams || r->out.len == 0)))
        return new_head_without_length(x);
    if (!x->streams) /* the exchange outlives the response */
        return MHD_create_response_from_buffer(r->out.len, r->out.at, MHD_RESPMEM_PERSISTENT);
    /* Chunks are made in the memory of the connection. Without them it takes a block, which an idle follower keeps. */
    size_t block_size = !x->is_http_1_0 ? 1 : r->out.len < BLOCK_SIZE ? 1024 : BLOCK_SIZE;

    return MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, block_size, on_send, x, NULL);
}

void sv_respond(struct http_exchange *x) {
    struct http_request *r = &x->r;

    assert(!x->response && x->sent_status == 0);
    if (r->status == 0)
        r->status = !x->streams && r->out.len == 0 && !r->type ? 204 : 200;
    x->sent_status = r->status;
    x->response = new_response(x);
    if (x->response)
        add_headers(x);
    else
        x->is_gone = true;
    es_buffer_release(&x->response_headers);
    sv_resume(x);
}

static enum MHD_Result print_header(void *text, enum MHD_ValueKind kind, const char *name, const char *value) {
    (void)kind;
    es_buffer_printf(text, "%s: %s\r\n", name, value);
    return MHD_YES;
}

/* Ends a connection whose refused body does not end. libmicrohttpd takes no answer in the middle of a body, so the problem
 * document is written to the socket. With TLS, only the library can write, and the client gets no answer. */
static enum MHD_Result answer_and_close(struct http_exchange *x) {
    struct es_buffer text = {0};
    time_t now = time(NULL);
    char date[32];
    struct tm tm;

    if (x->streams || x->peer->is_tls)
        return MHD_NO;
    if (strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S GMT", gmtime_r(&now, &tm)) > 0)
        MHD_add_response_header(x->response, "Date", date);
    MHD_add_response_header(x->response, "Connection", "close");
    es_buffer_printf(&text, "HTTP/1.1 %u %s\r\n", x->sent_status, MHD_get_reason_phrase_for(x->sent_status));
    MHD_get_response_headers(x->response, print_header, &text);
    if (sv_has_body(x))
        es_buffer_printf(&text, "Content-Length: %zu\r\n", x->r.out.len);
    es_buffer_add_string(&text, "\r\n");
    es_buffer_add(&text, x->r.out.at, sv_has_body(x) ? x->r.out.len : 0);
    if (!text.failed)
        x->is_sent_directly = send(x->peer->fd, text.at, text.len, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)text.len;
    es_buffer_release(&text);
    return MHD_NO;
}

static enum MHD_Result queue_response(struct http_exchange *x) {
    if (x->is_http_1_0 && x->streams && sv_has_body(x))
        sv_reset_on_close(x->peer, true);
    enum MHD_Result result = MHD_queue_response(x->connection, x->sent_status, x->response);

    if (x->may_be_slow) /* not earlier: libmicrohttpd 1.0 ignores this while the connection is suspended */
        MHD_set_connection_option(x->connection, MHD_CONNECTION_OPTION_TIMEOUT, 0u);
    MHD_destroy_response(x->response);
    x->response = NULL;
    return result;
}

/* ---- requests ---- */

static const struct sockaddr *client_of(struct MHD_Connection *connection) {
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);

    return info ? info->client_addr : NULL;
}

/* Works around a fault of libmicrohttpd 1.0 with which any client could crash the server. If a request has no headers and ends near
 * the end of the library's buffer, get_req_headers() moves the bytes that follow it behind the value of the last parameter. That
 * value is NULL if the parameter has no "=". No later version is known to be free of it, so all are treated alike.
 *
 * The documented interface cannot refuse a request before then. So, as the one exception to using only that interface, such a query
 * is emptied in the library's buffer before it is parsed. The exchange has its own copy. */
static void avoid_null_parameter(const char *target) {
    char *query = strchr((char *)target, '?');

    if (!query || strncmp(MHD_get_version(), "0.", strlen("0.")) == 0)
        return;
    const char *last_separator = strrchr(query, '&');

    if (!strchr(last_separator ? last_separator : query, '='))
        query[1] = '\0';
}

/* The only place where the target is still as the client sent it. */
static void *on_target(void *context, const char *target, struct MHD_Connection *connection) {
    struct http_exchange *x = sv_new(target ? target : "");

    (void)context;
    if (target)
        avoid_null_parameter(target);
    x->connection = connection;
    x->peer = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    x->peer->exchange = x;
    if (sv_options.access_log)
        sv_log_begin(x, client_of(connection));
    return x;
}

static void admit_without_body(struct http_request *r) {
    if (r->body.len > 0 || !r->body_ended)
        sv_invalid(r, "%s %s takes no body; parameters belong in the URL", sv_exchange(r)->method, r->route->path);
    else
        sv_guard->admit(r);
}

static void begin(struct http_exchange *x, const char *method, const char *version) {
    x->peer->idle_ms = 0;
    if (sv_take_head(x, method, version) && sv_route(x)) {
        if (x->r.route->takes || x->body_size == 0)
            sv_run_step(x, sv_guard->admit);
        else if (x->body_size == UINT64_MAX) /* some clients and proxies send chunks even if there are none */
            sv_read_part(&x->r, 0, admit_without_body);
        else
            sv_run_step(x, admit_without_body);
    }
    sv_proceed(x);
}

/* Returning without an answer makes libmicrohttpd read the body, after "100 Continue" if the client waits for that. */
static enum MHD_Result after_headers(struct http_exchange *x) {
    if (x->state != HTTP_READING && x->body_size > 0) {
        if (!x->response)
            return suspend(x);
        if (x->body_size > DRAIN_MAX || sv_header(&x->r, "Expect"))
            return queue_response(x);
    }
    x->is_past_headers = true;
    return MHD_YES;
}

static enum MHD_Result on_piece(struct http_exchange *x, const char *bytes, size_t *len) {
    if (!x->response)
        sv_receive(x, bytes, *len);
    else if (x->discarding_ms == 0)
        x->discarding_ms = es_monotonic_ms();
    else if (es_monotonic_ms() - x->discarding_ms > DISCARD_MS)
        return answer_and_close(x);
    *len = 0;
    return !x->response && x->state != HTTP_READING && x->incoming.len >= INCOMING_MAX ? suspend(x) : MHD_YES;
}

static enum MHD_Result on_request(void *context, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *bytes, size_t *len,
                                  void **exchange) {
    struct http_exchange *x = *exchange;

    (void)context, (void)connection, (void)path;
    if (x->state == HTTP_NEW)
        begin(x, method, version);
    if (x->is_gone)
        return MHD_NO;
    if (!x->is_past_headers)
        return after_headers(x);
    if (*len > 0)
        return on_piece(x, bytes, len);
    if (!x->is_received)
        sv_receive(x, NULL, 0);
    return x->response ? queue_response(x) : suspend(x);
}

static void complete(struct http_exchange *x, bool is_whole) {
    uint64_t now = es_monotonic_ms();

    if (is_whole)
        sv_reset_on_close(x->peer, false);
    sv_reset_if_due(x->peer);
    x->peer->has_finished = is_whole && x->is_http_1_0 && x->is_received;
    x->peer->exchange = NULL;
    if (x->response)
        MHD_destroy_response(x->response);
    x->response = NULL;
    x->is_suspended = false;
    x->peer->idle_ms = now;
    sv_counts.answers[x->sent_status / 100 % 6]++;
    if (sv_options.verbose && x->method) /* without the query, which may contain data */
        sv_options.message("%s %.*s %u %" PRIu64 " ms%s", x->method, (int)strcspn(x->raw_target, "?"), x->raw_target,
                           x->sent_status, now - x->began_ms, is_whole ? "" : " (incomplete)");
    sv_log_sent(x, is_whole);
    sv_closed(x);
}

static void on_completed(void *context, struct MHD_Connection *connection, void **exchange,
                         enum MHD_RequestTerminationCode why) {
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_HTTP_STATUS);
    struct http_exchange *x = *exchange;

    (void)context;
    if (x && x->sent_status == 0 && info) /* libmicrohttpd has refused the request itself */
        x->sent_status = info->http_status;
    if (x)
        complete(x, why == MHD_REQUEST_TERMINATED_COMPLETED_OK || x->is_sent_directly);
    *exchange = NULL;
}

/* ---- connections ---- */

static void on_connection(void *is_tls, struct MHD_Connection *connection, void **context,
                          enum MHD_ConnectionNotificationCode what) {
    struct http_peer *peer = *context;

    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        *context = peer = sv_alloc(sizeof *peer);
        peer->fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        peer->is_tls = is_tls != NULL;
        peer->idle_ms = es_monotonic_ms();
        LIST_INSERT_HEAD(&peers, peer, link);
        sv_counts.connections++;
    } else if (peer) {
        if (peer->exchange) /* libmicrohttpd 0.9.75 does not report the end of a request whose target it cannot parse */
            complete(peer->exchange, false);
        if (!peer->has_finished)
            sv_linger(peer);
        LIST_REMOVE(peer, link);
        sv_guard->drop_grants(peer->grants);
        free(peer);
        sv_counts.connections--;
    }
}

/* When libmicrohttpd 0.9.75 has no memory for the parameters of a URL, it queues a refusal but never sends it. */
static bool is_refusal_stuck(const struct http_peer *peer, uint64_t now_ms) {
    const struct http_exchange *x = peer->exchange;

    if (!x || x->state != HTTP_NEW || now_ms < x->began_ms + REFUSAL_MS)
        return false;
    return MHD_get_connection_info(x->connection, MHD_CONNECTION_INFO_HTTP_STATUS) != NULL;
}

/* The time-out of libmicrohttpd restarts with every byte, so it does not stop a client that sends its headers slowly. */
void sv_close_idle(uint64_t now_ms) {
    for (struct http_peer *peer = LIST_FIRST(&peers); peer; peer = LIST_NEXT(peer, link)) {
        bool is_late = peer->idle_ms != 0 && now_ms > peer->idle_ms + sv_options.timeout_ms;

        if (is_late || is_refusal_stuck(peer, now_ms))
            shutdown(peer->fd, SHUT_RDWR);
        else if (peer->resets && peer->exchange && peer->exchange->flushing_ms != 0)
            sv_resume(peer->exchange);
    }
}

struct MHD_Daemon *sv_new_daemon(int fd, const char *cert, const char *key) {
    struct MHD_OptionItem tls[] = {
        {MHD_OPTION_HTTPS_MEM_CERT, 0, (void *)cert},
        {MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)key},
        {MHD_OPTION_HTTPS_PRIORITIES, 0, "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"},
        {MHD_OPTION_END, 0, NULL},
    };

    return MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | (cert ? MHD_USE_TLS : 0), 0, NULL, NULL,
                            on_request, NULL, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_URI_LOG_CALLBACK, on_target,
                            NULL, MHD_OPTION_NOTIFY_COMPLETED, on_completed, NULL, MHD_OPTION_NOTIFY_CONNECTION,
                            on_connection, cert, MHD_OPTION_CONNECTION_LIMIT, sv_options.connections_max,
                            MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_CONNECTION_MEMORY,
                            MHD_OPTION_CONNECTION_TIMEOUT, (sv_options.timeout_ms + 999) / 1000, MHD_OPTION_ARRAY,
                            cert ? tls : tls + 3, MHD_OPTION_END);
}
