/* handles.c: the open stores of a worker. A request sees one store, the one at its path when it arrived. */
#include <assert.h>
#include <limits.h>
#include <sys/stat.h>

#include "libcore/append/remote.h"
#include "libcore/index/replaced_files.h"
#include "libcore/log/moved.h"
#include "libcore/ops/own_node.h"
#include "serve/http/server.h"

#define NODE_CHECK_MS 100 /* a busy client does not cost the daemon a question for each request */

/* All handles of this worker, including those that it has replaced and that only pinned requests still use. */
static _Thread_local LIST_HEAD(handle_list, http_handle) handles;

void sv_drop_handle(struct http_handle *h) {
    if (!h || --h->users > 0)
        return;
    assert(h->worker == sv_this_worker());
    LIST_REMOVE(h, link);
    esdb_access_close(h->access);
    esdb_close(h->db);
    free(h->scans);
    free(h);
}

static bool refuse_replaced(struct http_exchange *x) {
    const struct http_served *s = sv_served(x);

    if (s->inode == 0)
        return sv_unavailable(&x->r, "%s: the store's directory was moved or removed", s->store.path);
    return sv_unavailable(&x->r, "%s: the store was replaced during the request", s->store.path);
}

static int check_token(const struct es_guard *g, esdb *db, struct esdb_error *err) {
    (void)db;
    return sv_guard->check_token(g->context, err);
}

void sv_guard_appends(struct http_exchange *x) {
    x->handle->guard.context = &x->r;
    es_set_guard(x->handle->db, x->grants ? &x->handle->guard : NULL);
}

/* Replaces this worker's handle of the request's store. False: the answer is a problem. */
static bool reopen(struct http_exchange *x, struct http_handle **own) {
    struct http_served *s = sv_served(x);
    struct http_handle h = {
        .worker = sv_this_worker(), .users = 1, .guard = {.version = ESDB_NO_STREAM, .check = check_token}};
    struct esdb_error err = {0};
    int rc;

    sv_notice_replacement(s); /* one that is over is no reason to refuse */
    h.generation = s->generation;
    h.view = s->replacements;
    rc = sv_open_store(s, &h.db, &err);
    sv_notice_replacement(s); /* otherwise it is not known which directory was opened */
    if (h.view != s->replacements || s->inode == 0) {
        esdb_close(h.db);
        return refuse_replaced(x);
    }
    if (rc != 0)
        return sv_unavailable(&x->r, "%s", err.text);
    sv_drop_handle(own[s->index]);
    own[s->index] = memcpy(sv_alloc(sizeof h), &h, sizeof h);
    LIST_INSERT_HEAD(&handles, own[s->index], link);
    return true;
}

/* The open segments are looked at only when log/ has changed. */
static bool holds_replaced_segment(struct http_handle *h) {
    char path[PATH_MAX];
    struct stat st;

    snprintf(path, sizeof path, "%s/log", esdb_path(h->db));
    if (stat(path, &st) != 0)
        return false;

    uint64_t changed_ns = (uint64_t)st.st_mtim.tv_sec * 1000000000u + (uint64_t)st.st_mtim.tv_nsec;

    if (changed_ns != h->log_seen_ns && es_holds_replaced_segment(h->db))
        return true;
    h->log_seen_ns = changed_ns;
    return false;
}

static void tend(struct http_handle *h) {
    /* Its cursor advances only with a request, so it may still be in a replaced segment. The next request opens it again. */
    if (h->access && holds_replaced_segment(h)) {
        esdb_access_close(h->access);
        h->access = NULL;
    }
    es_release_replaced(h->db);
    if (esdb_memory_level(NULL) != ESDB_MEMORY_NORMAL)
        esdb_shrink(h->db);
}

void sv_tend_handles(struct http_handle **own) {
    for (struct http_handle *h = LIST_FIRST(&handles); h; h = LIST_NEXT(h, link))
        tend(h);
    for (size_t i = 0; i < HTTP_STORES_MAX; i++) {
        struct http_handle *h = own[i];

        if (h && h->users == 1 && (es_check_directory(h->db, NULL) != 0 || holds_replaced_segment(h))) {
            sv_drop_handle(h);
            own[i] = NULL;
        }
    }
}

bool sv_open_handle(struct http_exchange *x, struct http_handle **own) {
    struct http_served *s = sv_served(x);
    struct http_handle *h = x->pinned ? x->pinned : own[s->index];

    if (!x->pinned && (!h || h->generation != s->generation || (es_is_node(h->db) && holds_replaced_segment(h)))) {
        if (!reopen(x, own))
            return false;
        h = own[s->index];
    }
    /* What was checked of links and subscriptions holds for one directory, whatever the bookmark says. */
    if (x->view != 0 && x->view != h->view && (!x->r.has_bookmark || x->sources))
        return refuse_replaced(x);
    x->view = h->view;
    x->handle = h;
    x->r.db = h->db;
    return true;
}

bool sv_check_place(struct http_request *r) {
    struct http_exchange *x = sv_exchange(r);

    sv_notice_replacement(sv_served(x));
    return x->view == sv_served(x)->replacements || refuse_replaced(x);
}

bool sv_confirm(struct http_request *r) {
    return sv_ok(r, esdb_confirm(r->db, HTTP_LOCK_MS, sv_error()));
}

bool sv_check_node(struct http_request *r) {
    struct esdb_error *err = sv_error();

    if (es_check_node(r->db, ES_NODE_SILENCE_MS, err) != 0)
        return sv_unavailable(r, "%s; nothing was written", err->text);
    sv_exchange(r)->handle->node_checked_ms = es_monotonic_ms();
    return true;
}

bool sv_node_was_just_checked(struct http_request *r) {
    return es_monotonic_ms() - sv_exchange(r)->handle->node_checked_ms < NODE_CHECK_MS;
}

bool sv_find_end(struct http_request *r, uint64_t *end, const char *stream, int64_t *version) {
    return sv_ok(r, esdb_end_position(r->db, end, sv_error())) &&
           (!stream || sv_ok(r, esdb_stream_version_at(r->db, fmt_text(stream), *end, version, sv_error())));
}

void sv_pin(struct http_request *r) {
    struct http_exchange *x = sv_exchange(r);

    assert(x->handle->worker == sv_this_worker());
    if (!x->pinned)
        x->handle->users++;
    x->pinned = x->handle;
}

void sv_unpin(struct http_request *r) {
    struct http_exchange *x = sv_exchange(r);

    assert(!x->pinned || x->pinned->worker == sv_this_worker());
    esdb_cursor_close(r->cursor);
    r->cursor = NULL;
    sv_drop_handle(x->pinned);
    x->pinned = NULL;
}

bool sv_open_cursor(struct http_request *r, const struct esdb_query *q, const struct esdb_bookmark *from,
                    unsigned flags) {
    assert(!r->cursor);
    if (!sv_ok(r, esdb_cursor_resume(r->db, q, from, flags, &r->cursor, sv_error())))
        return false;
    sv_pin(r);
    return true;
}
