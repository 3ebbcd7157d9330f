#include "libcore/archive/archive_hashed_ids.h"

#include <stdlib.h>

#include "format/checksum.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"

uint64_t es_erasure_hash(const esdb *db, struct esdb_text text) {
    const uint64_t seed = fmt_checksum(db->settings.user.store_id, sizeof db->settings.user.store_id);
    return XXH3_64bits_withSeed(text.at, text.len, seed) | 1;
}

void es_hashed_id_set(struct es_hashed_id *out, const esdb *db, struct esdb_text id) {
    out->hash = es_erasure_hash(db, id);
    out->index_hash = (uint32_t)fmt_checksum(id.at, id.len);
}

/* Reads metadata.source as esdb_event_names() does. Returns 0 if there is none. */
static uint64_t hash_source(const esdb *db, const struct esdb_event *e) {
    char decoded[ES_HASHED_SOURCE_MAX];
    const struct esdb_text value = fmt_json_get(e->metadata, "source");
    if (value.len == 0)
        return 0;
    if (value.at[0] != '"')
        return es_erasure_hash(db, value);
    const size_t len = fmt_json_decode(value, decoded, sizeof decoded);
    return len == SIZE_MAX ? 0 : es_erasure_hash(db, (struct esdb_text){decoded, len});
}

const struct es_hashed_id *es_hashed_id_find(const esdb *db, const struct es_hashed_id *ids, size_t count,
                                             const struct esdb_event *e, bool *is_spared) {
    struct es_hashed_id own;
    bool has_id = false;
    es_hashed_id_set(&own, db, e->event_id);
    const struct es_hashed_id *id = bsearch(&own, ids, count, sizeof *ids, es_by_number);
    while (id && id > ids && id[-1].hash == own.hash)
        id--;
    *is_spared = false;
    for (; id && id < ids + count && id->hash == own.hash; id++) {
        if (id->index_hash != own.index_hash || e->position >= id->before)
            continue;
        if (id->source == 0 || id->source == hash_source(db, e))
            return id;
        has_id = true;
    }
    *is_spared = has_id;
    return NULL;
}
