#include <errno.h>

#include "format/checksum.h"
#include "libcore/index/live_internal.h"

bool es_live_entry(esdb *db, uint32_t ordinal, struct fmt_live_entry *out) {
    return ordinal < db->live.capacity && es_live_get(&db->live, es_live_entry_at(ordinal), out, sizeof *out) &&
           out->check == fmt_live_entry_check(out, ordinal);
}

bool es_live_copy_entries(esdb *db, uint32_t first, uint32_t count, struct fmt_live_entry *out) {
    return (uint64_t)first + count <= db->live.capacity &&
           es_live_get(&db->live, es_live_entry_at(first), out, count * sizeof *out);
}

bool es_live_read(const struct es_segment *seg, const struct fmt_live_entry *e, struct fmt_event *out) {
    uint64_t offset = (uint64_t)e->offset8 * 8;
    return offset < seg->size && !fmt_event_decode(seg->map + offset, (size_t)(seg->size - offset), out);
}

/* Checks whether an entry belongs to the stream. Returns 0, ESDB_ENOTFOUND: it does not, or ESDB_ECORRUPT. If the log
 * is not mapped, a short read of the name is enough. */
static int is_of(esdb *db, struct es_segment *seg, const struct fmt_live_entry *e, struct esdb_text stream) {
    unsigned char start[FMT_EVENT_HEADER_SIZE + FMT_STREAM_NAME_MAX];
    uint64_t offset = (uint64_t)e->offset8 * 8;
    struct fmt_event event;
    if (!seg->map && offset < seg->size) {
        ssize_t n = es_segment_read(db, seg, start, FMT_EVENT_HEADER_SIZE + stream.len, offset);
        if (n > 0 && fmt_event_names(start, (size_t)n, stream))
            return 0;
    }
    if (es_segment_map(db, seg, NULL) < 0 || !es_live_read(seg, e, &event))
        return ESDB_ECORRUPT;
    if (fmt_text_equal(stream, event.stream_id))
        return 0;
    /* A damaged event may be of this stream. */
    return fmt_event_intact(seg->map + offset, &event) ? ESDB_ENOTFOUND : ESDB_ECORRUPT;
}

static int find_stream(esdb *db, struct es_segment *seg, struct esdb_text stream, uint64_t hash,
                       struct es_live_place *out) {
    struct es_live *l = &db->live;
    struct es_live_place f = {.place = hash & (l->capacity - 1)};
    for (uint64_t steps = 0; steps <= l->capacity; steps++) {
        uint32_t target;
        if (!es_live_link(l, f.place, &target))
            return ESDB_ECORRUPT;
        if (target == 0) {
            *out = f;
            return ESDB_END;
        }
        f.ordinal = target - 1;
        if (!es_live_entry(db, f.ordinal, &f.entry))
            return ESDB_ECORRUPT;
        int rc = f.entry.stream_hash == (uint32_t)(hash >> 32) ? is_of(db, seg, &f.entry, stream) : ESDB_ENOTFOUND;
        if (rc != ESDB_ENOTFOUND) {
            *out = f;
            return rc;
        }
        f.place = l->capacity + f.ordinal;
    }
    return ESDB_ECORRUPT;
}

int es_live_find_stream(esdb *db, struct es_segment *seg, struct esdb_text stream, uint64_t hash,
                        struct es_live_place *out) {
    assert(!db->live.ours || db->holds_append);
    int rc = find_stream(db, seg, stream, hash, out);
    if (rc >= 0 && db->live.ours)
        *es_live_found(&db->live, hash) = (struct es_live_found){hash, rc, *out};
    return rc;
}

int es_live_last(esdb *db, struct es_segment *seg, struct esdb_text stream, uint64_t events, uint32_t *ordinal,
                 struct fmt_live_entry *entry) {
    struct es_live_place f;
    for (int tries = 0; tries < 3; tries++) { /* a chain may change while it is read: the entry moves to its front */
        int rc = es_live_find_stream(db, seg, stream, fmt_checksum(stream.at, stream.len), &f);
        if (rc < 0)
            return rc;
        if (rc == 0)
            break;
        if (tries == 2 || db->live.ours)
            return ESDB_ENOTFOUND;
    }
    while (f.ordinal >= events) { /* appended, but not committed yet */
        if (f.entry.prev > f.ordinal)
            return ESDB_ECORRUPT;
        if (f.entry.prev == 0)
            return ESDB_ENOTFOUND;
        f.ordinal = f.entry.prev - 1;
        if (!es_live_entry(db, f.ordinal, &f.entry))
            return ESDB_ECORRUPT;
    }
    *ordinal = f.ordinal;
    *entry = f.entry;
    return 0;
}

int es_live_back(esdb *db, uint32_t ordinal, uint32_t nth, uint32_t *out) {
    struct fmt_live_entry e, j;
    if (!es_live_entry(db, ordinal, &e))
        return ESDB_ECORRUPT;
    while (e.nth != nth) {
        if (e.nth < nth)
            return ESDB_ECORRUPT;
        bool far = e.jump && es_live_entry(db, e.jump - 1, &j) && j.nth >= nth;
        uint32_t next = far ? e.jump : e.prev;
        if (next == 0 || next > ordinal || (!far && !es_live_entry(db, next - 1, &j)))
            return ESDB_ECORRUPT;
        ordinal = next - 1;
        e = j;
    }
    *out = ordinal;
    return 0;
}

int es_live_keys(esdb *db, uint64_t hash, uint64_t events, uint64_t most, struct es_buffer *ordinals) {
    struct es_live *l = &db->live;
    struct fmt_live_key k;
    uint32_t target;
    if (!es_live_link(l, ES_LIVE_KEY_PLACE + (hash & (l->key_capacity - 1)), &target))
        return ESDB_ECORRUPT;
    for (uint32_t before = UINT32_MAX; target != 0; before = target, target = k.next) {
        if (target > l->key_capacity || target >= before ||
            !es_live_get(l, es_live_key_at(l, target - 1), &k, sizeof k) ||
            k.check != fmt_live_key_check(&k, target - 1))
            return ESDB_ECORRUPT;
        if (k.hash != (uint32_t)(hash >> 32))
            continue;
        if (most-- == 0)
            return ESDB_END;
        if (k.ordinal < events && es_buffer_add(ordinals, &k.ordinal, sizeof k.ordinal) < 0)
            return -ENOMEM;
    }
    uint32_t *at = (uint32_t *)(void *)ordinals->at;
    for (size_t low = 0, high = ordinals->len / sizeof *at; low + 1 < high; low++) { /* reverse: was newest first */
        uint32_t newest = at[low];
        at[low] = at[--high];
        at[high] = newest;
    }
    return 0;
}
