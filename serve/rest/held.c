/* held.c: see held.h. */
#include "serve/rest/held.h"

#include "serve/http/server.h"

#define IDLE_MS 10000     /* after which other processes, and other nodes, can have it */
#define RETRIES_MS 300000 /* the same while events wait for a retry, whose number would be forgotten */

struct held {
    struct held *next;
    const struct http_store *store;
    unsigned view; /* see sv_view() */
    esdb *db;      /* its own, which outlives those of the worker */
    struct es_answers *answers;
    esdb_selector *selector;
    struct es_buffer
        parked; /* see list_parked_streams(); those parked since it was taken are covered by the selector */
    uint64_t used_ms;
    char name[];
};

static _Thread_local struct held *all;

static void let_go(struct held **link) {
    struct held *h = *link;

    *link = h->next;
    es_answers_close(h->answers, NULL); /* every answer that was confirmed is durable already */
    esdb_selector_close(h->selector);
    es_buffer_release(&h->parked);
    esdb_close(h->db);
    free(h);
}

/* Ends leases, saves checkpoints and renews the lease of a replicated store. */
static bool tend(bool is_last) {
    for (struct held **link = &all, *h; (h = *link) != NULL;) {
        struct esdb_error err = {0};
        int rc = esdb_consumer_wait(es_answers_consumer(h->answers), 0, &err);
        uint64_t taken, pending = es_answers_pending(h->answers, &taken);

        if (rc < 0)
            cmd_report(rc, &err);
        if (rc != 0 || is_last || (taken == 0 && es_monotonic_ms() - h->used_ms > (pending > 0 ? RETRIES_MS : IDLE_MS)))
            let_go(link);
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

void sv_let_go(const struct http_request *r) {
    if (*find(r))
        let_go(find(r));
}

static int read_selector(esdb *db, const char *name, esdb_selector **out, struct esdb_error *err) {
    struct esdb_subscription_info info;
    esdb_subscription *s;
    int rc = esdb_subscription_open(db, fmt_text(name), 0, &s, err);

    if (rc != 0)
        return rc;
    if ((rc = esdb_subscription_info(s, &info, err)) == 0)
        rc = esdb_selector_read(info.selector, out, err);
    esdb_subscription_close(s);
    return rc;
}

/* Sets *streams to a list of the parked events: for each, the name of its stream with a NUL, and its version. */
static bool list_parked_streams(struct http_request *r, struct es_buffer *streams) {
    struct esdb_text name = fmt_text(r->names[0]);
    struct es_buffer found = {0};
    struct esdb_parked_entry *list = NULL;
    struct esdb_error err = {0};
    size_t count = 0;
    int rc = esdb_end_position(r->db, &r->parked_end, &err);

    if (rc == 0)
        rc = esdb_parked_list_before(r->db, name, r->parked_end, &list, &count, &err);
    for (size_t i = 0; rc >= 0 && i < count; i++) {
        struct esdb_parked p;
        char *texts;

        if ((rc = esdb_parked_get(r->db, name, &list[i], &p, &texts, &err)) != 0)
            continue;
        es_buffer_add(&found, p.stream_id.at, p.stream_id.len);
        es_buffer_add(&found, "", 1);
        es_buffer_add(&found, (const char *)&p.version, sizeof p.version);
        free(texts);
    }
    free(list);
    if (rc >= 0)
        rc = es_buffer_check(&found);
    es_buffer_release(rc < 0 ? &found : streams);
    if (rc < 0)
        return sv_fail(r, rc, &err);
    *streams = found;
    return true;
}

static bool allow_each(struct http_request *r, const struct es_buffer *streams) {
    uint64_t version;

    for (size_t at = 0; at < streams->len; at += strlen(streams->chars + at) + 1 + sizeof version) {
        struct esdb_text name = fmt_text(streams->chars + at);

        memcpy(&version, name.at + name.len + 1, sizeof version);
        if (!sv_allow_version(r, name, version))
            return false;
    }
    return true;
}

static bool may_read_each(const struct http_request *r, const struct es_buffer *streams) {
    for (size_t at = 0; at < streams->len; at += strlen(streams->chars + at) + 1 + sizeof(uint64_t))
        if (!sv_may(r, ESDB_STREAM_READ, fmt_text(streams->chars + at)))
            return false;
    return true;
}

bool sv_allow_parked(struct http_request *r) {
    struct es_buffer streams = {0};
    bool is_allowed = list_parked_streams(r, &streams) && allow_each(r, &streams);

    es_buffer_release(&streams);
    return is_allowed;
}

bool sv_allow_selector(struct http_request *r, bool *exists) {
    struct esdb_error err = {0};
    esdb_selector *selector;
    bool is_allowed;
    int rc;

    if (!sv_watch_subscription(r))
        return false;
    rc = read_selector(r->db, r->names[0], &selector, &err);
    if (exists)
        *exists = rc != ESDB_ENOTFOUND;
    if (rc != 0)
        return (exists && !*exists) || sv_fail(r, rc, &err);
    is_allowed = sv_allow_selected(r, esdb_selector_query(selector));
    esdb_selector_close(selector);
    return is_allowed;
}

/* The selector is read again once it is held, since it cannot change unnoticed from then on. */
static bool take_hold(struct http_request *r, struct held **link) {
    struct esdb_error err = {0};
    struct held *h;
    int rc;

    if (!sv_allow_selector(r, NULL))
        return false;
    *link = h = sv_alloc(sizeof *h + strlen(r->names[0]) + 1);
    memcpy(h->name, r->names[0], strlen(r->names[0]));
    h->store = r->store;
    h->view = sv_view(r);
    if ((rc = esdb_open(r->store->path, ESDB_APPEND, &h->db, &err)) != 0 ||
        (rc = es_answers_open(h->db, h->name, &h->answers, &err)) != 0 ||
        (rc = read_selector(r->db, h->name, &h->selector, &err)) != 0) {
        let_go(link);
        return sv_fail(r, rc, &err);
    }
    if (!sv_check_place(r) || !list_parked_streams(r, &h->parked)) {
        let_go(link);
        return false;
    }
    sv_set_chore(tend);
    return true;
}

struct es_answers *sv_hold(struct http_request *r) {
    struct held **link = find(r), *h;

    if (*link && (*link)->view != sv_view(r)) {
        let_go(link);
        link = find(r);
    }
    if (!*link && !take_hold(r, link))
        return NULL;
    h = *link;
    h->used_ms = es_monotonic_ms();
    if (!sv_allow_query(r, ESDB_STREAM_READ, esdb_selector_query(h->selector)))
        return NULL;
    /* Before a refusal the list is read again, since the events may have been dropped. */
    return may_read_each(r, &h->parked) || (list_parked_streams(r, &h->parked) && allow_each(r, &h->parked))
               ? h->answers
               : NULL;
}
