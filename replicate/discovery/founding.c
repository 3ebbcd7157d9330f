/* founding.c: founds one cluster from nodes that start in any order, or none.
 *
 *   1. Each process draws a nonce. While it is empty, it sends the nonce and its list of names to the nodes on the list.
 *   2. A node that has the same list from all of them hashes names, keys and nonces into a proposal. It writes the list
 *      to raft/founding, and then tells the others that it agrees to that proposal.
 *   3. The first node of the list bootstraps the store when all agree to its proposal, which also determines the
 *      incarnation. The others join it like any empty node, and clients wait until all of them are voters.
 *
 * Each node was empty from drawing its nonce until it agreed, and all nonces were drawn before the first agreement. So
 * at one moment all were empty together, and no earlier cluster survives on any of them. A node that restarts or loses
 * its disk has a new nonce, which voids what was agreed for its predecessor, and its new connections replace those on
 * which an earlier cluster could still arrive.
 *
 * The first node may have bootstrapped without the others knowing. That is why raft/founding binds a node to its list
 * until the cluster is formed: with another list, it could found a second one. */
#include "replicate/discovery/founding.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "format/head.h"
#include "libcore/base/error.h"
#include "replicate/common/name_list.h"

#define AGREEMENT "founding" /* in raft/: a roster of the founders, with the proposed incarnation */
#define FOUNDED 1            /* a result: this node has created the store */
#define NONCE_SIZE 16u
#define PROPOSAL_SIZE 32u
#define REPEAT_MS 250u   /* between statements */
#define SETTLE_MS 1000u  /* between log lines about different states, */
#define REMIND_MS 60000u /* and about the same one */

struct founder {
    char name[RD_NAME_MAX + 1];
    bool heard; /* the rest is its latest statement */
    unsigned char nonce[NONCE_SIZE], agreed[PROPOSAL_SIZE];
    char list[RD_FOUNDERS_TEXT_SIZE];
};

struct rd_founding {
    struct rd_host *host;
    struct rd_members *members;
    struct founder founders[REP_SERVERS_MAX]; /* sorted by name */
    size_t count;
    struct founder *self; /* NULL: this node only joins */
    char list[RD_FOUNDERS_TEXT_SIZE];
    bool over; /* the cluster is formed */
    uint64_t sent_at, logged_at;
    char state[2 * RD_FOUNDERS_TEXT_SIZE], logged[2 * RD_FOUNDERS_TEXT_SIZE];
};

static size_t find(const struct rd_founding *f, const char *name) {
    size_t i = 0;
    while (i < f->count && strcmp(f->founders[i].name, name) != 0)
        i++;
    return i;
}

/* An address book proves that this node has belonged to a cluster, even if it has no store. */
static bool is_empty(const struct rd_members *m) {
    return !m->host->log && m->roster.incarnation == 0;
}

static uint64_t incarnation_of(const unsigned char proposal[PROPOSAL_SIZE]) {
    return 1 + fmt_get64(proposal) % FMT_WORD_MAX;
}

/* ---- the protocol ---- */

static void send_statement(struct rd_founding *f) {
    unsigned char head[RD_FOUNDING_HEAD] = {0};
    const struct rep_bytes parts[] = {{head, sizeof head}, {(const unsigned char *)f->list, strlen(f->list)}};
    rd_put_head(head, RD_FOUNDING, sizeof head + parts[1].len, 0);
    memcpy(head + 16, f->self->nonce, NONCE_SIZE);
    memcpy(head + 32, f->self->agreed, PROPOSAL_SIZE);
    for (size_t peer = 0; peer < f->members->book.count; peer++)
        rd_net_send(f->members->net, peer, parts, 2);
    f->sent_at = es_monotonic_ms();
}

