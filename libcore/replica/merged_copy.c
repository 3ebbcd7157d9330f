#include "libcore/replica/merged_copy.h"

#include "libcore/base/error.h"

static bool is_for_0_3(const struct es_settings *s) {
    return !(s->features_optional & ES_OPTION_UPGRADED) && !(s->features_required & ES_FEATURE_MERGED);
}

/* The file is read again, because another process may have upgraded the store since the handle was opened. */
bool es_is_kept_for_0_3(const esdb *db) {
    struct es_settings now;
    return is_for_0_3(&db->settings) && (es_settings_load(db->dir, db->path, &now, NULL) < 0 || is_for_0_3(&now));
}

int es_accept_merged_copy(esdb *db, struct esdb_error *err) {
    const bool was_kept = es_is_kept_for_0_3(db);
    int rc = es_settings_add_features(db, 0, ES_FEATURE_MERGED, err);
    if (rc == 0 && was_kept)
        es_warn(ES_WARN_OLDER_VERSION,
                "%s: esdb 0.3 can no longer open this store, because it needs frames that it can only get as a "
                "merged segment; upgrade every program that uses it, and run esdb-scavenge --upgrade on it",
                db->path);
    return rc;
}
