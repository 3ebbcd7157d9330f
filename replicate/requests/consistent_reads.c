/* consistent_reads.c: linearizable reads. A request is answered once this node can read everything that was committed
 * anywhere before the request.
 *
 *     ASKING --- this node leads: asks a majority ---> PROBING --- they still follow ---+
 *       |  ^                        | lost, or too late |                               v
 *       |  +------------------------+-------------------+                            WAITING --- shown here --> answered
 *       v  |                        |                                                   ^
 *     another node leads: FORWARDED +--- its commit index ------------------------------+
 *
 * Nothing is written, so questions can be repeated at any time. They then get a new number. The answer to any question that was
 * asked after a request began is proof for that request, so a round trip may take longer than the pause between repetitions.
 *
 * The node also makes requests of its own. Each answer stamps the head page, which lets ordinary reads go on for a while without
 * asking (libcore/append/in_touch.h). */
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/wait.h"
#include "replicate/requests/requests.h"

#define AGAIN_MS 250          /* messages may get lost */
#define PROBES_AT_ONCE 8u     /* requests that arrive in the meantime share the next probe */
#define READS_MAX 4096u       /* of all clients and peers */
#define PEER_TIMEOUT_MS 10000 /* the client has timed out by then */

/* A stamp lasts this long from the beginning of its request: on slow disks, longer than any silence that they explain. The manual
 * states it. */
#define STAMP_MS 1000u
#define STAMP_ELECTIONS 2u
#define RENEWALS_PER_STAMP 6u

enum state { ASKING, PROBING, FORWARDED, WAITING };

struct read {
    struct read *next;
    enum state state;
    struct rd_client *client; /* NULL: from a peer, or only for a stamp */
    bool is_of_peer;
    size_t peer;                 /* the peer; for a forwarded request, the leader */
    uint64_t origin;             /* raft id of the peer that asked */
    uint64_t peer_number;        /* of the request at that peer */
    uint64_t probe, first_probe; /* numbers of the driver; 0: none yet */
    uint64_t first_question;     /* number of the first message that was sent for it; 0: none yet */
    uint64_t deadline, asked_at;
    uint64_t began_ms; /* es_machine_ms() */
    uint64_t index;    /* WAITING */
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
    q->began_ms = es_machine_ms();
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

/* ---- stamps ---- */

static uint64_t stamp_ms(const struct rd_reads *r) {
    return STAMP_MS + STAMP_ELECTIONS * rep_election_ms(r->host->driver);
}

static void stamp(struct rd_reads *r, const struct read *answered) {
    if (answered->began_ms > r->confirmed_ms)
        r->confirmed_ms = answered->began_ms;
    if (!r->host->stopping)
        rd_log_stamp(r->host->log, r->confirmed_ms + stamp_ms(r));
}

/* A late answer still helps a reader that has been waiting since then. */
static void renew_stamp(struct rd_reads *r) {
    const uint64_t now = es_machine_ms();
    if (r->renewal_ms != 0 && now - r->renewal_ms < stamp_ms(r) / RENEWALS_PER_STAMP)
        return;
    r->renewal_ms = now;
    add(r, 0, stamp_ms(r) + ES_USUAL_WAIT_MS);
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
        q->is_of_peer = true;
        q->peer = in->peer;
        q->origin = refused.origin;
        return NULL;
    }
    if (in->len != RD_COMMITTED_SIZE || fmt_get32(in->bytes + 28) != 0)
        return "sent an invalid answer";
    for (struct read *q = r->first; q; q = q->next) {
        if (q->state == WAITING || q->first_question == 0 || in->number < q->first_question || in->number > r->number)
            continue;
        if (fmt_get32(in->bytes + 24) == 0) {
            q->state = WAITING;
            q->index = fmt_get64(in->bytes + 16);
        } else if (q->state == FORWARDED && q->peer == in->peer) {
            q->state = ASKING;
        }
    }
    rd_reads_committed(r);
    return NULL;
}

void rd_reads_probed(struct rd_reads *r, uint64_t number, int result, uint64_t index) {
    for (struct read **at = &r->first; *at;) {
        struct read *q = *at;
        const bool is_proof = result == 0 && q->state != WAITING && q->first_probe != 0 && number >= q->first_probe;
        if (!is_proof && (q->state != PROBING || q->probe != number)) {
            at = &q->next;
            continue;
        }
        q->state = result == 0 ? WAITING : ASKING;
        q->index = index;
        if (!q->is_of_peer) {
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
        stamp(r, q);
        if (q->client)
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
    renew_stamp(r);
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
        if (q->state == PROBING && q->probe > newest) {
            newest = q->probe;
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
        q->probe = number;
        q->first_probe = q->first_probe ? q->first_probe : number;
        q->asked_at = es_monotonic_ms();
    }
    rd_act(r->host, rc == REP_EBUSY || rc == REP_ENOTLEADER ? 0 : rc);
}

/* All waiting requests of this node share one message. */
static void forward(struct rd_reads *r) {
    size_t leader = rd_member_peer(r->members, r->host->leader);
    bool has_asked = false;
    for (struct read *q = r->first; q; q = q->next) {
        if (q->state != ASKING || q->is_of_peer)
            continue;
        if (!has_asked && !rd_net_send_number(r->members->net, leader, RD_ASK_COMMITTED, ++r->number))
            return;
        has_asked = true;
        q->state = FORWARDED;
        q->peer = leader;
        q->first_question = q->first_question ? q->first_question : r->number;
        q->asked_at = es_monotonic_ms();
    }
}

void rd_reads_pump(struct rd_reads *r) {
    if (r->host->ready)
        ask_majority(r);
    else if (!r->host->leads && r->host->leader != 0)
        forward(r);
}
