/* schema_compare.c: see schema_compare.h. */
#include "libcore/schema/schema_compare.h"

#include "libcore/filter/union.h"
#include "libcore/schema/schema.h"

/* ---- one type ---- */

static bool are_equal(const struct esdb_text *a, const struct esdb_text *b, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!fmt_text_equal(a[i], b[i]))
            return false;
    return true;
}

/* Returns NULL if upcasting leaves events of the type as they are. */
static const struct esdb_schema *find_upcasting(const esdb_schemas *schemas, struct esdb_text type) {
    const struct esdb_schema *def = schemas ? esdb_schemas_find(schemas, type) : NULL;
    return def && def->version == 1 && def->former_type_count == 0 ? NULL : def;
}

bool es_schemas_upcast_alike(const esdb_schemas *a, const esdb_schemas *b, struct esdb_text type) {
    const struct esdb_schema *x = find_upcasting(a, type), *y = find_upcasting(b, type);
    if (!x || !y)
        return x == y;
    if (x->version == 0 || x->version != y->version) /* a record that is not valid has only a name */
        return x->version == y->version;
    return fmt_text_equal(x->event_type, y->event_type) && are_equal(x->steps, y->steps, x->version - 1) &&
           x->former_type_count == y->former_type_count &&
           are_equal(x->former_types, y->former_types, x->former_type_count);
}

/* ---- the types of a query ---- */

static bool admits(const struct esdb_text *patterns, size_t count, const struct esdb_schema *def) {
    for (size_t i = 0; i < count; i++)
        if (es_schema_matches(def, patterns[i]))
            return true;
    return count == 0;
}

static bool can_select(const struct esdb_query *q, const struct es_union *any, const struct esdb_schema *def) {
    if (q->flags & ESDB_INVERT) /* every event is upcast before it is tested */
        return true;
    if (!admits(q->types, q->type_count, def))
        return false;
    for (size_t i = 0; i < any->count; i++)
        if (admits(any->sets[i].types, any->sets[i].type_count, def))
            return true;
    return any->count == 0;
}

/* Compares the selected types for which `own` has a schema. */
static bool has_different_type(const esdb_schemas *own, const esdb_schemas *other, const struct esdb_query *q,
                               const struct es_union *any) {
    for (size_t i = 0; own && i < own->count; i++) {
        const struct esdb_schema *def = &own->schemas[i].def;
        if (can_select(q, any, def) && !es_schemas_upcast_alike(own, other, def->event_type))
            return true;
    }
    return false;
}

int es_schemas_compare(esdb *db, const struct esdb_query *q, uint64_t end_position, bool *differ,
                       struct esdb_error *err) {
    esdb_schemas *then = NULL, *now = NULL;
    struct es_pool pool = {0};
    struct es_union any;
    *differ = false;
    if (!(q->flags & ESDB_UPCAST))
        return 0;
    int rc = es_union_parse(&pool, q->match, &any, err);
    if (rc == 0 && end_position > 0)
        rc = esdb_schemas_open(db, end_position - 1, &then, err);
    if (rc == 0)
        rc = esdb_schemas_open(db, UINT64_MAX, &now, err);
    if (rc == 0 && now->version != (then ? then->version : -1))
        *differ = has_different_type(then, now, q, &any) || has_different_type(now, then, q, &any);
    esdb_schemas_close(now);
    esdb_schemas_close(then);
    es_pool_release(&pool);
    return rc;
}
