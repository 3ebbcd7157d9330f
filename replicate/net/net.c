/* net.c: accepts connections, and carries the handshake and messages on them. */
#include <assert.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "replicate/net/call.h"
#include "replicate/net/net_internal.h"

#define QUIET_MS 10000       /* minimum interval between log lines that unauthenticated clients can cause */
#define USER_TIMEOUT_MS 5000 /* a connection ends if sent data stays unconfirmed this long: a silent partition */
#define DUPLICATE_MS 3000    /* a peer reconnects sooner than this, but takes longer to give up on a connection */
#define DUPLICATE_COUNT 4u

/* ---- logging ---- */

void rd_net_log(struct rd_net *net, const char *format, ...) {
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    net->events.log(net->events.context, text);
}

/* Failed connection attempts are logged at a limited rate, so that unauthenticated clients cannot fill the disk. */
static void log_rejection(struct connection *c, const char *why) {
    struct rd_net *net = c->net;
    net->counts.handshakes_failed++;
    if (uv_now(net->loop) < net->quiet_until)
        return;
    net->quiet_until = uv_now(net->loop) + QUIET_MS;
    rd_net_log(net, "rejected a connection from %s, which %s (%llu rejected so far)", c->from.host, why,
               (unsigned long long)(net->counts.handshakes_failed + net->counts.refused));
}

static const char *peer_name(const struct connection *c) {
    return c->peer < c->net->book->count ? c->net->book->nodes[c->peer].name : c->from.host;
}

/* ---- closing ---- */

static void maybe_done(struct rd_net *net) {
    if (!net->closing || net->handles > 0 || net->connections)
        return;
    void (*done)(void *) = net->done;
    void *context = net->events.context;
    free(net);
    done(context);
}

static void net_handle_closed(uv_handle_t *h) {
    struct rd_net *net = h->data;
    net->handles--;
    maybe_done(net);
}

static void connection_handle_closed(uv_handle_t *h) {
    struct connection *c = h->data;
    if (--c->handles > 0)
        return;
    struct rd_net *net = c->net;
    struct connection **at = &net->connections;
    while (*at != c)
        at = &(*at)->next;
    *at = c->next;
    net->counts.connections--;
    rd_handshake_release(&c->handshake);
    rd_inbox_release(&c->in);
    free(c);
    maybe_done(net);
}

void rd_connection_close(struct connection *c) {
    struct rd_net *net = c->net;
    if (c->closing)
        return;
    c->closing = true;
    uv_close((uv_handle_t *)&c->tcp, connection_handle_closed);
    uv_close((uv_handle_t *)&c->timer, connection_handle_closed);
    if (!c->incoming)
        rd_net_outgoing_ended(&net->out[c->peer], c->why ? c->why : "the connection was closed");
}

/* ---- output ---- */

struct write {
    uv_write_t request;
    struct connection *connection;
    size_t len;
    unsigned char bytes[] __attribute__((counted_by(len)));
};

static void written(uv_write_t *request, int status) {
    struct write *w = (struct write *)request;
    struct connection *c = w->connection;
    if (status < 0)
        rd_connection_close(c);
    free(w);
}

static bool write_bytes(struct connection *c, struct write *w) {
    uv_buf_t buf = uv_buf_init((char *)w->bytes, (unsigned)w->len);
    w->connection = c;
    /* usually the socket accepts everything without waiting for epoll; errors are reported again to written() */
    int n = uv_try_write((uv_stream_t *)&c->tcp, &buf, 1);
    if (n > 0 && (size_t)n == w->len) {
        free(w);
        return true;
    }
    if (n > 0)
        buf = uv_buf_init((char *)w->bytes + n, (unsigned)(w->len - (size_t)n));
    if (uv_write(&w->request, (uv_stream_t *)&c->tcp, &buf, 1, written) == 0)
        return true;
    free(w);
    return false;
}

static bool send_handshake(struct connection *c) {
    size_t len = c->handshake.out_len;
    if (len == 0)
        return true;
    struct write *w = malloc(sizeof *w + len);
    if (!w)
        return false;
    w->len = len;
    memcpy(w->bytes, c->handshake.out, len);
    c->handshake.out_len = 0;
    return write_bytes(c, w);
}

