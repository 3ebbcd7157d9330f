#include "libcore/proof/start.h"

#include <stdlib.h>

#include "libcore/proof/ledger.h"
#include "libcore/query/one_event.h"
#include "libcore/store/store.h"

#define REQUESTED "$proofs-requested"
#define EXEMPT "$proofs-exempt"
#define STARTED "$proofs-started"
#define DATA_MAX (4096 * sizeof(struct range))

/* As it is stored. */
struct range {
    uint64_t stream, from, to; /* inclusive */
};

static int append(esdb *db, const char *type, const char *data, size_t len, struct esdb_error *err) {
    const struct esdb_new_event e = {.stream_id = FMT_TEXT(FMT_PROOFS_STREAM),
                                     .event_type = fmt_text(type),
                                     .data = {data, len},
                                     .binary = len > 0,
                                     .system = true};
    int rc = es_append_one(db, &e, 0, err);
    return rc == 0 ? esdb_confirm(db, db->lock_timeout_ms, err) : rc;
}

static void list_gone(const struct es_tombstones *all, const struct es_tombstones_entry *e, struct es_buffer *out) {
    const struct esdb_text name = es_tombstones_name(all, e);
    struct range r = {0};
    size_t count;
    if (!es_subject_hash(name, &r.stream))
        return;
    r.to = e->first_version == UINT64_MAX ? FMT_ENTRY_WITH_STREAM : e->truncated_before - 1;
    if (e->first_version == UINT64_MAX || e->truncated_before > 0)
        es_buffer_add(out, &r, sizeof r);
    const struct es_version_range *erased = es_tombstones_ranges(all, name, &count);
    for (size_t i = 0; i < count; i++)
        es_buffer_add(out, &(struct range){r.stream, erased[i].from, erased[i].to}, sizeof r);
}

/* No lock is needed: a compaction either sees the request and keeps entries, or it knows only tombstones that are listed. */
int es_start_write(esdb *db, struct esdb_error *err) {
    struct es_tombstones *all = NULL;
    struct es_buffer list = {0};
    int rc = append(db, REQUESTED, NULL, 0, err);
    if (rc == 0)
        rc = es_tombstones_open(db, UINT64_MAX, &all, err);
    if (rc == 0)
        rc = es_pass_on(err, all->damage.code, &all->damage);
    for (size_t i = 0; rc == 0 && i < all->slots; i++)
        if (all->slot[i].name_len > 0)
            list_gone(all, &all->slot[i], &list);
    es_tombstones_close(all);
    if (list.failed)
        rc = es_fail(err, -ENOMEM, "%s", db->path);
    for (size_t at = 0; rc == 0 && at < list.len; at += DATA_MAX)
        rc = append(db, EXEMPT, list.chars + at, list.len - at < DATA_MAX ? list.len - at : DATA_MAX, err);
    es_buffer_release(&list);
    return rc == 0 ? append(db, STARTED, NULL, 0, err) : rc;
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
    return x->stream == y->stream && x->from >= y->from && x->from <= y->to ? 0 : by_start(a, b);
}

static void sort_and_merge(struct es_buffer *list) {
    struct range *r = (struct range *)(void *)list->at;
    size_t last = 0;
    if (list->len == 0)
        return;
    qsort(r, list->len / sizeof *r, sizeof *r, by_start);
    for (size_t i = 1; i < list->len / sizeof *r; i++) {
        if (by_overlap(&r[i], &r[last]) != 0)
            r[++last] = r[i];
        else if (r[i].to > r[last].to)
            r[last].to = r[i].to;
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
    const struct range key = {e->stream, e->version, e->version};
    return position < s->position && s->exempt.len > 0 && e->version != FMT_ENTRY_PERMANENT &&
           bsearch(&key, s->exempt.at, s->exempt.len / sizeof key, sizeof key, by_overlap);
}
