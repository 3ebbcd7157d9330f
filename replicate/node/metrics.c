/* metrics.c: serves this node's metrics for Prometheus (text format 0.0.4) and its health for orchestrators, over
 * HTTP/1.0. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/base/prometheus.h"
#include "replicate/net/resolve.h"
#include "replicate/node/daemon.h"

#define REQUEST_MAX 4096u /* requests of scrapers are shorter */
#define SCRAPERS_MAX 64u
#define LISTENERS_MAX 8u /* addresses of the host name */
#define TIMEOUT_MS 5000u

struct scraper {
    struct rd_metrics *all;
    struct scraper *next;
    uv_tcp_t tcp;
    uv_write_t write;
    struct es_buffer out;
    char in[REQUEST_MAX + 1];
    size_t len;
    uint64_t since;
    bool closing, answered;
};

struct rd_metrics {
    struct rd_daemon *d;
    uv_tcp_t listeners[LISTENERS_MAX];
    size_t listener_count;
    struct scraper *first;
    size_t count;
    bool closing;
};

static void scraper_closed(uv_handle_t *h) {
    struct scraper *s = h->data, **at = &s->all->first;
    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
    s->all->count--;
    es_buffer_release(&s->out);
    free(s);
}

static void close_scraper(struct scraper *s) {
    if (!s->closing)
        uv_close((uv_handle_t *)&s->tcp, scraper_closed);
    s->closing = true;
}

/* ---- metrics ---- */

static void put_peers(const struct rd_members *m, struct es_metrics *out) {
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s);
    uint64_t last = rep_next_index(m->host->driver) - 1, match;
    es_metrics_begin(out, "raft_voter", "Members: 1 has a vote, 0 is catching up.");
    for (size_t i = 0; i < count; i++)
        es_metrics_sample(out, "peer", fmt_text(s[i].address), s[i].role == REP_VOTER);
    es_metrics_begin(out, "raft_peer_connected", "Whether the peer is connected.");
    for (size_t i = 0; i < m->book.count; i++)
        if (i != m->book.self)
            es_metrics_sample(out, "peer", fmt_text(m->book.nodes[i].name), rd_net_is_up(m->net, i));
    if (!m->host->leads)
        return;
    es_metrics_begin(out, "raft_match_index", "Newest frame confirmed by the peer; reported by the leader.");
    for (size_t i = 0; i < count; i++)
        if (s[i].id != m->host->raft_id && rep_match(m->host->driver, s[i].id, &match))
            es_metrics_sample(out, "peer", fmt_text(s[i].address), match);
    es_metrics_begin(out, "raft_lag_frames", "Frames not yet confirmed by the peer; reported by the leader.");
    for (size_t i = 0; i < count; i++)
        if (s[i].id != m->host->raft_id && rep_match(m->host->driver, s[i].id, &match))
            es_metrics_sample(out, "peer", fmt_text(s[i].address), last - match);
    es_metrics_begin(out, "raft_queued_bytes", "Bytes waiting to be sent to the peer.");
    for (size_t i = 0; i < m->book.count; i++)
        if (i != m->book.self)
            es_metrics_sample(out, "peer", fmt_text(m->book.nodes[i].name), rd_net_queued(m->net, i));
}

static void put_clocks(const struct rd_wall_clocks *c, struct es_buffer *out) {
    struct es_metrics m = {.out = out, .in_millionths = true};
    uint64_t skew_us;
    es_metrics_begin(&m, "raft_clock_skew_seconds", "Difference between the peer's clock and this node's.");
    for (size_t i = 0; i < c->members->book.count; i++)
        if (rd_wall_clocks_skew(c, i, &skew_us))
            es_metrics_sample(&m, "peer", fmt_text(c->members->book.nodes[i].name), skew_us);
}

