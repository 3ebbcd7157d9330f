/* shrink.c: what a handle does under memory pressure. See esdb/pressure.h. */
#include <malloc.h>

#include "libcore/files/segment.h"
#include "libcore/filter/libjq/jq_idle.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/version_cache.h"
#include "libcore/observe/pressure_level.h"
#include "libcore/observe/spans.h"
#include "libcore/os/clock.h"

#define FAR_BEHIND 10000u /* events; a follower that is nearer to the end reads pages that are in memory anyway */
#define POSTPONED 1u      /* in *next_ms of a loop that pauses: a time that has passed */

/* An index that exists only in memory would have to be built again, which takes more memory than it holds. */
static bool is_needed(esdb *db, const struct es_segment *s) {
    return s->name == db->active.name || (s->has_index && s->index.image.at);
}

void esdb_shrink(esdb *db) {
    bool any_compressed = false;
    es_jq_idle_end_all();
    es_version_cache_release(db);
    es_release_replaced(db);
    es_segments_rest(db, is_needed);
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = db->segments[i]; s; s = s->next) {
            any_compressed |= s->is_compressed;
            if (s->map) /* mapped pages count as active, and are read again when they are touched */
                es_segment_forget(s, 0, s->map_len);
            if (s->has_index)
                es_table_forget(&s->index);
        }
    if (db->borrowers == 0 && !any_compressed) {
        es_block_memory_free(db->block_memory);
        db->block_memory = NULL;
    }
    malloc_trim(0);
}

static bool is_far_behind(esdb *db, uint64_t position) {
    uint64_t end;
    return position != UINT64_MAX && esdb_end_position(db, &end, NULL) == 0 && end > position &&
           end - position > FAR_BEHIND;
}

bool esdb_memory_tend(esdb *db, uint64_t position, uint64_t *next_ms) {
    uint64_t now = es_coarse_ms();
    if (now < *next_ms)
        return false;
    es_release_replaced(db);
    if (position != UINT64_MAX && es_pressure_was_low_lately() && !is_far_behind(db, position)) {
        *next_ms = now + ES_PRESSURE_LOOK_MS / 2;
        return false;
    }
    if (esdb_memory_level(NULL) != ESDB_MEMORY_NORMAL)
        esdb_shrink(db);
    bool pauses = esdb_memory_defers() && is_far_behind(db, position);
    if (pauses != (*next_ms == POSTPONED))
        esdb_telemetry_note(&(struct esdb_span){.op = "backpressure", .store = db->path},
                            ESDB_FIELDS(ES_WORD("reason", "memory"), ES_WORD("state", pauses ? "begin" : "end")));
    *next_ms = pauses ? POSTPONED : now + ES_PRESSURE_LOOK_MS / 2;
    return pauses;
}
