/* snapshot_schemas.c: see snapshot_schemas.h. */
#include "libcore/snapshot/snapshot_schemas.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "format/checksum.h"
#include "format/event.h"
#include "format/text/json_path.h"
#include "libcore/base/json_object.h"
#include "libcore/base/number.h"
#include "libcore/schema/schema_compare.h"
#include "libcore/snapshot/snapshot.h"

/* ---- of a fold ---- */

static uint64_t add_texts(uint64_t chain, const struct esdb_text *texts, size_t count) {
    chain = fmt_fold(chain, count);
    for (size_t i = 0; i < count; i++)
        chain = fmt_fold(chain, fmt_checksum(texts[i].at, texts[i].len));
    return chain;
}

/* Adds all that upcasting depends on. A record that is not valid has only a name. */
static uint64_t add_schema(uint64_t chain, const struct esdb_schema *def) {
    chain = add_texts(chain, &def->event_type, 1);
    if (def->version == 0)
        return chain;
    chain = add_texts(chain, def->former_types, def->former_type_count);
    return add_texts(chain, def->steps, def->version - 1);
}

struct esdb_text es_snapshot_schema_checksum(const esdb_schemas *schemas, struct esdb_text type,
                                             char out[ES_SCHEMA_CHECKSUM_ROOM]) {
    const struct esdb_schema *def = esdb_schemas_find(schemas, type);
    uint64_t chain = 0;
    if (fmt_text_is(type, ES_SNAPSHOT_ALL_TYPES)) {
        for (size_t i = 0; esdb_schemas_at(schemas, i); i++)
            chain = add_schema(chain, esdb_schemas_at(schemas, i));
    } else if (def) {
        chain = add_schema(chain, def);
    } else {
        return FMT_TEXT("none");
    }
    snprintf(out, ES_SCHEMA_CHECKSUM_ROOM, "%016" PRIx64, chain);
    return fmt_text(out);
}

/* A schema of version 1 without former names upcasts nothing, just like no schema. */
static bool is_unchanged(const esdb_schemas *schemas, struct esdb_text type, struct esdb_text recorded) {
    char room[ES_SCHEMA_CHECKSUM_ROOM];
    if (fmt_json_string_equal(recorded, es_snapshot_schema_checksum(schemas, type, room)))
        return true;
    if (fmt_text_is(type, ES_SNAPSHOT_ALL_TYPES) || !es_schemas_upcast_alike(schemas, NULL, type))
        return false;
    snprintf(room, sizeof room, "%016" PRIx64, add_schema(0, &(struct esdb_schema){.event_type = type, .version = 1}));
    return fmt_json_string_equal(recorded, FMT_TEXT("none")) || fmt_json_string_equal(recorded, fmt_text(room));
}

bool es_snapshot_schemas_are_unchanged(const esdb_schemas *schemas, struct esdb_text recorded) {
    struct esdb_text key, value;
    struct fmt_json_walk w;
    if (!recorded.at || *recorded.at != '{')
        return false;
    for (fmt_json_walk_init(&w, recorded); fmt_json_next_member(&w, &key, &value);) {
        char name[FMT_EVENT_TYPE_MAX];
        struct esdb_text type = {name, fmt_json_decode(key, name, sizeof name)};
        if (type.len > sizeof name || !is_unchanged(schemas, type, value))
            return false;
    }
    return true;
}

static void put_checksum(const esdb_schemas *schemas, struct esdb_text type, struct es_buffer *out) {
    char room[ES_SCHEMA_CHECKSUM_ROOM];
    es_object_add_text(out, type, es_snapshot_schema_checksum(schemas, type, room));
}