/* Encrypts the parts as the records of one message. Returns the size. */
static size_t seal(struct rd_channel *channel, const struct rep_bytes *parts, size_t count, size_t total,
                   unsigned char *plain, unsigned char *out) {
    size_t filled = 0, done = 0, len = 0;
    for (size_t i = 0; i < count; i++) {
        for (size_t at = 0; at < parts[i].len;) {
            size_t n = parts[i].len - at;
            if (n > RD_RECORD_DATA_MAX - filled)
                n = RD_RECORD_DATA_MAX - filled;
            memcpy(plain + filled, parts[i].at + at, n);
            filled += n;
            done += n;
            at += n;
            if (filled < RD_RECORD_DATA_MAX && done < total)
                continue;
            len += rd_channel_seal(channel, plain, filled, done == total, out + len);
            filled = 0;
        }
    }
    return len;
}

static bool send_message(struct connection *c, const struct rep_bytes *parts, size_t count) {
    struct rd_net *net = c->net;
    size_t total = 0;
    for (size_t i = 0; i < count; i++)
        total += parts[i].len;
    size_t waiting = uv_stream_get_write_queue_size((uv_stream_t *)&c->tcp);
    if (waiting > 0 && waiting + total > net->config->send_buffer_bytes) /* a single message is always accepted */
        return false;
    size_t records = (total + RD_RECORD_DATA_MAX - 1) / RD_RECORD_DATA_MAX;
    const size_t len = total + records * (RD_RECORD_HEADER + RD_RECORD_OVERHEAD);
    struct write *w = malloc(sizeof *w + len);
    if (!w)
        return false;
    w->len = len;
    const size_t sealed = seal(&c->handshake.channel, parts, count, total, net->plain, w->bytes);
    assert(sealed == len);
    if (write_bytes(c, w))
        return true;
    rd_connection_close(c); /* the stream now lacks a record */
    return false;
}

bool rd_net_send(struct rd_net *net, size_t peer, const struct rep_bytes *parts, size_t count) {
    return rd_net_is_up(net, peer) && send_message(net->out[peer].connection, parts, count);
}

bool rd_net_send_bytes(struct rd_net *net, size_t peer, const unsigned char *bytes, size_t len) {
    return rd_net_send(net, peer, &(struct rep_bytes){bytes, len}, 1);
}

bool rd_net_send_number(struct rd_net *net, size_t peer, enum rd_message_type type, uint64_t number) {
    unsigned char head[REP_MESSAGE_HEAD];
    rd_put_head(head, type, sizeof head, number);
    return rd_net_send_bytes(net, peer, head, sizeof head);
}

/* ---- input ---- */

/* Its key may have arrived during the handshake. */
static bool is_stranger(const struct connection *c) {
    return c->handshake.stranger && c->peer == SIZE_MAX;
}

static size_t size_max(void *context, unsigned type) {
    const struct connection *c = context;
    if (type == RD_CALL)
        return REP_MESSAGE_HEAD + RD_CALL_MAX;
    if (c->peer == SIZE_MAX && !(is_stranger(c) && (type == RD_BOOK || type == RD_INTRODUCTION)))
        return 0;
    return c->net->events.size_max(c->net->events.context, type);
}

/* A connection has one call, which is answered on it. */
static bool answer_call(struct connection *c) {
    char request[RD_CALL_MAX + 1] = {0};
    unsigned char head[RD_REPLY_HEAD] = {0};
    struct es_buffer reply = {0};
    if (c->called)
        return false;
    c->called = true;
    memcpy(request, c->in.message.at + REP_MESSAGE_HEAD, c->in.message.len - REP_MESSAGE_HEAD);
    int code = RD_ESTRANGER;
    if (is_stranger(c))
        es_buffer_add_string(&reply, RD_KEY_REFUSED);
    else
        code = c->net->events.call(c->net->events.context, c->handshake.peer, c->from.host, request, &reply);
    rd_put_head(head, RD_REPLY, sizeof head + reply.len, 0);
    fmt_put32(head + REP_MESSAGE_HEAD, (uint32_t)code);
    const struct rep_bytes parts[] = {{head, sizeof head}, {reply.at, reply.len}};
    bool answered = c->closing || (es_buffer_check(&reply) == 0 && send_message(c, parts, 2));
    es_buffer_release(&reply);
    return answered;
}

