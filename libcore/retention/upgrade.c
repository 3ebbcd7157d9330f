#include "libcore/retention/upgrade.h"

#include "libcore/base/error.h"
#include "libcore/files/handle.h"
#include "libcore/os/calls.h"
#include "libcore/retention/merge_segments.h"

#define SAVINGS_MIN 8u /* fewer segments are not worth a message */

int es_upgrade(esdb *db, struct esdb_error *err) {
    const bool is_new = !(db->settings.features_optional & ES_OPTION_UPGRADED);
    int rc = es_settings_add_features(db, ES_OPTION_UPGRADED, 0, err);
    if (rc == 0 && is_new && db->settings.replicated)
        es_warn(ES_WARN_OLDER_VERSION,
                "upgrade the programs of esdb 0.3 on the rest of the cluster too: they may report old "
                "removals again, "
                "and cannot open the store of a node that has caught up from merged segments");
    return rc;
}

/* The file is read again, because another process may have upgraded the store since the handle was opened. */
bool es_has_upgrade_permission(const esdb *db) {
    struct es_settings now;
    return es_settings_load(db->dir, db->path, &now, NULL) == 0 && now.features_optional & ES_OPTION_UPGRADED;
}

bool es_is_upgraded(const esdb *db) {
    return es_has_upgrade_permission(db) &&
           (!db->settings.replicated || es_is_locked(db->lock, ES_LOCK_PEERS_UPGRADED));
}

int es_upgrade_use(esdb *db, struct esdb_error *err) {
    return es_settings_add_features(db, 0, ES_FEATURE_MERGED, err);
}

size_t es_upgrade_savings(esdb *db) {
    const size_t savings = es_is_upgraded(db) ? 0 : es_merge_savings(db);
    return savings < SAVINGS_MIN ? 0 : savings;
}