const char *rd_founding_take(struct rd_founding *f, const struct rd_message *in) {
    if (in->len <= RD_FOUNDING_HEAD || in->len - RD_FOUNDING_HEAD >= RD_FOUNDERS_TEXT_SIZE)
        return "sent an invalid statement about founding";
    size_t i = f ? find(f, f->members->book.nodes[in->peer].name) : 0;
    if (!f || i == f->count || &f->founders[i] == f->self)
        return NULL;
    struct founder *sender = &f->founders[i];
    sender->heard = true;
    memcpy(sender->nonce, in->bytes + 16, NONCE_SIZE);
    memcpy(sender->agreed, in->bytes + 32, PROPOSAL_SIZE);
    snprintf(sender->list, sizeof sender->list, "%.*s", (int)(in->len - RD_FOUNDING_HEAD),
             (const char *)in->bytes + RD_FOUNDING_HEAD);
    return NULL;
}

/* Returns why there is no usable statement of a founder, or NULL. */
static const char *obstacle(const struct rd_founding *f, const struct founder *other) {
    size_t peer = rd_book_find(&f->members->book, other->name);
    if (other == f->self)
        return NULL;
    if (peer == f->members->book.count)
        return "not found yet";
    if (!rd_net_is_up(f->members->net, peer))
        return "not connected";
    if (!other->heard)
        return "connected, but does not expect this node";
    return strcmp(other->list, f->list) != 0 ? "was started with another --expect" : NULL;
}

/* False: a statement is missing. */
static bool propose(const struct rd_founding *f, unsigned char out[PROPOSAL_SIZE]) {
    const struct rd_book *book = &f->members->book;
    crypto_generichash_state hash;
    crypto_generichash_init(&hash, NULL, 0, PROPOSAL_SIZE);
    crypto_generichash_update(&hash, (const unsigned char *)f->list, strlen(f->list));
    for (const struct founder *n = f->founders; n < f->founders + f->count; n++) {
        if (obstacle(f, n))
            return false;
        crypto_generichash_update(&hash, book->nodes[rd_book_find(book, n->name)].public_key, RD_KEY_SIZE);
        crypto_generichash_update(&hash, n->nonce, NONCE_SIZE);
    }
    crypto_generichash_final(&hash, out, PROPOSAL_SIZE);
    return true;
}

static int agree(struct rd_founding *f, const unsigned char proposal[PROPOSAL_SIZE]) {
    assert(f->self && is_empty(f->members));
    struct rd_roster agreement = {.incarnation = incarnation_of(proposal)};
    for (size_t i = 0; i < f->count; i++) {
        const struct rd_record record =
            rd_contacts_record(f->members, rd_book_find(&f->members->book, f->founders[i].name));
        rd_roster_set(&agreement, &record);
    }
    int rc = rd_roster_save(f->host->store, AGREEMENT, &agreement, f->host->err);
    if (rc < 0)
        return rc;
    memcpy(f->self->agreed, proposal, PROPOSAL_SIZE);
    send_statement(f);
    return 0;
}

static bool agrees(const struct rd_founding *f, const struct founder *other) {
    return memcmp(other->agreed, f->self->agreed, PROPOSAL_SIZE) == 0;
}

/* The store is a replicated one from the start, so that no client can append to it in between. */
static int found(struct rd_founding *f) {
    assert(f->self == f->founders && is_empty(f->members)); /* only the first creates a store */
    struct rd_host *host = f->host;
    uint64_t incarnation = incarnation_of(f->self->agreed);
    rd_say(host, "founding the cluster of %s, incarnation %llx", f->list, (unsigned long long)incarnation);
    f->members->roster = (struct rd_roster){.incarnation = incarnation};
    int rc = rd_store_create(host->store, host->config->store_id, incarnation, 0, host->err);
    if (rc == 0)
        rc = rd_log_bootstrap(host->store, host->config->store_id, host->config->node, incarnation, host->err);
    return rc < 0 ? rc : FOUNDED;
}

static int advance(struct rd_founding *f, const char *member) {
    unsigned char proposal[PROPOSAL_SIZE];
    if (es_monotonic_ms() - f->sent_at >= REPEAT_MS)
        send_statement(f);
    if (member || !propose(f, proposal))
        return 0;
    if (memcmp(proposal, f->self->agreed, PROPOSAL_SIZE) != 0)
        return agree(f, proposal);
    for (size_t i = 0; i < f->count; i++)
        if (!agrees(f, &f->founders[i]))
            return 0;
    return f->self == f->founders ? found(f) : 0;
}

