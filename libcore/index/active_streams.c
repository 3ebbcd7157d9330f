#include "libcore/index/active_streams.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/files/segment.h"
#include "libcore/files/segment_reader.h"
#include "libcore/index/live.h"
#include "libcore/os/memory_budget.h"

#define NO_STREAM UINT32_MAX

struct list {
    struct es_buffer streams; /* struct es_active_stream; until they are sorted, key[0] is the name's offset in names */
    struct es_buffer names;
    struct esdb_error *damage;
};

static struct es_active_stream *stream_at(const struct list *l, size_t i) {
    return (struct es_active_stream *)(void *)l->streams.at + i;
}

static size_t count_of(const struct list *l) {
    return l->streams.len / sizeof(struct es_active_stream);
}

static int add(struct list *l, struct esdb_text name, uint64_t first_version, uint64_t count) {
    struct es_active_stream s = {{NULL, name.len}, first_version, count, {l->names.len}};
    int rc = es_buffer_add(&l->names, name.at, name.len);
    return rc == 0 ? es_buffer_add(&l->streams, &s, sizeof s) : rc;
}

/* ---- with the live index ---- */

static int read_event(const struct es_view *v, struct fmt_walk *bytes, struct es_event_place at, struct fmt_event *out,
                      struct esdb_error *err) {
    size_t offset = (size_t)at.offset8 * 8, room = offset < bytes->size ? bytes->size - offset : 0;
    size_t len = FMT_EVENT_HEADER_SIZE;
    fmt_walk_need(bytes, offset, len);
    if (room > len && fmt_event_len(bytes->base + offset) <= FMT_EVENT_SIZE_MAX)
        len = fmt_event_len(bytes->base + offset);
    fmt_walk_need(bytes, offset, len);
    const char *wrong = es_view_check(v, room ? bytes->base + offset : NULL, offset, len < room ? len : room, out);
    return wrong ? es_view_wrong(v, at.ordinal, offset, wrong, err) : 0;
}

/* Assigns every event to its stream in one pass, because each entry points to the previous one of its stream. Reads the
 * names of first events only. stream_of[i]: number of event i's stream. ESDB_ECORRUPT: the index is damaged. */
static int gather_entries(struct es_view *v, struct list *l, struct fmt_walk *bytes, uint32_t *stream_of,
                          struct esdb_error *err) {
    for (uint64_t i = 0; i < v->events; i++) {
        struct fmt_live_entry entry;
        if (!es_live_entry(v->db, (uint32_t)i, &entry) || (entry.nth != 0 && (entry.prev == 0 || entry.prev > i)))
            return ESDB_ECORRUPT;
        if (entry.nth != 0) {
            stream_of[i] = stream_of[entry.prev - 1];
            if (stream_of[i] != NO_STREAM)
                stream_at(l, stream_of[i])->count++;
            continue;
        }
        struct fmt_event e;
        int rc = read_event(v, bytes, (struct es_event_place){(uint32_t)i, entry.offset8}, &e, l->damage);
        stream_of[i] = rc == 0 ? (uint32_t)count_of(l) : NO_STREAM;
        if (rc == 0)
            rc = add(l, e.stream_id, e.version, 1);
        if (rc < 0 && rc != ESDB_ECORRUPT)
            return es_fail(err, rc, "%s", v->db->path);
    }
    return 0;
}

static int gather_live(struct es_view *v, struct list *l, struct esdb_error *err) {
    uint32_t *stream_of = es_malloc((size_t)(v->events + 1) * sizeof *stream_of);
    if (!stream_of)
        return es_fail(err, -ENOMEM, "%s", v->db->path);
    es_live_expect(v->db, v->events);
    struct es_reader reader = {0};
    struct fmt_walk bytes;
    int rc = es_segment_map(v->db, v->seg, err);
    if (rc == 0 && (rc = es_segment_read_walk(v->seg, &reader, &bytes)) < 0)
        es_fail(err, rc, "%s", v->db->path);
    if (rc == 0)
        rc = es_reader_result(&reader, gather_entries(v, l, &bytes, stream_of, err), err);
    es_reader_close(&reader);
    free(stream_of);
    return rc;
}

