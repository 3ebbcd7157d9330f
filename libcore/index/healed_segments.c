#include "libcore/index/healed_segments.h"

#include "libcore/files/damage_report.h"
#include "libcore/index/directory.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/version_cache.h"

static bool is_outdated(const esdb *db, const struct es_segment *s) {
    struct stat st;
    if (s->name == db->active.name || es_segment_stat(db, s->name, ES_NAME_LOG, &st) < 0)
        return false;
    return s->next_wrong || st.st_dev != s->device || st.st_ino != s->inode;
}

void es_close_healed(esdb *db) {
    if (!db->settings.replicated || !es_has_reported_damage())
        return;
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (struct es_segment *s = db->segments[i], *next; s; s = next) {
            next = s->next;
            if (!is_outdated(db, s))
                continue;
            es_version_cache_release(db);
            es_segment_drop(db, s->name);
        }
    if (db->log_begins > 1) { /* the first segment was missing */
        es_directory_close(db->directory);
        db->directory = NULL;
        db->log_begins = 0;
    }
}
