#include "libcore/retention/replaced_truncations.h"

#include <errno.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/batch/batch.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/stream/delete.h"

#define SUMMARIES_PER_FRAME 1000

/* Adds a record of the removal that leaves the tombstones of its stream as they are. */
static int add_record(esdb_batch *b, const struct es_removal *r, const struct es_stream_tombstones *now,
                      struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const int rc = esdb_batch_expect(b, fmt_name_join(room, FMT_META_PREFIX, r->stream), now->meta_version, err);
    return rc < 0 ? rc : es_removal_add(b, r, now, err);
}

/* Records the removal of versions that are already truncated. `now` are the tombstones of the stream, which stay as they are. */
static int append_record(esdb *db, const struct es_removal *r, const struct es_stream_tombstones *now,
                         struct esdb_error *err) {
    struct esdb_receipt receipt;
    esdb_batch *b;
    if (esdb_batch_open(&b) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    int rc = add_record(b, r, now, err);
    if (rc == 0)
        rc = esdb_append(db, b, 0, &receipt, err);
    esdb_batch_close(b);
    return rc;
}

/* ---- summaries for a restored store ---- */

struct beginning {
    uint64_t version;
    bool is_recorded;
};

static int find_beginning(void *context, const struct esdb_event *e) {
    struct beginning *wanted = context;
    struct es_removal r;
    wanted->is_recorded = es_removal_read(e, &r) && r.first_version == wanted->version;
    return wanted->is_recorded ? ESDB_END : 0;
}

/* Compaction removes the oldest records first. So if one from before the cut begins where the summary does, none is
 * missing, unless the records have a gap. */
int es_truncations_restate(esdb *db, uint64_t end, const struct es_removal *summary, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, summary->stream);
    struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ES_MAY_SKIP);
    struct beginning first = {.version = summary->first_version};
    struct es_stream_tombstones now;
    q.to_position = end - 1;
    int rc = es_stream_after_gap(db, meta, &q.from_version, err);
    if (rc == 0)
        rc = es_each_event(db, &q, find_beginning, &first, err);
    if (rc < 0 || first.is_recorded)
        return rc < 0 ? rc : 0;
    rc = es_tombstones_of(db, summary->stream, UINT64_MAX, &now, err);
    if (rc < 0 || now.closed || now.truncated_before <= summary->first_version)
        return rc;

    struct es_removal until_cut = *summary;
    until_cut.replaced_position = 0;
    until_cut.last_version = MIN(summary->last_version, now.truncated_before - 1);
    until_cut.last_position = MIN(summary->last_position, end - 1);
    until_cut.own_before = MIN(summary->own_before, until_cut.last_version + 1);
    if (until_cut.own_from >= until_cut.own_before)
        until_cut.own_from = until_cut.own_before = 0;
    return append_record(db, &until_cut, &now, err);
}

/* ---- summaries for an old store ---- */

static int add_summary(esdb *db, struct esdb_text stream, esdb_batch *b) {
    struct es_stream_tombstones now;
    struct es_removal sum;
    if (!es_removal_sum_up(db, stream, &sum))
        return 0;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &now, NULL);
    if (rc < 0 || now.closed || now.truncated_before != sum.added_version)
        return rc;
    return add_record(b, &sum, &now, NULL);
}

static int append_summaries(esdb *db, esdb_batch *b, bool *has_written) {
    struct esdb_receipt receipt;
    int rc = es_settings_add_features(db, 0, ES_FEATURE_MERGED, NULL);
    if (rc == 0)
        rc = esdb_append(db, b, ESDB_NO_SEAL, &receipt, NULL);
    *has_written |= rc == 0;
    esdb_batch_clear(b);
    return rc;
}

bool es_truncations_sum_up(esdb *db, const struct es_tombstones *tombstones) {
    esdb_batch *b;
    bool has_written = false;
    if (!es_may_replace_truncations(db) || esdb_batch_open(&b) < 0)
        return false;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        if (e->name_len > 0 && e->meta_version >= ES_SUMMARY_RECORDS)
            rc = add_summary(db, es_tombstones_name(tombstones, e), b);
        if (rc == 0 && esdb_batch_count(b) == SUMMARIES_PER_FRAME)
            rc = append_summaries(db, b, &has_written);
    }
    if (rc == 0 && esdb_batch_count(b) > 0)
        (void)append_summaries(db, b, &has_written);
    esdb_batch_close(b);
    return has_written;
}