/* ---- saying for whom this node waits ---- */

/* disagreeing: list the nodes that have not agreed, not those without a statement. Returns whether there are any. */
static bool list_awaited(struct rd_founding *f, bool disagreeing) {
    size_t len = 0;
    for (const struct founder *n = f->founders; n < f->founders + f->count && len < sizeof f->state; n++) {
        const char *why = obstacle(f, n);
        if (disagreeing && !agrees(f, n))
            why = "has not reached all the others yet";
        if (why)
            len += (size_t)snprintf(f->state + len, sizeof f->state - len, "%s %s (%s)",
                                    len ? "," : "founding: waiting for", n->name, why);
    }
    return len > 0;
}

static void describe(struct rd_founding *f, const char *member) {
    if (member)
        snprintf(f->state, sizeof f->state, "founding: waiting for %s, which has the store, to send it", member);
    else if (!is_empty(f->members))
        snprintf(f->state, sizeof f->state, "founding: waiting for a member of this node's cluster to send the store");
    else if (!f->self)
        snprintf(f->state, sizeof f->state, "founding: waiting for %s to found the cluster; this node joins it then",
                 f->list);
    else if (!list_awaited(f, false) && !list_awaited(f, true))
        snprintf(f->state, sizeof f->state, "founding: waiting for %s (all have agreed, and it creates the store)",
                 f->founders[0].name);
}

static void report(struct rd_founding *f, const char *member) {
    char status[sizeof f->state + sizeof "STATUS="];
    uint64_t now = es_monotonic_ms();
    describe(f, member);
    if (f->logged[0] && now - f->logged_at < (strcmp(f->state, f->logged) == 0 ? REMIND_MS : SETTLE_MS))
        return;
    memcpy(f->logged, f->state, sizeof f->logged);
    f->logged_at = now;
    rd_say(f->host, "%s", f->state);
    snprintf(status, sizeof status, "STATUS=%s", f->state);
    f->host->options->notify(status);
}

const char *rd_founding_state(const struct rd_founding *f) {
    return f && !f->host->log && f->state[0] ? f->state : NULL;
}

bool rd_founding_excludes(const struct rd_founding *f, const char *name) {
    return f && !rd_is_formed(f->members) && find(f, name) == f->count;
}

bool rd_founding_tick(struct rd_founding *f, const char *member) {
    char path[4096];
    if (!f || f->over)
        return false;
    int rc = f->self && is_empty(f->members) ? advance(f, member) : 0;
    if (rc == FOUNDED)
        return true;
    if (rc < 0) {
        rd_stop(f->host, rc);
    } else if (!f->host->log) {
        report(f, member);
    } else if (f->members->roster.finalized && f->members->save_book_at == 0) { /* raft/book has taken over */
        f->over = true;
        snprintf(path, sizeof path, "%s/raft/" AGREEMENT, f->host->store);
        unlink(path);
    }
    return false;
}

/* ---- starting ---- */

static int by_name(const void *a, const void *b) {
    return strcmp(((const struct founder *)a)->name, ((const struct founder *)b)->name);
}

static void finish_list(struct rd_founding *f) {
    qsort(f->founders, f->count, sizeof *f->founders, by_name);
    for (size_t i = 0; i < f->count; i++)
        rd_name_list_add(f->list, sizeof f->list, ",", f->founders[i].name);
    size_t self = find(f, f->host->config->node);
    f->self = self < f->count ? &f->founders[self] : NULL;
    if (f->self)
        randombytes_buf(f->self->nonce, NONCE_SIZE);
}