/* ---- with any index ---- */

/* Adds each stream when its first event in the segment is found; every stream has exactly one. */
static int gather(struct es_view *v, struct list *l, struct esdb_error *err) {
    int rc = 0;
    for (uint64_t i = 0; rc == 0 && i < v->events; i++) {
        struct fmt_event e;
        struct es_view_stream s;
        uint32_t first;
        rc = es_view_event(v, (uint32_t)i, &e, l->damage);
        if (rc == ESDB_ECORRUPT) {
            rc = 0;
            continue;
        }
        if (rc == 0)
            rc = es_view_stream(v, e.stream_id, &s, err);
        if (rc == 0)
            rc = es_view_ordinal(v, &s, 0, &first, err);
        if (rc == 0 && first == i && (rc = add(l, e.stream_id, e.version, s.count)) < 0)
            es_fail(err, rc, "%s", v->db->path);
    }
    return rc;
}

/* ---- sorting ---- */

/* Compares the bytes after the common prefix of all names first, so that most comparisons need not read the names. */
static int compare(const void *a, const void *b, void *unused) {
    (void)unused;
    const struct es_active_stream *x = a, *y = b;
    for (int i = 0; i < 2; i++)
        if (x->key[i] != y->key[i])
            return x->key[i] < y->key[i] ? -1 : 1;
    return fmt_text_compare(x->name, y->name);
}

static size_t common(struct esdb_text a, struct esdb_text b, size_t max) {
    size_t n = 0;
    while (n < max && n < b.len && a.at[n] == b.at[n])
        n++;
    return n;
}

static void set_key(struct es_active_stream *s, size_t skip) {
    uint64_t words[2] = {0};
    size_t left = s->name.len - skip;
    memcpy(words, s->name.at + skip, left < sizeof words ? left : sizeof words);
    s->key[0] = be64toh(words[0]);
    s->key[1] = be64toh(words[1]);
}

/* Returns 0, -ENOMEM, or ESDB_ECORRUPT if a name occurs twice. */
static int sort(struct list *l) {
    size_t count = count_of(l), skip = count ? stream_at(l, 0)->name.len : 0;
    for (size_t i = 0; i < count; i++)
        stream_at(l, i)->name.at = (const char *)l->names.at + stream_at(l, i)->key[0];
    for (size_t i = 0; i < count; i++)
        skip = common(stream_at(l, 0)->name, stream_at(l, i)->name, skip);
    for (size_t i = 0; i < count; i++)
        set_key(stream_at(l, i), skip);
    if (!es_sort(l->streams.at, count, sizeof(struct es_active_stream), compare, NULL))
        return -ENOMEM;
    for (size_t i = 1; i < count; i++)
        if (compare(stream_at(l, i - 1), stream_at(l, i), NULL) == 0)
            return ESDB_ECORRUPT;
    return 0;
}

int es_active_streams(esdb *db, const struct es_horizon *visible, struct es_active_stream **out, size_t *count,
                      char **names, struct esdb_error *damage, struct esdb_error *err) {
    struct es_view v;
    struct list l = {.damage = damage};
    int rc = es_view_open(db, visible->segment, visible->end_position, &v, err);
    if (rc < 0)
        return rc;
    rc = v.live ? gather_live(&v, &l, err) : ESDB_ECORRUPT;
    if (rc == 0)
        rc = sort(&l);
    if (rc == ESDB_ECORRUPT) { /* the slow way, which looks up each stream and rebuilds the index if necessary */
        l.streams.len = l.names.len = 0;
        rc = gather(&v, &l, err);
        if (rc == 0)
            rc = sort(&l);
    }
    if (rc < 0) {
        es_buffer_release(&l.streams);
        es_buffer_release(&l.names);
        return es_fail(err, rc, "%s", db->path);
    }
    *count = count_of(&l);
    *out = (struct es_active_stream *)(void *)l.streams.at;
    *names = (char *)l.names.at;
    return 0;
}
