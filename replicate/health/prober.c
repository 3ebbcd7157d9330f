/* prober.c: probes a node at three depths: the connection, its event loop, and a read of its store.
 *
 * RD_PROBE is answered by two reports (report.c): RD_STALLED at once, and the node's real condition after the read.
 *
 *   RD_PROBE    8 u64 number   16 u64 index of the frame to report; 0: the newest committed one */
#include <string.h>

#include "replicate/health/health.h"

#define RESEND_MS 250u   /* an answer is dropped if the connection in its direction is not up yet */
#define REFUSED_MS 3000u /* a node that was refused introduces itself again sooner than this */

/* ---- probes in progress ---- */

static struct rd_probe *find(const struct rd_health *h, size_t peer, uint64_t number) {
    struct rd_probe *p = h->probes;
    while (p && (p->number != number || p->peer != peer))
        p = p->next;
    return p;
}

void rd_probe_cancel(struct rd_health *h, struct rd_probe *p) {
    struct rd_probe **at = &h->probes;
    while (*at && *at != p)
        at = &(*at)->next;
    if (*at)
        *at = p->next;
    p->number = 0;
}

static void finish(struct rd_health *h, struct rd_probe *p) {
    rd_probe_cancel(h, p);
    p->done(p);
}

static bool is_answered(const struct rd_probe *p) {
    return p->report.condition <= RD_STALLED;
}

static void take_report(struct rd_health *h, size_t peer, uint64_t number, const struct rd_report *r) {
    struct rd_probe *p = find(h, peer, number);
    if (!p)
        return;
    p->report = *r;
    if (r->condition != RD_STALLED)
        finish(h, p);
}

/* ---- asking ---- */

/* Returns the incarnation for which a peer is being refused; 0: none. */
static uint64_t other_incarnation(const struct rd_members *m, size_t peer) {
    const struct rd_peer *p = &m->peers[peer];
    const struct rd_log_about own = rd_log_about(m->host->log);
    if (p->incarnation == m->roster.supersedes) /* it stops when it learns that */
        return 0;
    return p->incarnation != own.incarnation && es_monotonic_ms() - p->heard < REFUSED_MS ? p->incarnation : 0;
}

static bool send_probe(struct rd_members *m, const struct rd_probe *p) {
    unsigned char out[RD_PROBE_SIZE] = {0};
    rd_put_head(out, RD_PROBE, sizeof out, p->number);
    fmt_put64(out + 16, p->index);
    return rd_net_send_bytes(m->net, p->peer, out, sizeof out);
}

/* Sends or repeats a probe that has no answer yet, and notes what is known so far. */
static void keep_asking(struct rd_members *m, struct rd_probe *p) {
    p->report.incarnation = other_incarnation(m, p->peer);
    if (p->report.incarnation)
        p->report.condition = RD_OTHER_INCARNATION;
    else
        p->report.condition = rd_net_is_up(m->net, p->peer) ? RD_SILENT : RD_UNREACHABLE;
    p->report.findings.count = p->report.condition == RD_UNREACHABLE && m->peers[p->peer].last_words.word[0] ? 1 : 0;
    if (p->report.findings.count > 0)
        p->report.findings.at[0] = m->peers[p->peer].last_words;
    if (p->report.condition == RD_SILENT && es_monotonic_ms() >= p->send_at && send_probe(m, p))
        p->send_at = es_monotonic_ms() + RESEND_MS;
}

void rd_probe_start(struct rd_health *h, struct rd_probe *p, uint64_t timeout_ms) {
    p->number = ++h->number;
    p->deadline = es_monotonic_ms() + timeout_ms;
    p->send_at = 0;
    p->report = (struct rd_report){0};
    p->next = h->probes;
    h->probes = p;
    if (p->peer == h->members->book.self)
        rd_report_request(h, p->peer, p->number, p->index);
    else
        keep_asking(h->members, p);
}

static bool is_over(const struct rd_probe *p) {
    return es_monotonic_ms() >= p->deadline || (!p->waits && p->report.condition > RD_SILENT);
}

void rd_probes_tick(struct rd_health *h) {
    for (struct rd_probe *p = h->probes; p; p = p->next)
        if (!is_answered(p))
            keep_asking(h->members, p);
    for (struct rd_probe *p = h->probes; p;) {
        if (!is_over(p)) {
            p = p->next;
            continue;
        }
        finish(h, p);
        p = h->probes; /* its owner may have cancelled others */
    }
}

/* ---- messages ---- */

void rd_probe_answer(struct rd_health *h, size_t peer, uint64_t number, const struct rd_report *r) {
    unsigned char out[RD_REPORT_SIZE_MAX];
    if (peer == h->members->book.self) {
        take_report(h, peer, number, r);
        return;
    }
    size_t len = rd_report_encode(r, number, out);
    rd_net_send_bytes(h->members->net, peer, out, len);
}

static bool is_report(const struct rd_message *in) {
    return in->type == RD_REPORT || in->type == RD_REPORT_FINDINGS;
}

bool rd_health_is_message(const struct rd_message *in) {
    return in->type == RD_PROBE || is_report(in);
}

const char *rd_health_take(struct rd_health *h, const struct rd_message *in) {
    struct rd_report r;
    if (in->type == RD_PROBE && in->len == RD_PROBE_SIZE)
        rd_report_request(h, in->peer, in->number, fmt_get64(in->bytes + 16));
    else if (is_report(in) && rd_report_decode(in->bytes, in->len, &r))
        take_report(h, in->peer, in->number, &r);
    else
        return "sent an invalid probe or report";
    return NULL;
}
