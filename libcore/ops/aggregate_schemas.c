/* aggregate_schemas.c: see aggregate_schemas.h. The metadata of a snapshot says how its events were loaded (FORMAT.md,
 * "Snapshots"). Only their types are compared, because the snapshot may be all that is left of them. */
#include "libcore/ops/aggregate_schemas.h"

#include "format/event.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/schema/schema_compare.h"
#include "libcore/snapshot/snapshot.h"

/* Compares the types for which `own` has a schema. */
static bool treat_own_types_alike(const esdb_schemas *own, const esdb_schemas *other) {
    for (size_t i = 0; own && esdb_schemas_at(own, i); i++)
        if (!es_schemas_upcast_alike(own, other, esdb_schemas_at(own, i)->event_type))
            return false;
    return true;
}

/* Schemas are NULL where nothing is upcast. types: a JSON array; anything else stands for all types. */
static bool treat_alike(const esdb_schemas *then, const esdb_schemas *now, struct esdb_text types) {
    struct fmt_json_walk w;
    struct esdb_text element;
    if (!fmt_text_begins(types, "["))
        return treat_own_types_alike(then, now) && treat_own_types_alike(now, then);
    for (fmt_json_walk_init(&w, types); fmt_json_element(&w, &element);) {
        char name[FMT_EVENT_TYPE_MAX];
        const struct esdb_text type = {name, fmt_json_decode(element, name, sizeof name)};
        if (type.len > sizeof name || !es_schemas_upcast_alike(then, now, type))
            return false;
    }
    return true;
}

int es_aggregate_snapshot_fits(esdb *db, const struct esdb_snapshot *s, bool upcasts, struct esdb_error *err) {
    const struct esdb_text record = fmt_json_get(s->metadata, ES_SNAPSHOT_AGGREGATE);
    esdb_schemas *then = NULL, *now = NULL;
    uint64_t end = s->position; /* without a record, the snapshot is taken to have fitted when it was saved */
    const bool was_upcast = record.at ? es_json_number(record, "upcast_at", &end) : upcasts;
    int rc = was_upcast && end > 0 ? esdb_schemas_open(db, end - 1, &then, err) : 0;
    if (rc == 0 && upcasts)
        rc = esdb_schemas_open(db, UINT64_MAX, &now, err);
    if (rc == 0)
        rc = treat_alike(then, now, fmt_json_get(record, "types"));
    esdb_schemas_close(then);
    esdb_schemas_close(now);
    return rc;
}
