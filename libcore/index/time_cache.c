#include "libcore/index/time_cache.h"

#include <errno.h>

#include "format/checksum.h"
#include "libcore/base/error.h"
#include "libcore/index/time_search.h"

struct found {
    uint64_t epoch_us, position;
};

int es_time_cache_find(struct es_time_cache *c, esdb *db, uint64_t epoch_us, uint64_t *out, struct esdb_error *err) {
    const struct found *all = (const void *)c->found.at;
    const uint32_t hash = (uint32_t)fmt_checksum(&epoch_us, sizeof epoch_us);
    for (uint32_t at = hash, i; es_hash_index_next(&c->by_time, hash, &at, &i);)
        if (all[i].epoch_us == epoch_us) {
            *out = all[i].position;
            return 0;
        }

    const int rc = es_find_time(db, epoch_us, out, err);
    if (rc != 0)
        return rc;
    const struct found added = {epoch_us, *out};
    if (es_hash_index_reserve(&c->by_time) < 0 || es_buffer_add(&c->found, &added, sizeof added) < 0)
        return es_fail(err, -ENOMEM, "searching by time");
    es_hash_index_add(&c->by_time, hash, c->by_time.count);
    return 0;
}

void es_time_cache_release(struct es_time_cache *c) {
    es_buffer_release(&c->found);
    es_hash_index_release(&c->by_time);
}