static void put_states(const struct rd_health *h, struct es_metrics *m) {
    es_metrics_begin(m, "raft_node_state", "State of each node, according to this node's probes.");
    for (const struct rd_node_health *n = h->nodes; n < h->nodes + REP_SERVERS_MAX; n++) {
        struct es_metrics of_node = *m;
        of_node.common = (struct es_label){"peer", fmt_text(n->name)};
        for (enum rd_state s = RD_UNKNOWN; n->name[0] && s < RD_STATES; s++)
            es_metrics_sample(&of_node, "state", fmt_text(rd_state_word(s)), n->state == s);
    }
    es_metrics_begin(m, "raft_probe_failures", "Consecutive failed probes of the node.");
    for (const struct rd_node_health *n = h->nodes; n < h->nodes + REP_SERVERS_MAX; n++)
        if (n->name[0])
            es_metrics_sample(m, "peer", fmt_text(n->name), n->failures);
}

static void put_findings(const struct rd_health *h, struct es_metrics *m) {
    const struct rd_book *book = &h->members->book;
    es_metrics_begin(m, "raft_finding",
                     "What a node reports about itself: 1 a notice, 2 degraded, 3 cannot serve, 4 split brain.");
    for (size_t i = 0; i < book->count; i++) {
        const struct rd_findings *all = rd_findings_of(h, i);
        struct es_metrics of_node = *m;
        of_node.common = (struct es_label){"peer", fmt_text(book->nodes[i].name)};
        for (const struct rd_finding *f = all->at; f < all->at + all->count; f++)
            es_metrics_sample(&of_node, "kind", fmt_text(f->word), f->severity + 1u);
    }
}

static void put_discovery(const struct rd_discovery *y, struct es_metrics *m) {
    const struct rd_discovery_counts counts = rd_discovery_counts(y);
    es_metrics_put(m, "discovery_announcements_total", "Announcements accepted.", counts.accepted);
    es_metrics_put(m, "discovery_strangers_total", "Datagrams without the secret, or from a node that may not join.",
                   counts.strangers);
    es_metrics_put(m, "discovery_replays_total", "Announcements that were repeated or out of date.", counts.replays);
}

static void put_role(const struct rd_host *host, struct es_buffer *out) {
    struct es_metrics m = {.out = out, .common = {"node", fmt_text(host->config->node)}};
    es_metrics_begin(&m, "raft_role", "Role of the node.");
    es_metrics_sample(&m, "role", FMT_TEXT("leader"), host->leads);
    es_metrics_sample(&m, "role", FMT_TEXT("follower"), !host->leads && host->leader != 0);
    es_metrics_sample(&m, "role", FMT_TEXT("candidate"), host->leader == 0);
}

static void put_metrics(const struct rd_daemon *d, struct es_buffer *out) {
    struct es_metrics m = {.out = out};
    struct esdb_memory memory;
    const char *why;
    es_metrics_put(&m, "raft_up", "Whether the node participates (1) or waits for a store (0).",
                   d->host.driver != NULL);
    es_metrics_put(&m, "raft_ready", "Whether /health/ready succeeds.", rd_health_is_ready(&d->health, &why));
    if (d->discovery)
        put_discovery(d->discovery, &m);
    put_findings(&d->health, &m);
    if (!d->host.driver)
        return;
    put_role(&d->host, out);
    rd_healer_put_metrics(d->healer, &m);
    es_metrics_put(&m, "raft_term", "Current term.", rep_term(d->host.driver));
    es_metrics_put(&m, "raft_committed_index", "Newest frame that is committed and durable on this node.",
                   rep_committed(d->host.driver));
    es_metrics_put(&m, "raft_last_index", "Newest frame in this node's log.", rep_next_index(d->host.driver) - 1);
    es_metrics_put(&m, "raft_disk_full", "Whether the disk is full.", rd_disk_is_full(&d->host));
    es_metrics_put(&m, "raft_elections_total", "Number of times this node became leader.", d->counted.elections);
    es_metrics_put(&m, "requests_waiting", "Appends not yet answered.", d->requests.count);
    es_metrics_put(&m, "appends_total", "Appends answered with a receipt by this node.", d->requests.appends);
    es_metrics_put(&m, "appended_events_total", "Events in these appends.", d->requests.events);
    es_metrics_put(&m, "refusals_total", "Appends answered with an error by this node.", d->requests.refusals);
    es_metrics_put(&m, "written_frames_total", "Frames written to this node's log.", d->counted.frames);
    es_metrics_put(&m, "written_bytes_total", "Bytes of these frames received from clients or the leader.",
                   d->counted.bytes);
    esdb_memory_level(&memory);
    es_metrics_put(&m, "memory_pressure_level", "Memory pressure: 0 normal, 1 elevated, 2 critical.", memory.level);
    es_metrics_put(&m, "memory_pressure_changes_total", "Changes of that level.", memory.changes);
    put_peers(&d->members, &m);
    put_states(&d->health, &m);
    put_clocks(&d->requests.clocks, out);
    es_metrics_put(&m, "raft_failure_tolerance", "Voters that can still be lost without losing the quorum.",
                   rd_failure_tolerance(&d->health));
}

