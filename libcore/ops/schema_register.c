/* schema_register.c: esdb_schema_register(), which says after a change whether an enforced type has lost its check, and which
 * readers know only a former name. */
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/ops/renamed_types.h"
#include "libcore/schema/schema.h"

static bool has_enforced_check(const esdb_schemas *schemas, struct esdb_text type) {
    const struct esdb_schema *def = esdb_schemas_find(schemas, type);
    if (!def || !esdb_schemas_is_enforced(schemas, type))
        return false;
    return def->check_with.at || (def->check.at && !es_schema_program_is(def->check, "true"));
}

/* A type may have been enforced by a former name, which the new definition leaves out. */
static void warn_of_lost_check(esdb *db, const struct esdb_schema *def, const esdb_schemas *before) {
    bool was_checked = has_enforced_check(before, def->event_type), is_enforced = false;
    char type[FMT_EVENT_TYPE_MAX + 1] = "";
    for (size_t i = 0; i < def->former_type_count; i++)
        was_checked |= has_enforced_check(before, def->former_types[i]);
    if (!was_checked)
        return;
    for (size_t i = 0; i < before->enforced_count; i++)
        is_enforced |= es_schema_matches(def, before->enforced[i]);
    memcpy(type, def->event_type.at, def->event_type.len);
    if (!def->check.at && !def->check_with.at)
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%s: the enforced type no longer has a check, so invalid events are accepted; register it again with "
                "--replace, and with --check or --check-with",
                type);
    if (!is_enforced)
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%s: the type was enforced by a name that it no longer has, so invalid events are accepted; "
                "run: esdb-schema enforce -S %s %s",
                type, ES_SHELL_WORD(esdb_path(db)), ES_SHELL_OPERAND(type));
}

int esdb_schema_register_described(esdb *db, const struct esdb_schema *schema, struct esdb_text description,
                                   bool replace, bool *changed, struct esdb_error *err) {
    esdb_schemas *before;
    const int rc = es_schema_register(db, schema, description, replace, &before, err);
    if (rc != 0)
        return rc;
    *changed = before != NULL;
    if (before) {
        warn_of_lost_check(db, schema, before);
        es_warn_of_renaming(db, schema, before);
    }
    esdb_schemas_close(before);
    return 0;
}

int esdb_schema_register(esdb *db, const struct esdb_schema *schema, bool replace, bool *changed,
                         struct esdb_error *err) {
    return esdb_schema_register_described(db, schema, fmt_text(NULL), replace, changed, err);
}
