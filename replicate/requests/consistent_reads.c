/* consistent_reads.c: linearizable reads. A request is answered once this node can read everything that was committed
 * anywhere before the request.
 *
 *     ASKING --- this node leads: asks a majority ---> PROBING --- they still follow ---+
 *       |  ^                        | lost, or too late |                               v
 *       |  +------------------------+-------------------+                            WAITING --- shown here --> answered
 *       v  |                        |                                                   ^
 *     another node leads: FORWARDED +--- its commit index ------------------------------+
 *
 * Nothing is written, so requests can be repeated at any time. They then get a new number, since the answer to an
 * earlier request is no proof for a later one. */
#include <stdio.h>
#include <stdlib.h>

#include "replicate/requests/requests.h"

#define AGAIN_MS 250          /* messages may get lost */
#define PROBES_AT_ONCE 8u     /* requests that arrive in the meantime share the next probe */
#define READS_MAX 4096u       /* of all clients and peers */
#define PEER_TIMEOUT_MS 10000 /* the client has timed out by then */

enum state { ASKING, PROBING, FORWARDED, WAITING };

struct read {
    struct read *next;
    enum state state;
    struct rd_client *client; /* NULL: from a peer */
    size_t peer;              /* the peer; for a forwarded request, the leader */
    uint64_t origin;          /* raft id of the peer that asked */
    uint64_t peer_number;     /* of the request at that peer */
    uint64_t number;          /* ours: of the driver (PROBING) or the message (FORWARDED) */
    uint64_t deadline, asked_at;
    uint64_t index; /* WAITING */
};

static void drop(struct rd_reads *r, struct read **at) {
    struct read *q = *at;
    *at = q->next;
    r->count--;
    free(q);
}

void rd_reads_release(struct rd_reads *r) {
    while (r->first)
        drop(r, &r->first);
}

static struct read *add(struct rd_reads *r, uint64_t number, uint64_t timeout_ms) {
    struct read *q = r->count < READS_MAX ? calloc(1, sizeof *q) : NULL;
    if (!q)
        return NULL;
    q->peer_number = number;
    q->deadline = es_monotonic_ms() + timeout_ms;
    struct read **last = &r->first;
    while (*last)
        last = &(*last)->next;
    *last = q;
    r->count++;
    return q;
}

/* ---- answers ---- */

static void tell_peer(struct rd_members *m, const struct read *q, int code, uint64_t index) {
    unsigned char out[RD_COMMITTED_SIZE] = {0};
    if (m->peers[q->peer].raft_id != q->origin)
        return;
    rd_put_head(out, RD_COMMITTED, sizeof out, q->peer_number);
    fmt_put64(out + 16, index);
    fmt_put32(out + 24, (uint32_t)code);
    rd_net_send_bytes(m->net, q->peer, out, sizeof out);
}

static void tell_client(struct rd_members *m, const struct read *q, int code) {
    assert(q->client && (code != 0 || q->state == WAITING));
    struct rd_diagnosis why;
    char text[sizeof why.text + 128];
    if (q->state != WAITING)
        rd_explain(m, &why);
    else if (rd_disk_is_full(m->host))
        rd_diagnose(&why, "committed events cannot arrive, because its disk is full");
    else
        rd_diagnose(&why, "committed events have not arrived yet");
    if (code == 0)
        snprintf(text, sizeof text, "%llu\n", (unsigned long long)q->index);
    else
        snprintf(text, sizeof text, "%s: no majority confirmed in time that this node is up to date: %s",
                 m->host->store, why.text);
    rd_client_text(q->client, code, text);
}

/* ---- new and closed requests ---- */

void rd_reads_add(struct rd_reads *r, struct rd_client *client, uint64_t timeout_ms) {
    struct read *q = add(r, 0, timeout_ms);
    if (q)
        q->client = client;
    else
        rd_client_text(client, ESDB_EUNAVAILABLE, "too many reads are waiting for a majority");
}

void rd_reads_forget(struct rd_reads *r, struct rd_client *client) {
    for (struct read **at = &r->first; *at;) {
        if ((*at)->client == client)
            drop(r, at);
        else
            at = &(*at)->next;
    }
}

