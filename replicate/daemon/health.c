/* health.c: implements "health" for esdb-cluster wait: whether every voter has everything that was committed when the
 * request arrived.
 *
 * The node that was asked queries the committed index of each voter (RD_ASK_COMMITTED). Since this includes the leader,
 * the highest of the first answers covers everything committed by then; voters with less are queried again. Followers
 * of an earlier version do not report it; if this node leads, it then uses what it knows as the leader. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/bytes.h"
#include "libcore/base/error.h"
#include "replicate/daemon/daemon_internal.h"

#define PATIENCE_MS 600u /* esdb-cluster waits for a second before it asks again */
#define AGAIN_MS 40u

struct answer {
    bool heard, tells;
    uint64_t first, now; /* the committed index there */
};

struct check {
    struct check *next;
    void *client;
    uint64_t client_number, number, began, asked_at;
    uint64_t own; /* committed here when the request arrived */
    struct answer answer[REP_SERVERS_MAX];
};

struct rd_health {
    struct rd_daemon *d;
    struct check *first;
    uint64_t number;
};

int rd_health_open(struct rd_daemon *d, struct rd_health **out) {
    *out = calloc(1, sizeof **out);
    if (!*out)
        return -ENOMEM;
    (*out)->d = d;
    return 0;
}

static void drop(struct check **at) {
    struct check *q = *at;
    *at = q->next;
    free(q);
}

void rd_health_close(struct rd_health *h) {
    while (h && h->first)
        drop(&h->first);
    free(h);
}

void rd_health_forget(struct rd_health *h, void *client) {
    for (struct check **at = &h->first; *at;) {
        if ((*at)->client == client)
            drop(at);
        else
            at = &(*at)->next;
    }
}

typedef bool voter_test(struct rd_daemon *d, struct check *q, size_t peer, uint64_t id);

/* Calls fn for each voter except this node, until it returns true. Returns the name of that voter, or NULL. */
static const char *find_voter(struct rd_daemon *d, struct check *q, voter_test *fn) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    for (size_t i = 0; i < count; i++) {
        size_t peer = rd_member_peer(d, s[i].id);
        if (s[i].role == REP_VOTER && s[i].id != d->raft_id && peer < d->book.count && fn(d, q, peer, s[i].id))
            return s[i].address;
    }
    return NULL;
}

static bool not_heard(struct rd_daemon *d, struct check *q, size_t peer, uint64_t id) {
    (void)d;
    (void)id;
    return !q->answer[peer].heard;
}

static uint64_t wanted(const struct check *q) {
    uint64_t most = q->own;
    for (size_t i = 0; i < REP_SERVERS_MAX; i++)
        most = q->answer[i].first > most ? q->answer[i].first : most;
    return most;
}

static bool lags(struct rd_daemon *d, struct check *q, size_t peer, uint64_t id) {
    const struct answer *a = &q->answer[peer];
    uint64_t match = 0;
    bool has = a->tells   ? a->now >= wanted(q)
               : d->leads ? rep_match(d->driver, id, &match) && match >= wanted(q)
                          : true;
    return !has;
}

static bool is_unhealthy(struct rd_daemon *d, struct check *q, struct rd_diagnosis *out) {
    const char *name;
    if (rd_is_unhealthy(d, out))
        return true;
    if ((name = find_voter(d, q, not_heard)) != NULL)
        return rd_diagnose(out, "a node is not responding: %s", name);
    if ((name = find_voter(d, q, lags)) != NULL)
        return rd_diagnose(out, "a node lags behind: %s", name);
    return rep_committed(d->driver) < wanted(q) && rd_diagnose(out, "this node lags behind");
}

static bool ask(struct rd_daemon *d, struct check *q, size_t peer, uint64_t id) {
    if (!q->answer[peer].heard || lags(d, q, peer, id))
        rd_send_number(d, peer, RD_ASK_COMMITTED, q->number);
    return false;
}

static void ask_voters(struct rd_health *h, struct check *q) {
    q->asked_at = rd_now(h->d);
    find_voter(h->d, q, ask);
}

/* Answers the requests that can be answered. */
static void settle(struct rd_health *h) {
    for (struct check **at = &h->first; *at;) {
        struct check *q = *at;
        struct rd_diagnosis why;
        bool wrong = is_unhealthy(h->d, q, &why);
        if (wrong && rd_now(h->d) - q->began < PATIENCE_MS) {
            at = &q->next;
            continue;
        }
        void *client = q->client;
        uint64_t number = q->client_number;
        drop(at);
        rd_client_text(client, number, wrong ? ESDB_EUNAVAILABLE : 0, wrong ? why.text : "healthy");
    }
}

void rd_health_add(struct rd_health *h, void *client, uint64_t number) {
    struct rd_diagnosis why;
    bool wrong = rd_is_unhealthy(h->d, &why);
    struct check *q = wrong ? NULL : calloc(1, sizeof *q);
    if (!q) {
        rd_client_text(client, number, ESDB_EUNAVAILABLE, wrong ? why.text : "out of memory");
        return;
    }
    q->client = client;
    q->client_number = number;
    q->number = RD_HEALTH_QUESTION | ++h->number;
    q->began = rd_now(h->d);
    q->own = rep_committed(h->d->driver);
    q->next = h->first;
    h->first = q;
    ask_voters(h, q);
    settle(h);
}

void rd_health_answered(struct rd_health *h, size_t peer, uint64_t number, int code, uint64_t committed) {
    for (struct check *q = h->first; q; q = q->next) {
        struct answer *a = &q->answer[peer];
        if (q->number != number)
            continue;
        if (!a->heard)
            a->first = committed;
        a->heard = true;
        a->tells = code == 0 || code == RD_EFOLLOWS;
        a->now = committed;
    }
    settle(h);
}

void rd_health_tick(struct rd_health *h) {
    settle(h);
    for (struct check *q = h->first; q; q = q->next)
        if (rd_now(h->d) - q->asked_at >= AGAIN_MS)
            ask_voters(h, q);
}