void es_snapshot_schemas_renew(const esdb_schemas *schemas, struct esdb_text recorded, struct es_buffer *out) {
    struct esdb_text key, value;
    struct fmt_json_walk w;
    es_buffer_add_string(out, "{}");
    if (!fmt_text_begins(recorded, "{")) {
        put_checksum(schemas, FMT_TEXT(ES_SNAPSHOT_ALL_TYPES), out);
        return;
    }
    for (fmt_json_walk_init(&w, recorded); fmt_json_next_member(&w, &key, &value);) {
        char name[FMT_EVENT_TYPE_MAX];
        const struct esdb_text type = {name, fmt_json_decode(key, name, sizeof name)};
        put_checksum(schemas, type.len > sizeof name ? FMT_TEXT(ES_SNAPSHOT_ALL_TYPES) : type, out);
    }
}

static bool has_schemas_of_kind(void *kind, const struct es_snapshot_identity *id) {
    return id->schemas.at && fmt_text_equal(id->fold, *(const struct esdb_text *)kind);
}

/* Lists the types of `recorded` again, with the present schemas. */
static int renew(esdb *db, struct esdb_text recorded, struct es_buffer *out, struct esdb_error *err) {
    esdb_schemas *schemas;
    const int rc = esdb_schemas_open(db, UINT64_MAX, &schemas, err);
    if (rc < 0)
        return rc;
    es_snapshot_schemas_renew(schemas, recorded, out);
    esdb_schemas_close(schemas);
    return 0;
}

static int put_schemas(esdb *db, struct esdb_text stream, uint64_t version, struct esdb_text kind,
                       struct es_buffer *out, struct esdb_error *err) {
    const struct esdb_snapshot_query q = {.max_version = version, .as_of = UINT64_MAX, .no_state = true};
    struct esdb_snapshot former = {0};
    int rc = es_snapshot_find(db, stream, &q, has_schemas_of_kind, &kind, &former, err);
    if (rc == 0 || rc == ESDB_ENOTFOUND)
        rc = renew(db, es_snapshot_identify(former.metadata).schemas, out, err);
    esdb_snapshot_release(&former);
    return rc;
}

int es_snapshot_add_schemas(esdb *db, struct esdb_text stream, struct esdb_new_snapshot *s, struct es_buffer *room,
                            struct esdb_error *err) {
    const struct es_snapshot_identity id = es_snapshot_identify(s->metadata);
    struct es_buffer schemas = {0};
    if (id.saver != ES_SAVER_FOLD || !id.upcasts || id.schemas.at)
        return 0;
    int rc = put_schemas(db, stream, s->version, id.fold, &schemas, err);
    if (rc == 0 && es_buffer_check(&schemas) == 0 && es_buffer_add_text(room, s->metadata) == 0)
        es_object_add_json(room, FMT_TEXT("schemas"), es_buffer_text(&schemas));
    if (rc == 0 && (es_buffer_check(&schemas) < 0 || es_buffer_check(room) < 0))
        rc = es_fail(err, -ENOMEM, "snapshots");
    if (rc == 0)
        s->metadata = es_buffer_text(room);
    es_buffer_release(&schemas);
    return rc;
}

/* ---- of a program ---- */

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

int es_aggregate_snapshot_fits_schemas(esdb *db, const struct esdb_snapshot *s, const esdb_schemas *now,
                                       struct esdb_error *err) {
    const struct esdb_text record = es_snapshot_identify(s->metadata).aggregate;
    esdb_schemas *then = NULL;
    uint64_t end = s->position; /* without a record, the snapshot is taken to have fitted when it was saved */
    const bool was_upcast = record.at ? es_json_number(record, "upcast_at", &end) : now != NULL;
    int rc = was_upcast && end > 0 ? esdb_schemas_open(db, end - 1, &then, err) : 0;
    if (rc == 0)
        rc = treat_alike(then, now, fmt_json_get(record, "types"));
    esdb_schemas_close(then);
    return rc;
}

int es_aggregate_snapshot_fits(esdb *db, const struct esdb_snapshot *s, bool upcasts, struct esdb_error *err) {
    esdb_schemas *now = NULL;
    int rc = upcasts ? esdb_schemas_open(db, UINT64_MAX, &now, err) : 0;
    if (rc == 0)
        rc = es_aggregate_snapshot_fits_schemas(db, s, now, err);
    esdb_schemas_close(now);
    return rc;
}
