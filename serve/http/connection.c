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
#include <sys/socket.h>

#include "serve/http/server.h"

/* For the headers, with 8 KB of token, and later for each chunk. All of it is resident, even for an idle follower. */
#define CONNECTION_MEMORY (16u << 10)
#define INCOMING_MAX (1u << 20) /* of a body, while a step is running */
#define DRAIN_MAX (1u << 20)    /* a refused body up to this size is read, to keep the connection */
#define DISCARD_MS 5000         /* how long the rest of a body is read after a failure */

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

static ssize_t on_send(void *context, uint64_t offset, char *out, size_t room) {
    struct http_exchange *x = context;
    size_t len = x->is_gone ? 0 : sv_send(x, out, room);

    (void)offset;
    if (len > 0)
        return (ssize_t)len;
    if (x->is_gone)
        return MHD_CONTENT_READER_END_WITH_ERROR;
    if (x->state == HTTP_ENDED)
        return x->is_broken ? MHD_CONTENT_READER_END_WITH_ERROR : MHD_CONTENT_READER_END_OF_STREAM;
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

/* Before 1.0, libmicrohttpd sends the last chunk even after the header of HEAD or of a 304, where it would begin the next
 * answer. Its only other way to leave the length open is to close the connection. */
static void avoid_last_chunk(const struct http_exchange *x) {
    if ((strcmp(x->method, "HEAD") == 0 || x->sent_status == 304) && MHD_get_version()[0] == '0')
        MHD_set_response_options(x->response, MHD_RF_HTTP_1_0_COMPATIBLE_STRICT, MHD_RO_END);
}

void sv_respond(struct http_exchange *x) {
    struct http_request *r = &x->r;

    assert(!x->response && x->sent_status == 0);
    if (r->status == 0)
        r->status = !x->streams && r->out.len == 0 && !r->type ? 204 : 200;
    x->sent_status = r->status;
    if (x->streams)
        x->response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1024, on_send, x, NULL);
    else /* the exchange outlives the response */
        x->response = MHD_create_response_from_buffer(r->out.len, r->out.at, MHD_RESPMEM_PERSISTENT);
    if (x->response && x->streams)
        avoid_last_chunk(x);
    if (x->response)
        add_headers(x);
    else
        x->is_gone = true;
    es_buffer_release(&x->response_headers);
    sv_resume(x);
}

static enum MHD_Result queue_response(struct http_exchange *x) {
    enum MHD_Result result = MHD_queue_response(x->connection, x->sent_status, x->response);

    if (x->may_be_slow) /* not earlier: libmicrohttpd 1.0 ignores this while the connection is suspended */
        MHD_set_connection_option(x->connection, MHD_CONNECTION_OPTION_TIMEOUT, 0u);
    MHD_destroy_response(x->response);
    x->response = NULL;
    return result;
}

/* ---- requests ---- */

/* The only place where the target is still as the client sent it. */
static void *on_target(void *context, const char *target, struct MHD_Connection *connection) {
    struct http_exchange *x = sv_new(target ? target : "");
    char *query = target ? strchr(target, '?') : NULL;

    (void)context;
    /* libmicrohttpd goes on to parse the query in this buffer. It takes a list entry for each parameter out of
     * CONNECTION_MEMORY, and does not answer when that runs out. The exchange has its own copy, so it is left nothing to parse. */
    if (query)
        query[1] = '\0';
    x->connection = connection;
    x->peer = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    x->peer->exchange = x;
    return x;
}

static enum MHD_Result copy_header(void *context, enum MHD_ValueKind kind, const char *name, const char *value) {
    struct http_exchange *x = context;
    struct es_buffer *b = &x->request_headers;
    size_t len = value ? strlen(value) : 0, at;

    (void)kind;
    while (len > 0 && (value[len - 1] == ' ' || value[len - 1] == '\t'))
        len--;
    if (es_buffer_reserve(b, strlen(name) + len + 2) != 0)
        return MHD_NO;
    const char *earlier = sv_header(&x->r, name);

