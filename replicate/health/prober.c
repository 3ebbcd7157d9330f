/* prober.c: probes a node at three depths: the connection, its event loop, and a read of its store.
 *
 * RD_PROBE is answered by two reports (report.c): RD_STALLED at once, and the node's real condition after the read.
 *
 *   RD_PROBE    8 u64 number   16 u64 index of the frame to report; 0: the newest committed one
 *
 * A node that speaks protocol 1 knows neither. Its event loop answers RD_ASK_COMMITTED instead. Then it is asked for
 * the manifest of a single frame, which it sends only if it finds that frame committed, with the same checksum, on its
 * disk. */
#include <string.h>

#include "replicate/fetch/segment_protocol.h"
#include "replicate/health/health.h"

#define OURS (UINT64_C(1) << 63) /* set in the numbers of probes, unlike in those of reads and fetches */
#define RESEND_MS 250u           /* an answer is dropped if the connection in its direction is not up yet */
#define REFUSED_MS 3000u         /* a node that was refused introduces itself again sooner than this */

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
    if (p->incarnation == m->roster.supersedes && p->version >= RD_VERSION_MEMBERS) /* it stops when it learns that */
        return 0;
    return p->incarnation != own.incarnation && es_monotonic_ms() - p->heard < REFUSED_MS ? p->incarnation : 0;
}

static bool send_probe(struct rd_members *m, const struct rd_probe *p) {
    unsigned char out[RD_PROBE_SIZE] = {0};
    if (rd_net_version(m->net, p->peer) < RD_VERSION_MEMBERS)
        return rd_net_send_number(m->net, p->peer, RD_ASK_COMMITTED, p->number);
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
    p->number = OURS | ++h->number;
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

/* ---- nodes that speak protocol 1 ---- */

/* Its event loop has answered: asks whether it has a frame that is committed here. */
static void take_committed(struct rd_health *h, struct rd_probe *p, const unsigned char *bytes) {
    struct rep_frame f;
    unsigned char out[RD_ASK_SIZE];
    uint64_t index = p->index ? p->index : rd_health_settled(h);
    bool leads = fmt_get32(bytes + 24) == 0;
    p->report = (struct rd_report){.condition = RD_OK,
                                   .older = true,
                                   .leads = leads,
                                   .incarnation = h->members->peers[p->peer].incarnation,
                                   .committed = leads ? fmt_get64(bytes + 16) : 0};
    if (index > rep_committed(h->host->driver) || !rd_log_look(h->host->log, index, &f)) {
        finish(h, p);
        return;
    }
    p->report.condition = RD_STALLED;
    p->report.index = index;
    p->report.checksum = f.checksum;
    rd_ask_manifest_encode(&(struct rd_ask_manifest){p->number, index, index, f.checksum}, out);
    rd_net_send_bytes(h->members->net, p->peer, out, sizeof out);
}

static void take_manifest(struct rd_health *h, struct rd_probe *p, bool has_frame) {
    struct rd_report *r = &p->report;
    r->condition = has_frame ? RD_OK : RD_CATCHING_UP;
    if (!has_frame)
        r->index = r->checksum = 0;
    if (r->committed < r->index)
        r->committed = r->index;
    finish(h, p);
}

static const char *take_older(struct rd_health *h, const struct rd_message *in) {
    struct rd_probe *p = find(h, in->peer, in->number);
    struct rd_manifest m;
    if (in->type == RD_COMMITTED) {
        if (in->len != RD_COMMITTED_SIZE)
            return "sent an invalid answer";
        if (p && !is_answered(p))
            take_committed(h, p, in->bytes);
        return NULL;
    }
    const char *why = rd_manifest_decode(in->bytes, in->len, &m);
    if (!why && p && p->report.older)
        take_manifest(h, p, m.count > 0);
    return why;
}

/* ---- messages ---- */

void rd_probe_answer(struct rd_health *h, size_t peer, uint64_t number, const struct rd_report *r) {
    unsigned char out[RD_REPORT_SIZE_MAX];
    if (peer == h->members->book.self) {
        take_report(h, peer, number, r);
        return;
    }
    unsigned version = rd_net_version(h->members->net, peer);
    if (version < RD_VERSION_MEMBERS) /* it may have been downgraded since it asked */
        return;
    size_t len = rd_report_encode(r, number, version >= RD_VERSION_UPKEEP, out);
    rd_net_send_bytes(h->members->net, peer, out, len);
}

static bool is_report(const struct rd_message *in) {
    return in->type == RD_REPORT || in->type == RD_REPORT_FINDINGS;
}

bool rd_health_is_message(const struct rd_message *in) {
    if (in->type == RD_COMMITTED || in->type == RD_MANIFEST)
        return in->number & OURS;
    return in->type == RD_PROBE || is_report(in);
}

const char *rd_health_take(struct rd_health *h, const struct rd_message *in) {
    struct rd_report r;
    if (in->type != RD_PROBE && !is_report(in))
        return take_older(h, in);
    if (in->type == RD_PROBE && in->len == RD_PROBE_SIZE)
        rd_report_request(h, in->peer, in->number, fmt_get64(in->bytes + 16));
    else if (is_report(in) && rd_report_decode(in->bytes, in->len, &r))
        take_report(h, in->peer, in->number, &r);
    else
        return "sent an invalid probe or report";
    return NULL;
}
