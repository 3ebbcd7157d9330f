#include "libcore/retention/index_space.h"

#include <stdlib.h>

#include "libcore/append/roll.h"
#include "libcore/base/warning.h"
#include "libcore/files/segment.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/zone_file.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/lock.h"
#include "libcore/log/segment_chain.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

static uint64_t index_size(const esdb *db, uint64_t segment) {
    struct stat st;
    return es_segment_stat(db, segment, ES_NAME_INDEX, &st) == 0 ? (uint64_t)st.st_size : 0;
}

uint64_t es_indexes_size(esdb *db) {
    uint64_t *names, size = 0;
    size_t count;
    if (es_segment_list(db, &names, &count, NULL) < 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        size += index_size(db, names[i]);
    free(names);
    return size;
}

bool es_index_delete(esdb *db, uint64_t segment) {
    char index[ES_NAME_SIZE];
    assert(db->holds_compaction);
    bool is_intact = false;
    if (es_has_index(db, segment))
        (void)es_check_sealed(db, segment, &is_intact, NULL);
    es_segment_name(segment, ES_NAME_INDEX, index);
    es_segment_drop(db, segment);
    return is_intact && es_unlinkat(db->log, index) == 0;
}

uint64_t es_make_room(esdb *db, uint64_t budget, bool (*has_room)(void *context), void *context) {
    uint64_t *names, freed = 0;
    size_t count, deleted = 0;
    if (es_lock_compaction(db, NULL) < 0)
        return 0;
    db->indexed_until = 0;
    if (es_segment_list(db, &names, &count, NULL) == 0) {
        for (size_t i = 0; i + 1 < count && freed < budget; i++) {
            const uint64_t size = index_size(db, names[i]);
            if (!es_index_delete(db, names[i]))
                continue;
            deleted++;
            freed += size;
            if (has_room && has_room(context))
                break;
        }
        free(names);
    }
    es_unlock_compaction(db);
    const bool is_daemon = db->settings.replicated && db->holds_append;
    if (deleted > 0 && (is_daemon || es_is_watched())) /* a cron job that succeeds stays silent */
        es_notice("%s: deleted %zu index%s (%llu bytes) to make room on the full disk; indexes are rebuilt later",
                  db->path, deleted, deleted == 1 ? "" : "es", (unsigned long long)freed);
    return freed;
}

/* A closed segment keeps its live index and its zones until it is sealed, for which the disk may have become full too soon. */
static bool discard_unsealed_indexes(esdb *db) {
    uint64_t *names;
    size_t count;
    bool any = false;
    if (es_lock_compaction(db, NULL) < 0)
        return false;
    const uint64_t committed = db->settings.replicated && es_head_valid(db) ? es_head_committed(db) : UINT64_MAX;
    if (es_segment_list(db, &names, &count, NULL) == 0) {
        for (size_t i = 0; i + 1 < count && names[i + 1] - 1 <= committed; i++) {
            any |= es_segment_stat(db, names[i], ES_NAME_LIVE, NULL) == 0;
            es_live_discard(db, names[i]);
            es_zone_file_remove(db, names[i]);
        }
        free(names);
    }
    es_unlock_compaction(db);
    return any;
}

bool es_delete_all_indexes(esdb *db) {
    const bool had_unsealed = discard_unsealed_indexes(db);
    return es_make_room(db, ES_ALL_INDEXES, NULL, NULL) > 0 || had_unsealed;
}