/* ---- HTTP ---- */

static void written(uv_write_t *request, int status) {
    (void)status;
    close_scraper(request->handle->data);
}

/* A query string after the path is ignored. */
static bool asks_for(const char *target, const char *path) {
    size_t len = strlen(path);
    return strncmp(target, path, len) == 0 && (target[len] == ' ' || target[len] == '?');
}

/* Returns the status. */
static const char *put_body(const struct rd_daemon *d, const char *target, struct es_buffer *out) {
    const char *why;
    if (asks_for(target, "/metrics") || asks_for(target, "/")) {
        put_metrics(d, out);
    } else if (asks_for(target, "/health/live")) { /* restarting a node does not bring back a quorum */
        es_buffer_printf(out, "live\n");
    } else if (!asks_for(target, "/health/ready") && !asks_for(target, "/health")) {
        es_buffer_printf(out, "only GET /metrics, /health/live and /health/ready\n");
        return "404 Not Found";
    } else if (rd_health_is_ready(&d->health, &why)) {
        es_buffer_printf(out, "ready\n");
    } else {
        es_buffer_printf(out, "not ready: this node %s\n", why);
        if (rd_founding_state(d->founding))
            es_buffer_printf(out, "%.500s\n", rd_founding_state(d->founding));
        return "503 Service Unavailable";
    }
    return "200 OK";
}

static void answer(struct scraper *s) {
    struct es_buffer body = {0};
    bool get = strncmp(s->in, "GET ", 4) == 0, head = strncmp(s->in, "HEAD ", 5) == 0;
    const char *status = put_body(s->all->d, get || head ? strchr(s->in, ' ') + 1 : "", &body);
    s->answered = true;
    es_buffer_printf(&s->out,
                     "HTTP/1.0 %s\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\nContent-Length: %zu\r\n"
                     "Connection: close\r\n\r\n",
                     status, body.len);
    es_buffer_add(&s->out, body.at, head ? 0 : body.len);
    es_buffer_release(&body);
    uv_buf_t buf = uv_buf_init((char *)s->out.at, (unsigned)s->out.len);
    if (uv_write(&s->write, (uv_stream_t *)&s->tcp, &buf, 1, written) < 0)
        close_scraper(s);
}

static void allocate(uv_handle_t *h, size_t suggested, uv_buf_t *buf) {
    struct scraper *s = h->data;
    (void)suggested;
    *buf = uv_buf_init(s->in + s->len, (unsigned)(REQUEST_MAX - s->len));
}

static void got_bytes(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf) {
    struct scraper *s = stream->data;
    (void)buf;
    if (n == 0 || s->closing)
        return;
    if (n < 0 || s->answered) {
        close_scraper(s);
        return;
    }
    s->len += (size_t)n;
    s->in[s->len] = '\0';
    if (strstr(s->in, "\r\n\r\n") || strstr(s->in, "\n\n"))
        answer(s);
    else if (s->len == REQUEST_MAX)
        close_scraper(s);
}

