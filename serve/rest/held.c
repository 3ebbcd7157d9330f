/* held.c: see held.h. */
#include "serve/rest/held.h"

#include "libcore/ops/own_node.h"
#include "serve/auth/sources.h"
#include "serve/http/server.h"

#define IDLE_MS 10000     /* after which other processes, and other nodes, can have it */
#define RETRIES_MS 300000 /* the same while events wait for a retry, whose number would be forgotten */

struct held {
    struct held *next;
    const struct http_store *store;
    unsigned view; /* of the request that has taken it */
    esdb *db;      /* its own, which outlives those of the worker */
    struct es_answers *answers;
    esdb_selector *selector;
    struct es_buffer parked; /* when it was taken; those parked since are covered by the selector */
    uint64_t used_ms;
    char name[];
};

static _Thread_local struct held *all;

static void release(struct held **link) {
    struct held *h = *link;
    struct es_audience nobody = {0}; /* what its cursor has met concerns earlier requests */
    struct es_audience *previous = es_audience_swap(&nobody);

    *link = h->next;
    (void)es_answers_close(h->answers, NULL); /* every answer that was confirmed is durable already */
    esdb_selector_close(h->selector);
    es_buffer_release(&h->parked);
    esdb_close(h->db);
    free(h);
    es_audience_swap(previous);
}

/* Once an event is on record as failing, the number of retries decides nothing more, and somebody may want to park it. */
static bool is_idle(const struct held *h) {
    const uint64_t unused_ms = es_monotonic_ms() - h->used_ms;
    uint64_t taken, pending = es_answers_pending(h->answers, &taken);

    if (taken > 0 || unused_ms <= IDLE_MS)
        return false;
    return pending == 0 || unused_ms > RETRIES_MS || es_answers_is_held_up(h->answers);
}

/* Ends leases, saves checkpoints and renews the lease of a replicated store. */
static bool maintain(bool is_last) {
    for (struct held **link = &all, *h; (h = *link) != NULL;) {
        struct esdb_error err = {0};
        int rc = esdb_consumer_wait(es_answers_consumer(h->answers), 0, &err);

        if (rc < 0)
            sv_report(rc, &err);
        if (rc != 0 || is_last || is_idle(h))
            release(link);
        else
            link = &h->next;
    }
    return all != NULL;
}

static struct held **find(const struct http_request *r) {
    struct held **link = &all;

    while (*link && ((*link)->store != r->store || strcmp((*link)->name, r->names[0]) != 0))
        link = &(*link)->next;
    return link;
}

void sv_release_held(const struct http_request *r) {
    if (*find(r))
        release(find(r));
}

bool sv_release_if_healed(const struct http_request *r) {
    struct held **link = find(r);

    if (!*link || !es_holds_replaced_segment((*link)->db))
        return false;
    release(link);
    return true;
}

/* Leases live in the memory of the holder, so a request cannot be served by any other server. */
static bool open_answers(struct http_request *r, struct held *h) {
    struct esdb_error err = {0};
    sv_use_archives(h->db);

    int rc = es_answers_open(h->db, h->name, &h->answers, &err);

    if (rc == ESDB_EUNAVAILABLE)
        return sv_unavailable(r, "%s; " HTTP_HOLDER_ADVICE, err.text);
    return rc == 0 || sv_fail(r, rc, &err);
}

/* The selector is read again once it is held, since it cannot change unnoticed from then on. */
static bool take_hold(struct http_request *r, struct held **link) {
    struct held *h;

    if (!sv_confirm(r) || !sv_allow_selector(r, NULL)) /* a node that is behind may not know it yet */
        return false;
    *link = h = sv_alloc(sizeof *h + strlen(r->names[0]) + 1);
    memcpy(h->name, r->names[0], strlen(r->names[0]));
    h->store = r->store;
    h->view = sv_exchange(r)->view;
    if (!sv_ok(r, esdb_open(r->store->path, ESDB_APPEND, &h->db, sv_error())) || !open_answers(r, h) ||
        !sv_ok(r, sv_read_selector(r->db, h->name, &h->selector, sv_error())) || !sv_check_place(r) ||
        !sv_list_parked(r, &h->parked)) {
        release(link);
        return false;
    }
    sv_set_periodic(maintain);
    return true;
}

struct es_answers *sv_hold(struct http_request *r) {
    struct held **link = find(r), *h;

    if (*link && (*link)->view != sv_exchange(r)->view) {
        release(link);
        link = find(r);
    }
    if (!*link && !take_hold(r, link))
        return NULL;
    h = *link;
    h->used_ms = es_monotonic_ms();
    if (!sv_allow_query(r, ESDB_STREAM_READ, esdb_selector_query(h->selector)))
        return NULL;
    return sv_allow_listed_parked(r, &h->parked) ? h->answers : NULL;
}
