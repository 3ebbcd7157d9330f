#include "libcore/proof/ledger.h"

#include <stdlib.h>

#include "format/checksum.h"
#include "format/text/hex.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"

bool es_subject_hash(struct esdb_text name, uint64_t *out) {
    *out = fmt_checksum(name.at, name.len);
    if (!fmt_text_skip(&name, &FMT_CLOSED_PREFIX[FMT_LEN(FMT_META_PREFIX)]))
        return !fmt_is_system(name);
    if (name.len != 2 * sizeof *out || !fmt_hex_parse(name.at, sizeof *out, out))
        return false;
    *out = __builtin_bswap64(*out);
    return true;
}

struct es_ledger_stream *es_ledger_at(const struct es_ledger *l, size_t nth) {
    return nth < l->by_hash.count ? (struct es_ledger_stream *)(void *)l->streams.at + nth : NULL;
}

struct es_ledger_stream *es_ledger_find(const struct es_ledger *l, uint64_t hash) {
    uint32_t at = (uint32_t)hash, nth;
    while (es_hash_index_next(&l->by_hash, (uint32_t)hash, &at, &nth))
        if (es_ledger_at(l, nth)->hash == hash)
            return es_ledger_at(l, nth);
    return NULL;
}

static int add_stream(struct es_ledger *l, uint64_t hash, struct esdb_text name, struct esdb_error *err) {
    struct es_ledger_stream *s = es_ledger_find(l, hash), new = {.hash = hash};
    if (!s) {
        if (es_hash_index_reserve(&l->by_hash) < 0 || es_buffer_add(&l->streams, &new, sizeof new) < 0)
            return -ENOMEM;
        es_hash_index_add(&l->by_hash, (uint32_t)hash, l->by_hash.count);
        s = es_ledger_find(l, hash);
    }
    if (!name.at || fmt_text_equal(s->name, name))
        return 0;
    if (s->name.at)
        return es_fail_stream(err, ESDB_ECORRUPT, name, "has the same hash as %.*s", (int)s->name.len, s->name.at);
    s->name = name;
    return es_pool_keep(&l->memory, &s->name);
}

static int add_decision(struct es_ledger *l, const struct esdb_event *e, const struct fmt_tombstone *t,
                        struct es_decision **list) {
    struct es_decision *d = es_pool_alloc(&l->memory, sizeof *d);
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    if (!d)
        return -ENOMEM;
    *d = (struct es_decision){.older = *list, .state = *t, .position = e->position, .epoch_us = e->epoch_us};
    *list = d;
    if (fmt_json_scan(e->data.at, e->data.len, &value, &wrong) != FMT_JSON_OK || value.has_space)
        return 0;
    (void)es_json_number(e->data, "version", &d->erased_version);
    return fmt_json_find(e->data, "reason", &d->reason) ? es_pool_keep(&l->memory, &d->reason) : 0;
}

int es_ledger_take(struct es_ledger *l, const struct es_slot *s, struct esdb_error *err) {
    struct esdb_text name = s->event.stream_id;
    struct fmt_tombstone t;
    uint64_t hash;
    int rc = add_stream(l, fmt_checksum(name.at, name.len), name, err);
    if (rc < 0 || !fmt_text_skip(&name, FMT_META_PREFIX) || !fmt_tombstone_decode(s->stored, &t) ||
        !es_subject_hash(name, &hash))
        return rc;
    const bool is_hashed = fmt_is_system(name);
    if (is_hashed && t.kind != FMT_TOMBSTONE_CLOSED)
        return es_fail_stream(err, ESDB_ECORRUPT, s->event.stream_id, "has a tombstone that closes nothing");
    if (!l->tombstones)
        l->tombstones = calloc(1, sizeof *l->tombstones);
    if (!l->tombstones || es_tombstones_take(l->tombstones, s->stored) < 0)
        return -ENOMEM;
    rc = add_stream(l, hash, is_hashed ? fmt_text(NULL) : name, err);
    struct es_ledger_stream *subject = es_ledger_find(l, hash);
    return rc < 0 ? rc : add_decision(l, &s->event, &t, is_hashed ? &subject->forgotten : &subject->newest);
}

void es_ledger_release(struct es_ledger *l) {
    es_buffer_release(&l->streams);
    es_hash_index_release(&l->by_hash);
    es_tombstones_close(l->tombstones);
    es_pool_release(&l->memory);
}

/* A stream may have thousands, so the last answer is tried first. */
static struct es_decision *find_truncation(struct es_ledger_stream *s, uint64_t version) {
    if (s->last_truncation && version < s->last_truncation->state.truncated_before)
        return s->last_truncation;
    for (struct es_decision *d = s->newest; d && version < d->state.truncated_before; d = d->older)
        s->last_truncation = d;
    return s->last_truncation;
}

/* One that was restored from an archive names no version. */
static struct es_decision *find_erasure(const struct es_ledger_stream *s, uint64_t version) {
    for (struct es_decision *d = s->newest; d; d = d->older)
        if (d->state.kind == FMT_TOMBSTONE_ERASED && d->erased_version == version)
            return d;
    return s->newest;
}

/* The newest tombstone says whether an event is hidden (FORMAT.md, L1), and the older ones since when. */
struct es_decision *es_ledger_cover(const struct es_ledger *l, const struct es_slot *slot, bool *is_final) {
    const uint64_t version = slot->entry.version;
    struct es_ledger_stream *s = version == FMT_ENTRY_PERMANENT ? NULL : es_ledger_find(l, slot->entry.stream);
    struct es_decision *d = s ? s->newest : NULL;
    *is_final = true;
    if (s && s->forgotten && (!d || !slot->is_present))
        return s->forgotten;
    if (!d || d->state.kind == FMT_TOMBSTONE_CLOSED)
        return d;
    if (es_tombstones_erased(l->tombstones, s->name, version))
        return find_erasure(s, version);
    if (version < d->state.truncated_before)
        return find_truncation(s, version);
    *is_final = false;
    if (version >= d->state.deleted_before)
        return NULL;
    while (d->older && version < d->older->state.deleted_before)
        d = d->older;
    return d;
}