    if (!earlier) {
        es_buffer_add(b, name, strlen(name) + 1);
        es_buffer_add(b, value, len);
        es_buffer_add(b, "", 1);
        return MHD_YES;
    }
    at = (size_t)(earlier - b->chars) + strlen(earlier);
    memmove(b->chars + at + 1 + len, b->chars + at, b->len - at);
    b->chars[at] = ',';
    memcpy(b->chars + at + 1, len ? value : "", len);
    b->len += len + 1;
    return MHD_YES;
}

/* False: a proxy might see the end of the body elsewhere than this server does (RFC 9112, section 6.3). */
static bool take_body_size(struct http_exchange *x) {
    const char *length = sv_header(&x->r, "Content-Length"), *coding = sv_header(&x->r, "Transfer-Encoding");

    x->body_size = length || coding ? UINT64_MAX : 0;
    if (coding)
        return strcasecmp(coding, "chunked") == 0 && !length;
    return !length || (es_digits_parse(fmt_text(length), &x->body_size) && x->body_size != UINT64_MAX);
}

static const char *static_method(const char *method) {
    static const char *const methods[] = {"POST", "GET", "HEAD", "PUT", "DELETE", "OPTIONS"};

    for (size_t i = 0; i < sizeof methods / sizeof *methods; i++)
        if (strcmp(method, methods[i]) == 0)
            return methods[i];
    return "OTHER";
}

static void begin(struct http_exchange *x, const char *method) {
    x->peer->idle_ms = 0;
    x->method = static_method(method);
    MHD_get_connection_values(x->connection, MHD_HEADER_KIND, copy_header, x);
    if (!take_body_size(x)) {
        sv_set_header(&x->r, "Connection", "close");
        sv_invalid(&x->r, "a body needs either one Content-Length, or Transfer-Encoding: chunked");
    } else if (sv_check_buffer(&x->r, &x->request_headers) && sv_route(x)) {
        if (!x->r.route->takes && x->body_size > 0)
            sv_invalid(&x->r, "%s %s takes no body; parameters belong in the URL", method, x->r.route->path);
        else
            sv_guard->admit(&x->r);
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
        return MHD_NO;
    *len = 0;
    return !x->response && x->state != HTTP_READING && x->incoming.len >= INCOMING_MAX ? suspend(x) : MHD_YES;
}

static enum MHD_Result on_request(void *context, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *bytes, size_t *len,
                                  void **exchange) {
    struct http_exchange *x = *exchange;

    (void)context, (void)connection, (void)path, (void)version;
    if (x->state == HTTP_NEW)
        begin(x, method);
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
    sv_closed(x);
}

static void on_completed(void *context, struct MHD_Connection *connection, void **exchange,
                         enum MHD_RequestTerminationCode why) {
    (void)context, (void)connection;
    if (*exchange)
        complete(*exchange, why == MHD_REQUEST_TERMINATED_COMPLETED_OK);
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
        LIST_REMOVE(peer, link);
        sv_guard->drop_grants(peer->grants);
        free(peer);
        sv_counts.connections--;
    }
}

/* The time-out of libmicrohttpd restarts with every byte, so it does not stop a client that sends its headers slowly. */
void sv_close_idle(uint64_t now_ms) {
    struct http_peer *peer;

    LIST_FOREACH(peer, &peers, link)
    if (peer->idle_ms != 0 && now_ms > peer->idle_ms + sv_options.timeout_ms)
        shutdown(peer->fd, SHUT_RDWR);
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
                            MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_MEMORY,
                            MHD_OPTION_CONNECTION_TIMEOUT, (sv_options.timeout_ms + 999) / 1000, MHD_OPTION_ARRAY,
                            cert ? tls : tls + 3, MHD_OPTION_END);
}