/* The introduction is the last that is read. */
static void take_from_stranger(struct connection *c, const struct rd_message *m) {
    bool of_interest = c->net->events.stranger(c->net->events.context, c->handshake.peer, c->from.host, m);
    if (m->type != RD_BOOK && !of_interest)
        log_rejection(c, RD_UNKNOWN_KEY);
    if (m->type == RD_INTRODUCTION)
        rd_connection_close(c);
}

static const char *take_message(struct connection *c) {
    const unsigned char *bytes = c->in.message.at;
    const struct rd_message m = {c->peer, fmt_get16(bytes), fmt_get64(bytes + 8), bytes, c->in.message.len};
    if (is_stranger(c))
        take_from_stranger(c, &m);
    if (m.type == RD_CALL)
        return answer_call(c) ? NULL : "sent an invalid message";
    if (is_stranger(c))
        return NULL;
    // cppcheck-suppress returnDanglingLifetime ; the result is a static text
    return c->net->events.message(c->net->events.context, &m);
}

/* False: close the connection. */
static bool take_messages(struct connection *c, const unsigned char *at, size_t len) {
    struct rd_net *net = c->net;
    struct esdb_error err = {0};
    int rc;
    while ((rc = rd_inbox_take(&c->in, &c->handshake.channel, &at, &len, size_max, c, &err)) > 0) {
        const char *why = take_message(c);
        if (why) {
            rd_net_log(net, "%s: closed the connection: it %s", peer_name(c), why);
            return false;
        }
        if (c->closing)
            return true;
    }
    if (rc < 0 && is_stranger(c))
        log_rejection(c, RD_UNKNOWN_KEY);
    else if (rc < 0 && err.text[0])
        rd_net_log(net, "%s: closed the connection: it %s", peer_name(c), err.text);
    return rc == 0;
}

/* ---- the handshake ---- */

static void handshake_late(uv_timer_t *timer) {
    struct connection *c = timer->data;
    if (c->incoming && c->handshake.state != RD_HANDSHAKE_DONE)
        log_rejection(c, "did not authenticate in time");
    c->why = "no answer";
    rd_connection_close(c);
}

bool rd_net_is_duplicate(const struct rd_net *net, size_t peer) {
    const struct outgoing *o = &net->out[peer];
    return o->replacements >= DUPLICATE_COUNT && uv_now(net->loop) - o->replaced_at < DUPLICATE_MS;
}

/* A peer opens only one connection, so the earlier one is dead, or belongs to a copy of that node. */
static void replace_connection(struct connection *earlier, const struct connection *c) {
    struct outgoing *o = &c->net->out[c->peer];
    char address[RD_ADDRESS_TEXT_SIZE];
    uint64_t now = uv_now(c->net->loop);
    o->replacements = now - o->replaced_at < DUPLICATE_MS ? o->replacements + 1 : 1;
    o->replaced_at = now;
    if (o->replacements == DUPLICATE_COUNT)
        rd_net_log(c->net,
                   "%s seems to be running twice, at %s and at %s; the member's address is %s: stop the one that does "
                   "not listen there",
                   peer_name(c), earlier->from.host, c->from.host,
                   rd_address_print(&c->net->book->nodes[c->peer].address, address));
    rd_connection_close(earlier);
}

/* An incoming connection was authenticated.
 * A guest's connection ends with the timer of the handshake. */
static void took_peer(struct connection *c) {
    size_t peer = rd_book_find_key(c->net->book, c->handshake.peer);
    if (peer == c->net->book->count)
        return;
    uv_timer_stop(&c->timer);
    c->peer = peer;
    for (struct connection *d = c->net->connections; d; d = d->next)
        if (d != c && d->incoming && d->peer == peer && !d->closing)
            replace_connection(d, c);
    c->net->out[peer].was_called = true;
    rd_net_call_back(&c->net->out[peer]);
}

static void established(struct connection *c) {
    if (c->incoming) {
        took_peer(c);
        return;
    }
    uv_timer_stop(&c->timer);
    struct outgoing *o = &c->net->out[c->peer];
    o->up = true;
    o->up_since = uv_now(c->net->loop);
    rd_dial_worked(&o->dial);
    c->net->events.up(c->net->events.context, c->peer);
}

