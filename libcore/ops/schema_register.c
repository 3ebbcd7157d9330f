/* schema_register.c: esdb_schema_register() and esdb_schema_unregister(), which say after a change which readers know only a former
 * name, and which projections and snapshots are stranded. */
#include <stdio.h>

#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/ops/renamed_types.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/saved_projections.h"
#include "libcore/retention/stranded.h"
#include "libcore/schema/schema.h"
#include "libcore/schema/schema_compare.h"

/* Names the projections that the changes of schemas from this position on oblige to rebuild, and that lack events for it. Their
 * states are not discarded, so each goes on once the schemas are as before. */
static void warn_of_stopped_projections(esdb *db, struct esdb_text type, uint64_t position, const char *way_back) {
    struct es_buffer all = {0};
    struct esdb_error why = {0};
    int rc = es_saved_projections_load(db, &all, &why);
    for (ES_EACH(es_saved_projection, p, all)) {
        bool schemas_differ = false;
        if (rc == 0 && p->must_rebuild)
            rc = es_schemas_compare(db, p->made.query, position, &schemas_differ, &why);
        if (rc == 0 && schemas_differ)
            rc = es_saved_projection_check(db, p, &why);
        if (p->lacks_events)
            es_warn(ES_WARN_AFFECTED_CONSUMERS,
                    "%.*s: projection %s cannot go on, because it must be rebuilt, and older events were removed. %s "
                    "To keep its state, run it once with --keep-state, or %s",
                    (int)type.len, type.at, p->name, ES_REBUILD_ADVICE, way_back);
    }
    es_saved_projections_release(&all);
    if (rc != 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "%.*s: cannot tell whether a projection is affected: %s", (int)type.len,
                type.at, why.text);
}

/* Versions must rise, so the earlier definition can be registered only after the new one is gone. */
static void advise_going_back(esdb *db, const struct esdb_schema *def, const esdb_schemas *before,
                              char advice[ES_WARNING_ROOM]) {
    bool had_schema = esdb_schemas_find(before, def->event_type) != NULL, is_enforced = false;
    char type[FMT_EVENT_TYPE_MAX + 1] = "";
    for (size_t i = 0; i < def->former_type_count; i++)
        had_schema |= esdb_schemas_find(before, def->former_types[i]) != NULL;
    for (size_t i = 0; i < before->enforced_count; i++)
        is_enforced |= es_schema_has_name(def, before->enforced[i]);
    memcpy(type, def->event_type.at, def->event_type.len);
    snprintf(advice, ES_WARNING_ROOM, "%srun: esdb-schema unregister -S %s %s%s",
             is_enforced ? "end the enforcement of the type, and " : "", ES_SHELL_WORD(esdb_path(db)),
             ES_SHELL_OPERAND(type), had_schema ? "; then register the earlier definition again" : "");
}

int esdb_schema_register_described(esdb *db, const struct esdb_schema *schema, struct esdb_text description,
                                   bool replace, bool *changed, struct esdb_error *err) {
    char way_back[ES_WARNING_ROOM];
    esdb_schemas *before;
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = es_schema_register(db, schema, description, replace, &before, err);
    if (rc != 0)
        return rc;
    *changed = before != NULL;
    if (before) {
        es_warn_of_renaming(db, schema, before);
        advise_going_back(db, schema, before, way_back);
        warn_of_stopped_projections(db, schema->event_type, end, way_back);
        es_warn_of_stranded_by_schemas(db, end, way_back);
    }
    esdb_schemas_close(before);
    return 0;
}

int esdb_schema_register(esdb *db, const struct esdb_schema *schema, bool replace, bool *changed,
                         struct esdb_error *err) {
    return esdb_schema_register_described(db, schema, fmt_text(NULL), replace, changed, err);
}

int esdb_schema_unregister(esdb *db, struct esdb_text event_type, struct esdb_error *err) {
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = es_schema_unregister(db, event_type, err);
    if (rc != 0)
        return rc;
    const char *way_back = "register the definition that it was computed with";
    warn_of_stopped_projections(db, event_type, end, way_back);
    es_warn_of_stranded_by_schemas(db, end, way_back);
    return 0;
}