static int read_names(struct rd_founding *f, const char *names) {
    const struct rd_host *host = f->host;
    for (char name[RD_LISTED_NAME_SIZE]; rd_name_list_next(&names, name);) {
        if (!rd_is_name(name))
            return es_fail(host->err, ESDB_EUSAGE, "--expect: invalid node name '%s'; separate names by commas", name);
        if (find(f, name) < f->count)
            return es_fail(host->err, ESDB_EUSAGE, "--expect: %s is named twice", name);
        if (f->count == REP_SERVERS_MAX)
            return es_fail(host->err, ESDB_EUSAGE, "--expect: more than %u nodes", (unsigned)REP_SERVERS_MAX);
        if (!names && f->count == 0 && !name[strspn(name, "0123456789")] && strcmp(name, host->config->node) != 0)
            return es_fail(host->err, ESDB_EUSAGE, "--expect: name the nodes, as in a,b,c; a number is not enough");
        if (!host->config->join_secret_file[0] && f->members->roster.incarnation == 0 &&
            rd_book_find(&f->members->book, name) == f->members->book.count)
            return es_fail(host->err, ESDB_EUSAGE,
                           "--expect: the key of %s is unknown; add it to peers in %s, or set join_secret_file", name,
                           host->options->config_file);
        memcpy(f->founders[f->count++].name, name, strlen(name) + 1);
    }
    return 0;
}

static bool has_same_names(const struct rd_founding *f, const struct rd_roster *agreement) {
    for (size_t i = 0; i < agreement->count; i++)
        if (find(f, agreement->records[i].name) == f->count)
            return false;
    return agreement->count == f->count;
}

/* Takes over the founders, so that the cluster is not formed without one that has not been heard from since. */
static int resume(struct rd_founding *f, const struct rd_roster *agreement, enum rd_store_state state) {
    bool changed = f->count > 0 && !has_same_names(f, agreement);
    f->count = 0;
    for (size_t i = 0; i < agreement->count && i < REP_SERVERS_MAX; i++) {
        const struct rd_record *r = &agreement->records[i];
        memcpy(f->founders[f->count++].name, r->name, sizeof r->name);
        if (rd_book_find(&f->members->book, r->name) == f->members->book.count)
            rd_contacts_admit(f->members, r->name, r->public_key, &r->address);
    }
    finish_list(f);
    if (!changed || state != RD_STORE_NONE)
        return 0;
    return es_fail(f->host->err, ESDB_EUSAGE,
                   "%s: this node has agreed to found a cluster of %s, which may exist by now; start it with that "
                   "--expect. To start over, stop all of those nodes and remove their stores",
                   f->host->store, f->list);
}

/* Only the first node can have a store with the incarnation that it proposed, and no frame in it. */
static int finish_bootstrap(struct rd_host *host) {
    struct rd_log *log;
    int rc = rd_log_open(host->store, host->config->store_id, &log, host->err);
    if (rc < 0)
        return rc;
    uint64_t last = rd_log_about(log).last;
    rd_log_close(log);
    return last > 0 ? 0 : rd_log_bootstrap(host->store, host->config->store_id, host->config->node, 0, host->err);
}

int rd_founding_open(struct rd_members *m, enum rd_store_state state, struct rd_founding **out) {
    struct rd_roster agreement;
    struct esdb_error err = {0};
    int rc = m->roster.finalized ? ESDB_ENOTFOUND : rd_roster_load(m->host->store, AGREEMENT, &agreement, &err);
    bool agreed = rc == 0;
    if (!agreed && rc != ESDB_ENOTFOUND)
        return es_fail(m->host->err, ESDB_ECORRUPT, "%s", err.text);
    if (!agreed && !m->host->options->expect)
        return 0;
    struct rd_founding *f = *out = calloc(1, sizeof *f);
    if (!f)
        return es_fail(m->host->err, -ENOMEM, "founding");
    f->host = m->host;
    f->members = m;
    if (m->host->options->expect && (rc = read_names(f, m->host->options->expect)) < 0)
        return rc;
    if (!agreed) {
        finish_list(f);
        return 0;
    }
    rc = resume(f, &agreement, state);
    bool founder =
        f->self == f->founders && state == RD_STORE_REPLICATED && m->roster.incarnation == agreement.incarnation;
    return rc == 0 && founder ? finish_bootstrap(m->host) : rc;
}
