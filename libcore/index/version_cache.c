#include "libcore/index/version_cache.h"

#include <stdlib.h>
#include <string.h>

#include "libcore/log/shared_head.h"
#include "libcore/os/memory_budget.h"

#define SLOTS_MIN 16u       /* few, because all slots are cleared whenever another process has appended */
#define STREAMS_MAX 262144u /* streams; at most 32 MiB of slots */

struct es_version_cache {
    struct es_cached_stream *slot;
    size_t slots, used; /* slots: a power of two */
    struct es_buffer names;
    bool holds;
    struct fmt_mark base;
    uint64_t index;      /* the log's newest frame when the cache was last valid */
    uint64_t generation; /* of the head page at that time */
    uint64_t segment;    /* that the `last` fields refer to */
    uint64_t indexed;    /* newest frame of its live index when `last` was valid: other processes may add to it too */
};

static void forget(struct es_version_cache *k) {
    if (k->used > 0)
        memset(k->slot, 0, k->slots * sizeof *k->slot);
    k->used = 0;
    k->names.len = 0;
    k->holds = false;
}

void es_version_cache_release(esdb *db) {
    if (!db->version_cache)
        return;
    es_buffer_release(&db->version_cache->names);
    free(db->version_cache->slot);
    free(db->version_cache);
    db->version_cache = NULL;
}

/* Enters another segment: versions stay valid, but places do not, because no stream has an event there yet. */
static void enter_segment(struct es_version_cache *k, uint64_t segment) {
    if (k->segment == segment)
        return;
    for (size_t i = 0; i < k->slots; i++)
        k->slot[i].last = 0;
    k->segment = segment;
    k->indexed = segment - 1;
}

void es_version_cache_forget_places(esdb *db) {
    struct es_version_cache *k = db->version_cache;
    for (size_t i = 0; k && i < k->slots; i++)
        k->slot[i].last = ES_LAST_UNKNOWN;
}

void es_version_cache_places_at(esdb *db, uint64_t frames) {
    if (db->version_cache && db->version_cache->indexed != frames)
        es_version_cache_forget_places(db);
    es_version_cache_places_pass(db, frames);
}

void es_version_cache_places_pass(esdb *db, uint64_t frames) {
    assert(db->holds_append);
    if (db->version_cache)
        db->version_cache->indexed = frames;
}

bool es_version_cache_holds(esdb *db, const struct fmt_mark *tail) {
    assert(db->holds_append);
    struct es_version_cache *k = db->version_cache;
    if (!k || !k->holds)
        return false;
    if (k->index != tail->index || k->generation != es_head_generation(db)) {
        forget(k);
        return false;
    }
    enter_segment(k, tail->segment);
    return true;
}

void es_version_cache_start(esdb *db, const struct fmt_mark *tail) {
    assert(db->holds_append);
    if (!db->version_cache && !(db->version_cache = calloc(1, sizeof *db->version_cache)))
        return;
    struct es_version_cache *k = db->version_cache;
    forget(k);
    k->holds = true;
    k->base = *tail;
    k->index = tail->index;
    k->generation = es_head_generation(db);
    k->segment = tail->segment;
    k->indexed = tail->index;
}

const struct fmt_mark *es_version_cache_base(const esdb *db) {
    return &db->version_cache->base;
}

/* Returns the name in a slot. A long name is stored in `names`, at the offset that the slot contains. */
static const char *name_of(const struct es_version_cache *k, const struct es_cached_stream *s) {
    size_t at;
    if (s->name_len <= ES_CACHED_NAME_MAX)
        return s->name;
    memcpy(&at, s->name, sizeof at);
    return (const char *)k->names.at + at;
}

static struct es_cached_stream *probe(const struct es_version_cache *k, uint64_t hash, struct esdb_text name) {
    size_t at = hash & (k->slots - 1);
    while (k->slot[at].name_len && (k->slot[at].hash != hash || k->slot[at].name_len != name.len ||
                                    memcmp(name_of(k, &k->slot[at]), name.at, name.len) != 0))
        at = (at + 1) & (k->slots - 1);
    return &k->slot[at];
}

struct es_cached_stream *es_version_cache_find(const esdb *db, uint64_t hash, struct esdb_text name) {
    if (!db->version_cache || db->version_cache->used == 0)
        return NULL;
    struct es_cached_stream *found = probe(db->version_cache, hash, name);
    return found->name_len ? found : NULL;
}

void es_version_cache_expect(const esdb *db, uint64_t hash) {
    const struct es_version_cache *k = db->version_cache;
    if (k && k->slots)
        __builtin_prefetch(&k->slot[hash & (k->slots - 1)], 1);
}

static bool grow(struct es_version_cache *k) {
    size_t slots = k->slots ? k->slots * 2 : SLOTS_MIN;
    struct es_cached_stream *slot = es_calloc(slots, sizeof *slot);
    if (!slot)
        return false;
    for (size_t i = 0; i < k->slots; i++) { /* all names differ, so the first free slot is the right one */
        size_t at = k->slot[i].hash & (slots - 1);
        while (k->slot[i].name_len && slot[at].name_len)
            at = (at + 1) & (slots - 1);
        if (k->slot[i].name_len)
            slot[at] = k->slot[i];
    }
    free(k->slot);
    k->slot = slot;
    k->slots = slots;
    return true;
}

/* `slot`: the stream's slot; NULL: unknown. */
static bool keep(struct es_version_cache *k, const struct es_batch_stream *s, struct es_cached_stream *slot,
                 struct esdb_text name) {
    if (!slot && k->used * 2 >= k->slots && (k->used >= STREAMS_MAX || !grow(k)))
        return false;
    if (!slot)
        slot = probe(k, s->hash, name);
    if (!slot->name_len) {
        size_t at = k->names.len;
        if (name.len > ES_CACHED_NAME_MAX && es_buffer_add(&k->names, name.at, name.len) < 0)
            return false;
        *slot = (struct es_cached_stream){.hash = s->hash, .name_len = (uint8_t)name.len};
        if (name.len > ES_CACHED_NAME_MAX)
            memcpy(slot->name, &at, sizeof at);
        else
            memcpy(slot->name, name.at, name.len);
        k->used++;
    }
    slot->version = (int64_t)s->next - 1;
    slot->last = s->last;
    return true;
}

void es_version_cache_keep(esdb *db, const esdb_batch *b, const struct fmt_mark *tail) {
    assert(db->holds_append);
    struct es_version_cache *k = db->version_cache;
    if (!k || !k->holds)
        return;
    if (b->names_meta) { /* it may delete streams that are cached here */
        forget(k);
        return;
    }
    assert(k->index < tail->index);
    enter_segment(k, tail->segment);
    const size_t slots = k->slots; /* slots found earlier are valid until the table grows */
    for (uint32_t i = 0; i < es_batch_streams(b); i++) {
        const struct es_batch_stream *s = es_batch_stream_at(b, i);
        if (!s->events && !s->exists) /* deleted, and only expected: it would be mistaken for an existing stream */
            continue;
        if (!keep(k, s, k->slots == slots ? s->cached : NULL, es_batch_name(b, s))) {
            forget(k);
            return;
        }
    }
    k->index = tail->index;
}
