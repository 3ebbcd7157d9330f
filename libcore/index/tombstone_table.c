/* tombstone_table.c: struct es_tombstones, a hash table that tells for each event of a scan whether it is hidden. */
#include "libcore/index/tombstone_table.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "format/text/hex.h"
#include "libcore/os/memory_budget.h"

void es_tombstones_put(struct es_stream_tombstones *out, const struct fmt_tombstone *l) {
    out->deleted_before = l->deleted_before;
    out->truncated_before = l->truncated_before;
    out->archived_from = l->archived_from;
    out->closed = l->kind == FMT_TOMBSTONE_CLOSED;
    out->erased = l->erased;
    out->first_version = l->deleted_before > l->truncated_before ? l->deleted_before : l->truncated_before;
    if (out->closed)
        out->first_version = UINT64_MAX;
}

static struct es_tombstones_entry *probe(const struct es_tombstones *l, uint64_t hash, struct esdb_text name) {
    size_t at = hash & (l->slots - 1);
    for (;; at = (at + 1) & (l->slots - 1)) {
        struct es_tombstones_entry *e = &l->slot[at];
        if (!e->name_len ||
            (e->hash == hash && e->name_len == name.len && memcmp(l->names.at + e->name_at, name.at, name.len) == 0))
            return e;
    }
}

static const struct es_tombstones_entry *find(const struct es_tombstones *l, struct esdb_text stream) {
    static const struct es_tombstones_entry none;
    if (l->count == 0 || es_has_no_tombstones(stream))
        return &none;
    const struct es_tombstones_entry *e = probe(l, fmt_checksum(stream.at, stream.len), stream);
    if (e->name_len || !l->any_forgotten)
        return e;
    /* a segment from a peer may lack the stream's own tombstone, while others still have its events */
    char room[FMT_CLOSED_LEN];
    struct esdb_text hashed = es_tombstones_hashed(stream, room);
    return probe(l, fmt_checksum(hashed.at, hashed.len), hashed);
}

bool es_subject_hash(struct esdb_text name, uint64_t *out) {
    const char *closed_prefix = &FMT_CLOSED_PREFIX[FMT_LEN(FMT_META_PREFIX)];
    *out = fmt_checksum(name.at, name.len);
    if (!fmt_text_skip(&name, closed_prefix))
        return !fmt_is_system(name);

    /* The name was forgotten. What remains is its hash, with the most significant digit first. */
    if (name.len != 2 * sizeof *out || !fmt_hex_parse(name.at, sizeof *out, out))
        return false;
    *out = __builtin_bswap64(*out);
    return true;
}

bool es_tombstones_knows(const struct es_tombstones *l, struct esdb_text name) {
    return l->count > 0 && probe(l, fmt_checksum(name.at, name.len), name)->name_len > 0;
}

bool es_tombstones_have_erasures(const struct es_tombstones *l) {
    for (size_t i = 0; i < l->slots; i++)
        if (l->slot[i].name_len && (l->slot[i].first_version == UINT64_MAX || l->slot[i].erased > 0))
            return true;
    return false;
}

uint64_t es_tombstones_first(const struct es_tombstones *l, struct esdb_text stream) {
    return find(l, stream)->first_version;
}

static bool in_ranges(const struct es_tombstones *l, const struct es_tombstones_entry *e, uint64_t from, uint64_t to) {
    const struct es_version_range *r = (const struct es_version_range *)(const void *)l->erased.at + e->erased_at;
    size_t low = 0, high = e->erased;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (r[middle].to < from)
            low = middle + 1;
        else
            high = middle;
    }
    return low < e->erased && r[low].from <= to;
}

bool es_tombstones_hides_it(const struct es_tombstones *l, struct esdb_text stream, uint64_t version) {
    const struct es_tombstones_entry *e = find(l, stream);
    return version < e->first_version || (e->erased > 0 && in_ranges(l, e, version, version));
}

bool es_tombstones_erased(const struct es_tombstones *l, struct esdb_text stream, uint64_t version) {
    const struct es_tombstones_entry *e = find(l, stream);
    return e->erased > 0 && in_ranges(l, e, version, version);
}

bool es_tombstones_any_erased(const struct es_tombstones *l, struct esdb_text stream, uint64_t from, uint64_t to) {
    const struct es_tombstones_entry *e = find(l, stream);
    return e->erased > 0 && in_ranges(l, e, from, to);
}

const struct es_version_range *es_tombstones_ranges(const struct es_tombstones *l, struct esdb_text stream,
                                                    size_t *count) {
    const struct es_tombstones_entry *e = find(l, stream);
    *count = e->erased;
    return e->erased ? (const struct es_version_range *)(const void *)l->erased.at + e->erased_at : NULL;
}

void es_tombstones_find(const struct es_tombstones *l, struct esdb_text stream, struct es_stream_tombstones *out) {
    const struct es_tombstones_entry *e = find(l, stream);
    *out = (struct es_stream_tombstones){.first_version = e->first_version,
                                         .deleted_before = e->deleted_before,
                                         .truncated_before = e->truncated_before,
                                         .closed = e->first_version == UINT64_MAX,
                                         .meta_version = e->name_len ? (int64_t)e->meta_version : -1};
}

