#include "libcore/archive/archive_links.h"

#include <errno.h>
#include <stdlib.h>

#include "libcore/base/json_writer.h"
#include "libcore/index/unexpired.h"
#include "libcore/os/clock.h"
#include "libcore/query/one_event.h"
#include "libcore/store/visible_append.h"
#include "libcore/stream/delete.h"

int es_link_open_tombstones(esdb *db, struct es_tombstones **out, struct esdb_error *err) {
    struct es_tombstones *all;
    int rc = es_tombstones_open_unexpired(db, UINT64_MAX, &all, err);
    if (rc < 0)
        return rc;
    rc = es_pass_on(err, all->damage.code, &all->damage);
    if (rc == 0)
        *out = all;
    else
        es_tombstones_close(all);
    return rc;
}

/* ---- recording erased versions ---- */

static void add_range(struct es_buffer *ranges, uint64_t from, uint64_t to) {
    const struct es_version_range r = {from, to};
    es_buffer_add(ranges, &r, sizeof r);
}

static int by_first_version(const void *a, const void *b) {
    const struct es_version_range *x = a, *y = b;
    return (x->from > y->from) - (x->from < y->from);
}

/* Writes the ranges in ascending order, and joins those that touch. */
static void put_ranges(struct es_buffer *out, struct es_buffer *ranges) {
    struct es_version_range *r = (struct es_version_range *)(void *)ranges->at;
    const size_t count = ranges->len / sizeof *r;
    qsort(r, count, sizeof *r, by_first_version);
    for (size_t i = 0; i < count;) {
        struct es_version_range joined = r[i];
        for (; i < count && r[i].from <= joined.to + 1; i++)
            if (r[i].to > joined.to)
                joined.to = r[i].to;
        es_put_array(out, NULL);
        es_put_number(out, NULL, joined.from);
        es_put_number(out, NULL, joined.to);
        es_put_array_end(out);
    }
}

/* As a truncation, since it is no new erasure that links and projections would have to heed. */
static int append_state(esdb *db, struct esdb_text stream, const struct es_stream_tombstones *state,
                        struct esdb_error *err) {
    char meta[FMT_NAME_ROOM];
    esdb_batch *b;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    rc = esdb_batch_expect(b, fmt_name_join(meta, FMT_META_PREFIX, stream), state->meta_version, err);
    if (rc == 0)
        rc = es_tombstone_add(b, stream, FMT_TOMBSTONE_TRUNCATED, state, 0, err);
    if (rc == 0)
        rc = es_append_visibly(db, b, err);
    esdb_batch_close(b);
    return rc;
}

static int note_once(esdb *db, struct esdb_text stream, struct es_buffer *ranges, struct esdb_error *err) {
    struct es_stream_tombstones state;
    struct es_buffer all = {0};
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &state, err);
    if (rc < 0)
        return rc;
    struct esdb_text rest = state.erased;
    for (uint64_t from, to; rest.len > 0 && fmt_tombstone_next_erased(&rest, &from, &to);)
        add_range(ranges, from, to);
    if (!ranges->failed)
        put_ranges(&all, ranges);
    if (ranges->failed || all.failed) {
        rc = es_fail(err, -ENOMEM, "%s", db->path);
    } else if (!fmt_text_equal(state.erased, es_buffer_text(&all))) {
        state.erased = es_buffer_text(&all);
        rc = append_state(db, stream, &state, err);
    }
    es_buffer_release(&all);
    return rc;
}

int es_link_note_erased(esdb *db, struct esdb_text stream, struct es_buffer *ranges, struct esdb_error *err) {
    const uint64_t deadline = es_monotonic_ms() + (uint64_t)db->lock_timeout_ms;
    assert(fmt_is_link_stream(stream));
    if (ranges->len == 0 && !ranges->failed)
        return 0;
    for (;;) {
        struct esdb_error why = {0};
        int rc = note_once(db, stream, ranges, &why);
        if (rc != ESDB_ECONFLICT || es_monotonic_ms() > deadline)
            return es_pass_on(err, rc, &why);
    }
}

/* ---- copies that were never archived ---- */

struct gaps {
    uint64_t next;           /* the version after the last one that was read */
    struct es_buffer ranges; /* struct es_version_range */
};

static void reach(struct gaps *g, uint64_t version) {
    if (version > g->next)
        add_range(&g->ranges, g->next, version - 1);
    g->next = version + 1;
}

static int pass_copy(void *gaps, const struct esdb_event *e) {
    reach(gaps, e->version);
    return 0;
}

int es_link_note_hidden(esdb *db, struct esdb_text stream, uint64_t from, uint64_t before, struct esdb_error *err) {
    struct es_stream_tombstones now;
    struct esdb_query q = es_stream_query(&stream, 0);
    struct gaps g = {.next = from};
    q.from_version = from;
    q.to_version = before - 1;
    int rc = es_each_event(db, &q, pass_copy, &g, err);
    reach(&g, before);
    if (rc == 0)
        rc = es_tombstones_of(db, stream, UINT64_MAX, &now, err);
    if (rc == 0 && now.truncated_before > from) /* then a gap is no sign of an erasure */
        rc = es_fail_stream(err, ESDB_EUNAVAILABLE, stream, "was truncated while it was archived; try again");
    if (rc == 0)
        rc = es_link_note_erased(db, stream, &g.ranges, err);
    es_buffer_release(&g.ranges);
    return rc;
}
