#include "libcore/retention/upgrade.h"

#include "libcore/files/handle.h"
#include "libcore/os/calls.h"

int es_upgrade(esdb *db, struct esdb_error *err) {
    return es_settings_add_features(db, ES_OPTION_UPGRADED, 0, err);
}

/* The file is read again, because another process may have upgraded the store since the handle was opened. */
bool es_is_upgraded(const esdb *db) {
    struct es_settings now;
    if (es_settings_load(db->dir, db->path, &now, NULL) < 0 || !(now.features_optional & ES_OPTION_UPGRADED))
        return false;
    return !now.replicated || es_is_locked(db->lock, ES_LOCK_PEERS_UPGRADED);
}

int es_upgrade_use(esdb *db, struct esdb_error *err) {
    return es_settings_add_features(db, 0, ES_FEATURE_MERGED, err);
}