static int grow(struct es_tombstones *l) {
    struct es_tombstones bigger = *l;
    bigger.slots = l->slots ? l->slots * 2 : 64;
    bigger.slot = es_calloc(bigger.slots, sizeof *bigger.slot);
    if (!bigger.slot)
        return -ENOMEM;
    for (size_t i = 0; i < l->slots; i++) {
        const struct es_tombstones_entry *e = &l->slot[i];
        if (e->name_len)
            *probe(&bigger, e->hash, es_tombstones_name(l, e)) = *e;
    }
    free(l->slot);
    *l = bigger;
    return 0;
}

/* Returns the entry of a stream, which is created if it does not exist. NULL: out of memory. */
static struct es_tombstones_entry *entry_of(struct es_tombstones *l, struct esdb_text stream) {
    if (l->count * 2 >= l->slots && grow(l) < 0)
        return NULL;
    uint64_t hash = fmt_checksum(stream.at, stream.len);
    struct es_tombstones_entry *e = probe(l, hash, stream);
    if (e->name_len)
        return e;
    size_t name_at = l->names.len;
    if (name_at > UINT32_MAX || es_buffer_add(&l->names, stream.at, stream.len) < 0)
        return NULL;
    *e = (struct es_tombstones_entry){.hash = hash, .name_at = (uint32_t)name_at, .name_len = (uint8_t)stream.len};
    l->count++;
    return e;
}

/* Drops the ranges that newer ones have replaced. Each tombstone repeats all ranges of its stream, so they would pile up in a
 * reader that follows the log. */
static int repack_ranges(struct es_tombstones *l) {
    const size_t size = sizeof(struct es_version_range);
    struct es_buffer packed = {0};
    if (es_buffer_reserve(&packed, l->erased.len - l->replaced_ranges * size) < 0)
        return -ENOMEM;
    for (struct es_tombstones_entry *e = l->slot; e < l->slot + l->slots; e++) {
        const size_t at = packed.len / size;
        if (e->erased > 0)
            es_buffer_add(&packed, l->erased.at + e->erased_at * size, e->erased * size);
        e->erased_at = (uint32_t)at;
    }
    es_buffer_release(&l->erased);
    l->erased = packed;
    l->replaced_ranges = 0;
    return 0;
}

/* The entry keeps its meta_version. */
static void close_entry(struct es_tombstones *l, struct es_tombstones_entry *e) {
    if (e->first_version == UINT64_MAX)
        return;
    l->replaced_ranges += e->erased;
    e->first_version = UINT64_MAX;
    e->deleted_before = e->truncated_before = e->erased = 0;
}

/* Closes the entry of the stream that "$closed:HASH" stands for, if there is one. */
static void close_subject(struct es_tombstones *l, struct esdb_text hashed) {
    uint64_t hash;
    if (!es_subject_hash(hashed, &hash))
        return;
    for (size_t at = hash & (l->slots - 1); l->slot[at].name_len; at = (at + 1) & (l->slots - 1))
        if (l->slot[at].hash == hash)
            close_entry(l, &l->slot[at]);
}

int es_tombstones_set(struct es_tombstones *l, struct esdb_text stream, const struct es_stream_tombstones *tombstones) {
    struct es_tombstones_entry *e = entry_of(l, stream);
    if (!e)
        return -ENOMEM;
    struct esdb_text erased = tombstones->erased;
    struct es_version_range r;
    l->replaced_ranges += e->erased;
    e->erased = 0;
    const bool is_wasteful = l->replaced_ranges > l->slots + l->erased.len / sizeof r / 2;
    if (is_wasteful && repack_ranges(l) < 0)
        return -ENOMEM;
    e->erased_at = (uint32_t)(l->erased.len / sizeof r);
    for (; erased.len > 0 && fmt_tombstone_next_erased(&erased, &r.from, &r.to); e->erased++)
        if (es_buffer_add(&l->erased, &r, sizeof r) < 0)
            return -ENOMEM;
    e->first_version = tombstones->first_version;
    e->deleted_before = tombstones->deleted_before;
    e->truncated_before = tombstones->truncated_before;
    e->meta_version = (uint64_t)tombstones->meta_version;
    if (tombstones->closed && fmt_is_system(stream)) {
        l->any_forgotten = true;
        close_subject(l, stream);
    } else if (es_tombstones_is_forgotten(l, stream)) {
        close_entry(l, e);
    }
    return 0;
}

bool es_tombstones_is_forgotten(const struct es_tombstones *l, struct esdb_text stream) {
    char room[FMT_CLOSED_LEN];
    return l->any_forgotten && es_tombstones_knows(l, es_tombstones_hashed(stream, room));
}

int es_tombstones_forget(struct es_tombstones *l, struct esdb_text stream) {
    const struct es_stream_tombstones closed = {.first_version = UINT64_MAX, .closed = true};
    char room[FMT_CLOSED_LEN];
    return es_tombstones_set(l, es_tombstones_hashed(stream, room), &closed);
}

int es_tombstones_take(struct es_tombstones *l, const struct fmt_event *e) {
    struct fmt_tombstone tombstones;
    if (!fmt_is_meta(e->stream_id) || !fmt_tombstone_decode(e, &tombstones))
        return 0;
    struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    const struct es_tombstones_entry *known = find(l, stream);
    if (es_has_no_tombstones(stream) || (known->name_len && e->version <= known->meta_version))
        return 0;
    struct es_stream_tombstones now = {.meta_version = (int64_t)e->version};
    es_tombstones_put(&now, &tombstones);
    return es_tombstones_set(l, stream, &now);
}

void es_tombstones_close(struct es_tombstones *l) {
    if (!l)
        return;
    free(l->slot);
    es_buffer_release(&l->names);
    es_buffer_release(&l->erased);
    free(l);
}
