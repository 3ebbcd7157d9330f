#include "libcore/proof/ledger.h"

#include <assert.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/index/tombstones.h"

struct es_ledger_stream *es_ledger_at(const struct es_ledger *l, size_t nth) {
    struct es_ledger_stream *streams = (struct es_ledger_stream *)(void *)l->streams.at;
    assert(l->streams.len == l->by_hash.count * sizeof *streams);
    return nth < l->by_hash.count ? &streams[nth] : NULL;
}

struct es_ledger_stream *es_ledger_find(const struct es_ledger *l, uint64_t hash) {
    uint32_t at = (uint32_t)hash;
    uint32_t nth;
    while (es_hash_index_next(&l->by_hash, (uint32_t)hash, &at, &nth)) {
        struct es_ledger_stream *s = es_ledger_at(l, nth);
        if (s->hash == hash)
            return s;
    }
    return NULL;
}

/* Adds a stream unless it is known. Its name may be absent, and be given by a later call. */
static int add_stream(struct es_ledger *l, uint64_t hash, struct esdb_text name, struct esdb_error *err) {
    struct es_ledger_stream *s = es_ledger_find(l, hash);
    if (!s) {
        const struct es_ledger_stream new = {.hash = hash};
        if (es_hash_index_reserve(&l->by_hash) < 0 || es_buffer_add(&l->streams, &new, sizeof new) < 0)
            return -ENOMEM;
        es_hash_index_add(&l->by_hash, (uint32_t)hash, l->by_hash.count);
        s = es_ledger_find(l, hash);
        assert(s);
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
    if (!d)
        return -ENOMEM;
    *d = (struct es_decision){.older = *list, .state = *t, .position = e->position, .epoch_us = e->epoch_us};
    *list = d;

    struct fmt_json_value value;
    struct fmt_json_error wrong;
    if (fmt_json_scan(e->data.at, e->data.len, &value, &wrong) != FMT_JSON_OK || value.has_space)
        return 0;
    (void)es_json_number(e->data, "version", &d->erased_version);
    if (!fmt_json_find(e->data, "reason", &d->reason))
        return 0;
    return es_pool_keep(&l->memory, &d->reason);
}

/* Takes an event of "$meta:NAME", and ignores it unless it is a tombstone of a user's stream. */
static int take_tombstone(struct es_ledger *l, const struct es_slot *s, struct esdb_text name, struct esdb_error *err) {
    struct fmt_tombstone t;
    uint64_t hash;
    if (!fmt_tombstone_decode(s->stored, &t) || !es_subject_hash(name, &hash))
        return 0;
    const bool is_forgotten = fmt_is_system(name);
    if (is_forgotten && t.kind != FMT_TOMBSTONE_CLOSED)
        return es_fail_stream(err, ESDB_ECORRUPT, s->event.stream_id, "has a tombstone that closes nothing");

    if (!l->tombstones)
        l->tombstones = calloc(1, sizeof *l->tombstones);
    if (!l->tombstones || es_tombstones_take(l->tombstones, s->stored) < 0)
        return -ENOMEM;

    int rc = add_stream(l, hash, is_forgotten ? fmt_text(NULL) : name, err);
    if (rc < 0)
        return rc;
    struct es_ledger_stream *subject = es_ledger_find(l, hash);
    struct es_decision **list = is_forgotten ? &subject->forgotten : &subject->newest;
    rc = add_decision(l, &s->event, &t, list);
    const bool closes_name =
        rc == 0 && subject->forgotten && subject->name.at; /* es_tombstones_take() ignores hashes */
    return closes_name ? es_tombstones_forget(l->tombstones, subject->name) : rc;
}

int es_ledger_take(struct es_ledger *l, const struct es_slot *s, struct esdb_error *err) {
    assert(s->is_present);
    struct esdb_text name = s->event.stream_id;
    int rc = add_stream(l, fmt_checksum(name.at, name.len), name, err);
    if (rc < 0)
        return rc;
    if (!fmt_text_skip(&name, FMT_META_PREFIX))
        return 0;
    return take_tombstone(l, s, name, err);
}

void es_ledger_release(struct es_ledger *l) {
    es_buffer_release(&l->streams);
    es_hash_index_release(&l->by_hash);
    es_tombstones_close(l->tombstones);
    es_pool_release(&l->memory);
}

/* Returns the first truncation that covered a version. A stream may have thousands, so the last answer is tried first. */
static struct es_decision *find_truncation(struct es_ledger_stream *s, uint64_t version) {
    if (s->last_truncation && version < s->last_truncation->state.truncated_before)
        return s->last_truncation;
    for (struct es_decision *d = s->newest; d && version < d->state.truncated_before; d = d->older)
        s->last_truncation = d;
    return s->last_truncation;
}

/* Returns the erasure of a version, or else the newest decision: an erasure restored from an archive names no version. */
static struct es_decision *find_erasure(const struct es_ledger_stream *s, uint64_t version) {
    for (struct es_decision *d = s->newest; d; d = d->older)
        if (d->state.kind == FMT_TOMBSTONE_ERASED && d->erased_version == version)
            return d;
    return s->newest;
}

/* Returns the decision since which a version has been softly deleted, or NULL if it is not deleted now. */
static struct es_decision *find_deletion(const struct es_ledger_stream *s, uint64_t version) {
    struct es_decision *oldest = NULL;
    for (struct es_decision *d = s->newest; d && version < d->state.deleted_before; d = d->older)
        oldest = d;
    return oldest;
}

/* Returns the permanent deletion. A node that was away may have only older tombstones, besides the record of the name's hash. */
static struct es_decision *find_closing(const struct es_ledger_stream *s, const struct es_slot *slot) {
    const bool has_tombstone = s->newest->state.kind == FMT_TOMBSTONE_CLOSED;
    return has_tombstone && (slot->is_present || !s->forgotten) ? s->newest : s->forgotten;
}

/* The table of tombstones says whether an event is hidden, as it does for readers, and the decisions say since when. */
struct es_decision *es_ledger_cover(const struct es_ledger *l, const struct es_slot *slot, bool *is_final) {
    assert(slot->has_entry);
    const uint64_t version = slot->entry.version;
    *is_final = true;
    if (version == FMT_ENTRY_PERMANENT)
        return NULL;
    struct es_ledger_stream *s = es_ledger_find(l, slot->entry.stream);
    if (!s)
        return NULL;
    if (!s->newest)
        return s->forgotten;

    struct es_stream_tombstones now;
    assert(l->tombstones);
    es_tombstones_find(l->tombstones, s->name, &now);
    if (now.closed)
        return find_closing(s, slot);
    if (es_tombstones_erased(l->tombstones, s->name, version))
        return find_erasure(s, version);
    if (version < now.truncated_before)
        return find_truncation(s, version);
    *is_final = false;
    return find_deletion(s, version);
}