/* False: the handshake failed. */
static bool take_handshake(struct connection *c, const unsigned char **at, size_t *len) {
    struct esdb_error err = {0};
    while (*len > 0 && c->handshake.state != RD_HANDSHAKE_DONE) {
        size_t used = 0;
        if (rd_handshake_feed(&c->handshake, *at, *len, &used, &err) < 0) {
            if (c->incoming)
                log_rejection(c, err.text);
            snprintf(c->why_text, sizeof c->why_text, "the node there %.180s", err.text);
            c->why = c->why_text;
            return false;
        }
        *at += used;
        *len -= used;
        if (!send_handshake(c))
            return false;
        if (c->handshake.state == RD_HANDSHAKE_DONE)
            established(c);
    }
    return true;
}

static void allocate(uv_handle_t *h, size_t suggested, uv_buf_t *buf) {
    struct connection *c = h->data;
    (void)suggested;
    *buf = uv_buf_init((char *)c->net->scratch, sizeof c->net->scratch); /* processed before the next read */
}

static void got_bytes(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf) {
    struct connection *c = stream->data;
    if (n == 0 || c->closing)
        return;
    if (n < 0) {
        c->why = "the peer closed the connection (check that it has this node's key. If another node has taken this "
                 "one's place, "
                 "stop this one for good; if only its store or its peers were replaced, stop it and run esdb-cluster "
                 "invite on a member)";
        rd_connection_close(c);
        return;
    }
    const unsigned char *at = (const unsigned char *)buf->base;
    size_t len = (size_t)n;
    bool ok = take_handshake(c, &at, &len);
    if (ok && len > 0 && !c->closing)
        ok = c->incoming && take_messages(c, at, len); /* peers do not send on connections that this node opened */
    if (!ok)
        rd_connection_close(c);
}

/* ---- connections ---- */

struct connection *rd_connection_new(struct rd_net *net, bool incoming) {
    struct connection *c = calloc(1, sizeof *c);
    if (!c)
        return NULL;
    c->net = net;
    c->in.plain = net->plain;
    c->incoming = incoming;
    c->peer = SIZE_MAX;
    uv_tcp_init(net->loop, &c->tcp);
    uv_timer_init(net->loop, &c->timer);
    c->tcp.data = c->timer.data = c;
    c->handles = 2;
    c->next = net->connections;
    net->connections = c;
    net->counts.connections++;
    uv_timer_start(&c->timer, handshake_late, net->config->handshake_timeout_ms, 0);
    return c;
}

/* Data in flight is discarded with the connection, since a request must not arrive long after its sender is gone. */
static void tune(struct connection *c) {
    int fd, timeout = USER_TIMEOUT_MS;
    const struct linger none = {1, 0};
    uv_tcp_nodelay(&c->tcp, 1);
    uv_tcp_keepalive(&c->tcp, 1, 5);
    if (uv_fileno((uv_handle_t *)&c->tcp, &fd) < 0)
        return;
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof none);
}

static void accept_one(uv_stream_t *listener, int status) {
    struct rd_net *net = listener->data;
    struct connection *c = status < 0 ? NULL : rd_connection_new(net, true);
    if (!c)
        return;
    struct sockaddr_storage address = {0};
    int len = sizeof address;
    if (uv_accept(listener, (uv_stream_t *)&c->tcp) < 0) {
        rd_connection_close(c);
        return;
    }
    uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&address, &len);
    c->from = rd_host_of((struct sockaddr *)&address);
    if (net->counts.connections > net->config->connections_max) {
        net->counts.refused++;
        /* unauthenticated clients must not lock out peers for longer than the handshake timeout */
        rd_connection_close(c);
        return;
    }
    tune(c);
    rd_handshake_accept(&c->handshake, net->self, net->config->store_id, net->known[0], net->known_count);
    c->handshake.hears = net->events.hears;
    c->handshake.context = net->events.context;
    if (uv_read_start((uv_stream_t *)&c->tcp, allocate, got_bytes) < 0)
        rd_connection_close(c);
}

void rd_connection_start(struct connection *c) {
    tune(c);
    rd_handshake_start(&c->handshake, c->net->self, c->net->config->store_id, c->net->known[c->peer]);
    if (uv_read_start((uv_stream_t *)&c->tcp, allocate, got_bytes) < 0 || !send_handshake(c))
        rd_connection_close(c);
}

/* ---- starting and stopping ---- */

static int resolve_listen(const struct rd_address *a, struct addrinfo **out, struct esdb_error *err) {
    int rc = rd_resolve(a, SOCK_STREAM, AI_PASSIVE, out);
    return rc == 0 ? 0
                   : es_fail(err, ESDB_EUSAGE, "listen: %s: %s; set listen to an address of this host", a->host,
                             gai_strerror(rc));
}

