#include "libcore/proof/start.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/log/lock.h"
#include "libcore/proof/ledger.h"
#include "libcore/query/one_event.h"
#include "libcore/store/store.h"

#define REQUESTED "$proofs-requested"
#define EXEMPT "$proofs-exempt"
#define STARTED "$proofs-started"
#define DATA_MAX (4096 * sizeof(struct range))

/* The data of "$proofs-exempt" is an array of these. */
struct range {
    uint64_t stream;   /* the hash of its name */
    uint64_t from, to; /* versions, inclusive */
};
static_assert(sizeof(struct range) == 24, "stored as it is");

static int append(esdb *db, const char *type, const char *data, size_t len, struct esdb_error *err) {
    const struct esdb_new_event e = {.stream_id = FMT_TEXT(FMT_PROOFS_STREAM),
                                     .event_type = fmt_text(type),
                                     .data = {.at = data, .len = len},
                                     .binary = len > 0,
                                     .system = true};
    int rc = es_append_one(db, &e, 0, err);
    if (rc != 0)
        return rc;
    return esdb_confirm(db, db->lock_timeout_ms, err);
}

static void add_range(struct es_buffer *out, uint64_t stream, uint64_t from, uint64_t to) {
    const struct range r = {.stream = stream, .from = from, .to = to};
    es_buffer_add(out, &r, sizeof r);
}

/* Adds the versions of one stream that are gone for good. The caller checks the buffer. */
static void list_gone(const struct es_tombstones *all, const struct es_tombstones_entry *e, struct es_buffer *out) {
    const struct esdb_text name = es_tombstones_name(all, e);
    uint64_t stream;
    if (!es_subject_hash(name, &stream))
        return;

    const bool is_closed = e->first_version == UINT64_MAX;
    if (is_closed)
        add_range(out, stream, 0, FMT_ENTRY_WITH_STREAM);
    else if (e->truncated_before > 0)
        add_range(out, stream, 0, e->truncated_before - 1);

    size_t count;
    const struct es_version_range *erased = es_tombstones_ranges(all, name, &count);
    for (size_t i = 0; i < count; i++)
        add_range(out, stream, erased[i].from, erased[i].to);
}

static int list_exempt(esdb *db, struct es_buffer *out, struct esdb_error *err) {
    struct es_tombstones *all = NULL;
    int rc = es_tombstones_open(db, UINT64_MAX, &all, err);
    if (rc == 0)
        rc = es_pass_on(err, all->damage.code, &all->damage);
    for (size_t i = 0; rc == 0 && i < all->slots; i++)
        if (all->slot[i].name_len > 0)
            list_gone(all, &all->slot[i], out);
    es_tombstones_close(all);
    if (out->failed)
        return es_fail(err, -ENOMEM, "%s", db->path);
    return rc;
}

/* One that began before the request may still remove truncations that a summary replaces, and these are not exempt. */
static int await_compaction(esdb *db, struct esdb_error *err) {
    if (db->settings.replicated) /* a cluster keeps them */
        return 0;
    int rc = es_lock_compaction(db, err);
    if (rc == 0)
        es_unlock_compaction(db);
    return rc;
}

/* A compaction either sees the request and keeps entries, or it knows only tombstones that are listed. */
int es_start_write(esdb *db, struct esdb_error *err) {
    int rc = append(db, REQUESTED, NULL, 0, err);
    if (rc == 0)
        rc = await_compaction(db, err);
    if (rc != 0)
        return rc;

    struct es_buffer list = {0};
    rc = list_exempt(db, &list, err);
    for (size_t at = 0; rc == 0 && at < list.len; at += DATA_MAX)
        rc = append(db, EXEMPT, list.chars + at, MIN(list.len - at, DATA_MAX), err);
    es_buffer_release(&list);
    if (rc != 0)
        return rc;

    return append(db, STARTED, NULL, 0, err);
}

static int by_start(const void *a, const void *b) {
    const struct range *x = a, *y = b;
    if (x->stream != y->stream)
        return x->stream < y->stream ? -1 : 1;
    return (x->from > y->from) - (x->from < y->from);
}

/* The same, but 0 if a begins within b. */
static int by_overlap(const void *a, const void *b) {
    const struct range *x = a, *y = b;
    if (x->stream == y->stream && x->from >= y->from && x->from <= y->to)
        return 0;
    return by_start(a, b);
}

static void sort_and_merge(struct es_buffer *list) {
    struct range *r = (struct range *)(void *)list->at;
    assert(list->len % sizeof *r == 0); /* es_start_take() ignores data of another length */
    const size_t count = list->len / sizeof *r;
    if (count == 0)
        return;
    qsort(r, count, sizeof *r, by_start);

    size_t last = 0;
    for (size_t i = 1; i < count; i++) {
        if (by_overlap(&r[i], &r[last]) == 0) {
            r[last].to = MAX(r[last].to, r[i].to);
        } else {
            last++;
            r[last] = r[i];
        }
    }
    list->len = (last + 1) * sizeof *r;
}

int es_start_take(void *context, const struct esdb_event *e) {
    struct es_proof_start *s = context;
    if (s->position > 0 || !fmt_text_is(e->stream_id, FMT_PROOFS_STREAM))
        return 0;
    if (fmt_text_is(e->event_type, EXEMPT) && e->data.len % sizeof(struct range) == 0)
        return es_buffer_add_text(&s->exempt, e->data);
    if (fmt_text_is(e->event_type, STARTED)) {
        s->position = e->position;
        sort_and_merge(&s->exempt);
    }
    return 0;
}

int es_start_load(esdb *db, struct es_proof_start *out, struct esdb_error *err) {
    const struct esdb_text stream = FMT_TEXT(FMT_PROOFS_STREAM);
    const struct esdb_query q = es_stream_query(&stream, 0);
    return es_each_event(db, &q, es_start_take, out, err);
}

bool es_start_exempts(const struct es_proof_start *s, uint64_t position, const struct fmt_entry *e) {
    const size_t count = s->exempt.len / sizeof(struct range);
    if (position >= s->position || count == 0 || e->version == FMT_ENTRY_PERMANENT)
        return false;
    const struct range key = {.stream = e->stream, .from = e->version, .to = e->version};
    return bsearch(&key, s->exempt.at, count, sizeof key, by_overlap) != NULL;
}
