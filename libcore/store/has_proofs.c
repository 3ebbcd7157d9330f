#include "format/system_streams.h"
#include "libcore/index/segment_view.h"
#include "libcore/store/store.h"

int es_has_proofs(esdb *db, bool *out, struct esdb_error *err) {
    struct es_settings now;
    struct es_horizon visible;
    struct es_view active;
    struct esdb_error why = {0};
    uint64_t version = UINT64_MAX;
    int rc = es_settings_load(db->dir, db->path, &now, err);
    *out = rc == 0 && now.features_required & ES_FEATURE_PROOFS;
    if (rc < 0 || *out)
        return rc;
    rc = es_horizon(db, &visible, err);
    if (rc == 0)
        rc = es_view_open(db, visible.segment, visible.end_position, &active, err);
    if (rc != 0)
        return rc;
    rc = es_stream_version(&active, FMT_TEXT(FMT_PROOFS_STREAM), &version, NULL, &why);
    *out = version != UINT64_MAX; /* damage elsewhere must not keep a node from healing */
    if (*out)
        (void)es_settings_require_proofs(db, NULL);
    return rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
}