/* libuv's codes are -errno on this platform. */
static int fail_listen(const struct rd_address *a, int code, struct esdb_error *err) {
    return es_fail(err, code, "listen: %s:%u%s", a->host, a->port,
                   code == -EADDRINUSE ? " (stop the process that has this port, or choose another one)" : "");
}

int rd_net_check_listen(const struct rd_address *address, struct esdb_error *err) {
    struct addrinfo *found;
    const int on = 1;
    int rc = resolve_listen(address, &found, err);
    if (rc < 0)
        return rc;
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) < 0 ||
        bind(fd, found->ai_addr, found->ai_addrlen) < 0)
        rc = fail_listen(address, -errno, err);
    es_close(&fd);
    freeaddrinfo(found);
    return rc;
}

static int bind_listener(struct rd_net *net, struct esdb_error *err) {
    struct addrinfo *found;
    int rc = resolve_listen(&net->config->listen, &found, err);
    if (rc < 0)
        return rc;
    uv_tcp_init(net->loop, &net->listener);
    net->listener.data = net;
    net->listening = true;
    net->handles++;
    rc = uv_tcp_bind(&net->listener, found->ai_addr, 0);
    freeaddrinfo(found);
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)&net->listener, 128, accept_one);
    return rc < 0 ? fail_listen(&net->config->listen, rc, err) : 0;
}

int rd_net_open(uv_loop_t *loop, const struct rd_config *config, const struct rd_book *book,
                const struct rd_identity *self, const struct rd_net_events *events, struct rd_net **out,
                struct esdb_error *err) {
    struct rd_net *net = calloc(1, sizeof *net);
    if (!net)
        return es_fail(err, -ENOMEM, "network");
    net->loop = loop;
    net->config = config;
    net->book = book;
    net->self = self;
    net->events = *events;
    *out = net;
    uv_async_init(loop, &net->found, rd_net_looked_up);
    net->found.data = net;
    net->handles++;
    int rc = bind_listener(net, err);
    for (size_t i = 0; i < REP_SERVERS_MAX; i++) {
        struct outgoing *o = &net->out[i];
        *o = (struct outgoing){.net = net, .peer = i};
        uv_timer_init(loop, &o->retry);
        o->retry.data = o;
        net->handles++;
    }
    if (rc == 0)
        rd_net_refresh(net);
    return rc; /* the caller must close the net even after an error, since libuv still has the handles */
}

bool rd_net_is_up(const struct rd_net *net, size_t peer) {
    return peer < net->book->count && net->out[peer].up;
}

unsigned rd_net_version(const struct rd_net *net, size_t peer) {
    return net->out[peer].up ? net->out[peer].connection->handshake.version : 0;
}

const struct rd_address *rd_net_address(const struct rd_net *net, size_t peer) {
    return &net->out[peer].address;
}

struct rd_caller rd_net_caller(const struct rd_net *net, size_t peer) {
    for (const struct connection *c = net->connections; c; c = c->next)
        if (c->incoming && c->peer == peer && !c->closing)
            return (struct rd_caller){c->from.host, c->handshake.version};
    return (struct rd_caller){"", 0};
}

size_t rd_net_queued(const struct rd_net *net, size_t peer) {
    const struct outgoing *o = &net->out[peer];
    return o->up ? uv_stream_get_write_queue_size((const uv_stream_t *)&o->connection->tcp) : 0;
}

void rd_net_get_counts(const struct rd_net *net, struct rd_net_counts *out) {
    *out = net->counts;
}

void rd_net_close(struct rd_net *net, void (*done)(void *context)) {
    net->closing = true;
    net->done = done;
    for (struct connection *c = net->connections; c; c = c->next)
        rd_connection_close(c);
    for (size_t i = 0; i < REP_SERVERS_MAX; i++) {
        struct outgoing *o = &net->out[i];
        o->retry.data = net;
        uv_close((uv_handle_t *)&o->retry, net_handle_closed);
        rd_lookup_drop(o->lookup);
        o->lookup = NULL;
        rd_dial_release(&o->dial);
    }
    uv_close((uv_handle_t *)&net->found, net_handle_closed);
    if (net->listening)
        uv_close((uv_handle_t *)&net->listener, net_handle_closed);
}