/* Idle connections must not crowd out a liveness probe, whose failure gets the daemon restarted. */
static void close_oldest(struct rd_metrics *m) {
    struct scraper *oldest = m->first;
    for (struct scraper *s = m->first; s; s = s->next)
        oldest = s->closing ? oldest : s;
    close_scraper(oldest);
}

static void accept_scraper(uv_stream_t *listener, int status) {
    struct rd_metrics *m = listener->data;
    struct scraper *s = status < 0 ? NULL : calloc(1, sizeof *s);
    if (!s)
        return;
    s->all = m;
    s->since = es_monotonic_ms();
    uv_tcp_init(&m->d->host.loop, &s->tcp);
    s->tcp.data = s;
    s->next = m->first;
    m->first = s;
    m->count++;
    if (m->count > SCRAPERS_MAX)
        close_oldest(m);
    if (uv_accept(listener, (uv_stream_t *)&s->tcp) < 0 ||
        uv_read_start((uv_stream_t *)&s->tcp, allocate, got_bytes) < 0)
        close_scraper(s);
}

static bool is_repeated(const struct addrinfo *first, const struct addrinfo *a) {
    for (; first != a; first = first->ai_next)
        if (first->ai_addrlen == a->ai_addrlen && memcmp(first->ai_addr, a->ai_addr, a->ai_addrlen) == 0)
            return true;
    return false;
}

/* Listens on those addresses of a name that this machine has; there must be one. */
static int listen_on(struct rd_metrics *m, const struct addrinfo *found) {
    bool any = false;
    int rc = 0;
    for (const struct addrinfo *a = found; a && m->listener_count < LISTENERS_MAX; a = a->ai_next) {
        if (is_repeated(found, a))
            continue;
        uv_tcp_t *listener = &m->listeners[m->listener_count++];
        uv_tcp_init(&m->d->host.loop, listener);
        listener->data = m;
        rc = uv_tcp_bind(listener, a->ai_addr, 0);
        if (rc == 0)
            rc = uv_listen((uv_stream_t *)listener, SCRAPERS_MAX, accept_scraper);
        if (rc < 0 && rc != UV_EADDRNOTAVAIL && rc != UV_EAFNOSUPPORT)
            return rc;
        any = any || rc == 0;
    }
    return any ? 0 : rc;
}

int rd_metrics_open(struct rd_daemon *d, struct rd_metrics **out, struct esdb_error *err) {
    const struct rd_address *a = &d->host.config->metrics, loopback = {"127.0.0.1", a->port};
    struct addrinfo *found;
    if (!a->host[0])
        return 0;
    struct rd_metrics *m = calloc(1, sizeof *m);
    if (!m)
        return es_fail(err, -ENOMEM, "metrics");
    m->d = d;
    *out = m;
    /* localhost must work without a name service, too */
    int rc = rd_resolve(strcmp(a->host, "localhost") == 0 ? &loopback : a, SOCK_STREAM, 0, &found);
    if (rc != 0)
        return es_fail(err, ESDB_EUSAGE, "metrics: %s: %s", a->host, gai_strerror(rc));
    rc = listen_on(m, found);
    freeaddrinfo(found);
    return rc < 0 ? es_fail(err, rc, "metrics: %s:%u", a->host, a->port) : 0;
}

void rd_metrics_tick(struct rd_metrics *m) {
    for (struct scraper *s = m ? m->first : NULL; s; s = s->next)
        if (es_monotonic_ms() - s->since > TIMEOUT_MS)
            close_scraper(s);
}

void rd_metrics_close(struct rd_metrics *m) {
    if (!m || m->closing)
        return;
    m->closing = true;
    for (size_t i = 0; i < m->listener_count; i++)
        uv_close((uv_handle_t *)&m->listeners[i], NULL);
    for (struct scraper *s = m->first; s; s = s->next)
        close_scraper(s);
}
