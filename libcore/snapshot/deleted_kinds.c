/* deleted_kinds.c: see deleted_kinds.h. */
#include "libcore/snapshot/deleted_kinds.h"

#include <errno.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/snapshot.h"

/* The snapshots of a stream that were saved before a record, and have either one kind or one version. */
struct deletion {
    uint64_t stream; /* the checksum of "$snapshot:STREAM" */
    bool is_of_version;
    uint64_t subject; /* the version, or the checksum of the kind's name */
    uint64_t before;
};

static uint64_t checksum_of(struct esdb_text text) {
    return fmt_checksum(text.at, text.len);
}

static struct esdb_text kind_of(const struct fmt_snapshot *s) {
    const struct es_snapshot_identity id = es_snapshot_identify(s->metadata);
    return es_snapshot_kind_name(&id);
}

static int by_subject(const void *a, const void *b) {
    const struct deletion *x = a, *y = b;
    if (x->stream != y->stream)
        return x->stream < y->stream ? -1 : 1;
    if (x->is_of_version != y->is_of_version)
        return x->is_of_version ? 1 : -1;
    return (x->subject > y->subject) - (x->subject < y->subject);
}

/* ---- loading ---- */

struct loading {
    esdb *db;
    struct es_buffer *deletions;
    struct esdb_error *err;
};

static int add(const struct loading *l, struct deletion d) {
    return es_buffer_add(l->deletions, &d, sizeof d) < 0 ? es_fail(l->err, -ENOMEM, "snapshots") : 0;
}

/* A program's snapshot takes the earlier ones of its version with it. They would count again once it is emptied. */
static int take_replaced(void *context, const struct esdb_event *e) {
    struct fmt_snapshot s;
    if (!es_snapshot_decode(e, &s) || s.deletes || !fmt_text_is(kind_of(&s), ES_KIND_OF_PROGRAMS))
        return 0;
    return add(context, (struct deletion){checksum_of(e->stream_id), true, s.version, e->version});
}

static int take_deletion(void *context, const struct esdb_event *e) {
    const struct loading *l = context;
    struct fmt_snapshot s;
    if (!es_snapshot_decode(e, &s) || !s.deletes_kind)
        return 0;
    if (fmt_text_is(kind_of(&s), ES_KIND_OF_PROGRAMS)) {
        struct esdb_query earlier = es_stream_query(&e->stream_id, ESDB_WITH_SYSTEM | ES_WITH_HIDDEN);
        earlier.to_version = e->version;
        const int rc = es_each_event(l->db, &earlier, take_replaced, context, l->err);
        if (rc != 0)
            return rc;
    }
    return add(l, (struct deletion){checksum_of(e->stream_id), false, checksum_of(kind_of(&s)), e->version});
}

/* Keeps only the latest deletion of each subject. */
static void sort(struct es_buffer *deletions) {
    struct deletion *all = (struct deletion *)(void *)deletions->at;
    const size_t count = deletions->len / sizeof *all;
    size_t kept = 0;
    if (count > 0)
        qsort(all, count, sizeof *all, by_subject);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || by_subject(&all[kept - 1], &all[i]) != 0)
            all[kept++] = all[i];
        else if (all[i].before > all[kept - 1].before)
            all[kept - 1] = all[i];
    }
    deletions->len = kept * sizeof *all;
}

int es_deleted_kinds_load(struct es_deleted_kinds *d, esdb *db, uint64_t end_position, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM | ES_WITH_HIDDEN;
    q.types = &FMT_TEXT(FMT_SNAPSHOT_DELETED);
    q.type_count = 1;
    q.to_position = end_position - 1;
    d->deletions.len = 0;
    if (end_position == 0)
        return 0;
    const int rc = es_each_event(db, &q, take_deletion, &(struct loading){db, &d->deletions, &why}, &why);
    sort(&d->deletions);
    return rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
}

void es_deleted_kinds_release(struct es_deleted_kinds *d) {
    es_buffer_release(&d->deletions);
}

/* ---- asking ---- */

static bool is_later(const struct es_deleted_kinds *d, struct deletion key, uint64_t record) {
    const struct deletion *found =
        bsearch(&key, d->deletions.at, d->deletions.len / sizeof key, sizeof key, by_subject);
    return found && found->before > record;
}

bool es_deleted_kinds_include_record(const struct es_deleted_kinds *d, struct esdb_text records, uint64_t record,
                                     const struct fmt_snapshot *s) {
    if (d->deletions.len == 0 || s->deletes)
        return false;
    const uint64_t stream = checksum_of(records);
    return is_later(d, (struct deletion){stream, false, checksum_of(kind_of(s)), 0}, record) ||
           is_later(d, (struct deletion){stream, true, s->version, 0}, record);
}

bool es_deleted_kinds_include(const struct es_deleted_kinds *d, const struct fmt_event *e) {
    struct fmt_snapshot s;
    return d->deletions.len > 0 && fmt_name_has_prefix(e->stream_id, FMT_SNAPSHOT_PREFIX) &&
           fmt_snapshot_decode(e, &s) && es_deleted_kinds_include_record(d, e->stream_id, e->version, &s);
}