const char *rd_reads_take(struct rd_reads *r, const struct rd_message *in) {
    if (in->type == RD_ASK_COMMITTED) {
        struct read refused = {
            .peer = in->peer, .origin = r->members->peers[in->peer].raft_id, .peer_number = in->number};
        struct read *q = r->host->ready ? add(r, in->number, PEER_TIMEOUT_MS) : NULL;
        if (!q) {
            tell_peer(r->members, &refused, RD_ENOTLEADER, 0);
            return NULL;
        }
        q->peer = in->peer;
        q->origin = refused.origin;
        return NULL;
    }
    if (in->len != RD_COMMITTED_SIZE || fmt_get32(in->bytes + 28) != 0)
        return "sent an invalid answer";
    for (struct read *q = r->first; q; q = q->next) {
        if (q->state != FORWARDED || q->number != in->number || q->peer != in->peer)
            continue;
        q->state = fmt_get32(in->bytes + 24) == 0 ? WAITING : ASKING;
        q->index = fmt_get64(in->bytes + 16);
    }
    rd_reads_committed(r);
    return NULL;
}

void rd_reads_probed(struct rd_reads *r, uint64_t number, int result, uint64_t index) {
    for (struct read **at = &r->first; *at;) {
        struct read *q = *at;
        if (q->state != PROBING || q->number != number) {
            at = &q->next;
            continue;
        }
        q->state = result == 0 ? WAITING : ASKING;
        q->index = index;
        if (q->client) {
            at = &q->next;
            continue;
        }
        tell_peer(r->members, q, result == 0 ? 0 : RD_ENOTLEADER, index);
        drop(r, at);
    }
    rd_reads_committed(r);
}

void rd_reads_committed(struct rd_reads *r) {
    uint64_t committed = rep_committed(r->host->driver);
    for (struct read **at = &r->first; *at;) {
        struct read *q = *at;
        if (q->state != WAITING || q->index > committed) {
            at = &q->next;
            continue;
        }
        tell_client(r->members, q, 0);
        drop(r, at);
    }
}

void rd_reads_role(struct rd_reads *r) {
    size_t leader = rd_member_peer(r->members, r->host->leader);
    for (struct read *q = r->first; q; q = q->next)
        if (q->state == FORWARDED && (r->host->leads || q->peer != leader))
            q->state = ASKING;
}

void rd_reads_down(struct rd_reads *r, size_t peer) {
    for (struct read *q = r->first; q; q = q->next)
        if (q->state == FORWARDED && q->peer == peer)
            q->state = ASKING;
}

void rd_reads_tick(struct rd_reads *r) {
    uint64_t now = es_monotonic_ms();
    for (struct read **at = &r->first; *at;) {
        struct read *q = *at;
        if ((q->state == PROBING || q->state == FORWARDED) && now - q->asked_at >= AGAIN_MS)
            q->state = ASKING;
        if (q->deadline > now) {
            at = &q->next;
            continue;
        }
        if (q->client)
            tell_client(r->members, q, ESDB_EUNAVAILABLE);
        drop(r, at);
    }
}

/* ---- asking ---- */

/* All waiting requests share one probe. */
static void ask_majority(struct rd_reads *r) {
    uint64_t number = 0, newest = 0;
    unsigned under_way = 0;
    bool any = false;
    for (struct read *q = r->first; q; q = q->next) {
        any = any || q->state == ASKING;
        if (q->state == PROBING && q->number > newest) {
            newest = q->number;
            under_way++;
        }
    }
    if (!any || under_way >= PROBES_AT_ONCE)
        return;
    int rc = rep_confirm(r->host->driver, es_monotonic_ms(), &number);
    for (struct read *q = r->first; q && rc == 0; q = q->next) {
        if (q->state != ASKING)
            continue;
        q->state = PROBING;
        q->number = number;
        q->asked_at = es_monotonic_ms();
    }
    rd_act(r->host, rc == REP_EBUSY || rc == REP_ENOTLEADER ? 0 : rc);
}

static void forward(struct rd_reads *r, struct read *q) {
    size_t leader = rd_member_peer(r->members, r->host->leader);
    if (!rd_net_send_number(r->members->net, leader, RD_ASK_COMMITTED, ++r->number))
        return;
    q->state = FORWARDED;
    q->peer = leader;
    q->number = r->number;
    q->asked_at = es_monotonic_ms();
}

void rd_reads_pump(struct rd_reads *r) {
    if (r->host->ready)
        ask_majority(r);
    else if (!r->host->leads && r->host->leader != 0)
        for (struct read *q = r->first; q; q = q->next)
            if (q->state == ASKING && q->client)
                forward(r, q);
}