/* ---- what summaries replace ---- */

struct stream {
    size_t name_at, name_len;
    uint64_t before; /* the oldest version that stays */
    size_t versions_from, versions_end;
};

/* Goes through the records of one stream, the newest first. */
struct walk {
    struct es_buffer *versions;
    struct es_removal summary; /* the last one met that stays */
    uint64_t version;          /* of the last one met */
    struct stream stream;
};

static int take_record(void *context, const struct esdb_event *e) {
    struct walk *w = context;
    struct es_removal r;
    const bool is_removal = es_removal_read(e, &r);
    const bool precedes_emptied = e->version + 1 < w->version;
    w->version = e->version;
    if (is_removal && es_removal_is_replaced(&r, e->position, &w->summary))
        return es_buffer_add(w->versions, &e->version, sizeof e->version);
    if (is_removal && r.replaced_position > 0)
        w->summary = r;
    w->stream.before = e->version;
    w->stream.versions_end = w->versions->len / sizeof e->version;
    if (is_removal || !precedes_emptied)
        return 0;
    w->stream.before = 0; /* compaction has been here, and it works from the oldest segment on */
    return ESDB_END;
}

static uint32_t hash_of(struct esdb_text name) {
    return (uint32_t)fmt_checksum(name.at, name.len);
}

static int load_stream(struct es_replaced_truncations *r, esdb *db, struct esdb_text meta, uint64_t last_version,
                       struct esdb_error *err) {
    const size_t from = r->versions.len / sizeof(uint64_t);
    struct walk w = {
        .versions = &r->versions,
        .stream = {.name_at = r->names.len, .name_len = meta.len, .versions_from = from, .versions_end = from}};
    struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ESDB_REVERSE | ES_MAY_SKIP);
    struct esdb_error why = {0};
    q.to_version = last_version;
    int rc = es_each_event(db, &q, take_record, &w, &why);
    if (rc < 0)
        return rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
    if (r->versions.len == from * sizeof(uint64_t))
        return 0;
    r->versions.len = w.stream.versions_end * sizeof(uint64_t); /* the rest is below `before` */
    if (es_hash_index_reserve(&r->by_name) < 0 || es_buffer_add_text(&r->names, meta) < 0 ||
        es_buffer_add(&r->streams, &w.stream, sizeof w.stream) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    es_hash_index_add(&r->by_name, hash_of(meta), r->by_name.count);
    return 0;
}

int es_replaced_truncations_load(struct es_replaced_truncations *r, esdb *db, const struct es_tombstones *tombstones,
                                 struct esdb_error *err) {
    int rc = 0;
    if (!es_may_replace_truncations(db))
        return 0;
    for (size_t i = 0; rc == 0 && i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        char room[FMT_NAME_ROOM];
        if (e->name_len == 0 || e->meta_version < ES_SUMMARY_RECORDS)
            continue;
        const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, es_tombstones_name(tombstones, e));
        if (fmt_system_stream_has(meta, FMT_HAS_SUMMARIES))
            rc = load_stream(r, db, meta, e->meta_version, err);
    }
    return rc;
}

void es_replaced_truncations_release(struct es_replaced_truncations *r) {
    es_buffer_release(&r->streams);
    es_hash_index_release(&r->by_name);
    es_buffer_release(&r->names);
    es_buffer_release(&r->versions);
}

static const struct stream *find(const struct es_replaced_truncations *r, struct esdb_text meta) {
    static const struct stream none;
    const struct stream *all = (const struct stream *)(const void *)r->streams.at;
    const uint32_t hash = hash_of(meta);
    for (uint32_t at = hash, n; es_hash_index_next(&r->by_name, hash, &at, &n);)
        if (fmt_text_equal(meta, (struct esdb_text){r->names.chars + all[n].name_at, all[n].name_len}))
            return &all[n];
    return &none;
}

uint64_t es_replaced_before(const struct es_replaced_truncations *r, struct esdb_text meta) {
    return find(r, meta)->before;
}

uint64_t es_replaced_next_emptied(const struct es_replaced_truncations *r, struct esdb_text meta, uint64_t from) {
    const uint64_t *versions = (const uint64_t *)(const void *)r->versions.at;
    const struct stream *s = find(r, meta);
    for (size_t i = s->versions_end; i > s->versions_from; i--)
        if (versions[i - 1] >= from)
            return versions[i - 1];
    return UINT64_MAX;
}
