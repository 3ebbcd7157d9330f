/* schema_set.c: loads all schemas of a store as of one position, and finds them by the names of their types. */
#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/files/handle.h"
#include "libcore/query/one_event.h"
#include "libcore/schema/schema.h"

/* ---- names ---- */

static int by_name(const void *a, const void *b) {
    const struct esdb_text *x = a, *y = b;
    if (x->len != y->len)
        return x->len < y->len ? -1 : 1;
    return memcmp(x->at, y->at, x->len);
}

int es_schemas_index(esdb_schemas *s) {
    size_t count = s->count;
    for (size_t i = 0; i < s->count; i++)
        count += s->schemas[i].def.former_type_count;
    if (!(s->names = es_pool_alloc(&s->memory, count * sizeof *s->names)))
        return -ENOMEM;
    for (size_t i = 0; i < s->count; i++) {
        struct es_schema *schema = &s->schemas[i];
        s->names[s->name_count++] = (struct es_schema_name){schema->def.event_type, schema};
        for (size_t k = 0; k < schema->def.former_type_count; k++)
            s->names[s->name_count++] = (struct es_schema_name){schema->def.former_types[k], schema};
    }
    qsort(s->names, s->name_count, sizeof *s->names, by_name);
    return 0;
}

struct es_schema *es_schema_of(const esdb_schemas *s, struct esdb_text type) {
    const struct es_schema_name *found =
        type.len ? bsearch(&type, s->names, s->name_count, sizeof *s->names, by_name) : NULL;
    return found ? found->schema : NULL;
}

const struct esdb_schema *esdb_schemas_find(const esdb_schemas *s, struct esdb_text event_type) {
    const struct es_schema *schema = es_schema_of(s, event_type);
    return schema ? &schema->def : NULL;
}

struct esdb_text esdb_schemas_description(const esdb_schemas *s, struct esdb_text event_type) {
    const struct es_schema *schema = es_schema_of(s, event_type);
    return schema ? schema->description : fmt_text(NULL);
}

const struct esdb_schema *esdb_schemas_at(const esdb_schemas *s, size_t nth) {
    return nth < s->count ? &s->schemas[nth].def : NULL;
}

bool es_schema_matches(const struct esdb_schema *def, struct esdb_text pattern) {
    for (size_t i = 0; i < def->former_type_count; i++)
        if (esdb_pattern_match(pattern, def->former_types[i]))
            return true;
    return esdb_pattern_match(pattern, def->event_type);
}

size_t esdb_schemas_enforced(const esdb_schemas *s, const struct esdb_text **patterns) {
    *patterns = s->enforced;
    return s->enforced_count;
}

bool esdb_schemas_is_enforced(const esdb_schemas *s, struct esdb_text event_type) {
    const struct esdb_schema *def = esdb_schemas_find(s, event_type);
    for (size_t i = 0; i < s->enforced_count; i++)
        if (def ? es_schema_matches(def, s->enforced[i]) : esdb_pattern_match(s->enforced[i], event_type))
            return true;
    return false;
}

/* ---- loading ---- */

/* Like es_one_event(), as of s->end_position. */
static int newest(const esdb_schemas *s, struct esdb_text stream, esdb_cursor **c, struct esdb_event *e,
                  struct esdb_error *err) {
    struct esdb_query q;
    if (s->end_position == 0)
        return ESDB_END;
    esdb_query_init(&q);
    q.to_position = s->end_position - 1;
    return es_newest_event(s->db, stream, &q, c, e, err);
}

/* A record that is not valid enforces everything rather than nothing. */
static int take_lists(esdb_schemas *s, const struct esdb_event *e) {
    static const struct esdb_text everything = {"*", 1};
    int rc = ESDB_EINVALID;
    if (!e->binary)
        rc = es_pool_strings(&s->memory, fmt_json_get(e->data, "enforced"), &s->enforced, &s->enforced_count);
    if (rc == 0)
        rc = es_pool_strings(&s->memory, fmt_json_get(e->data, "types"), &s->types, &s->type_count);
    if (rc != ESDB_EINVALID)
        return rc;
    s->enforced = &everything;
    s->enforced_count = 1;
    return 0;
}

/* The version alone would not do: the log of a node can be replaced under its handle. */
static bool is_same_change(const esdb_schemas *a, const esdb_schemas *b) {
    return a->version == b->version && a->change_position == b->change_position && a->change_us == b->change_us;
}

/* Gives an empty set the schemas of one that remember() has seen. */
static void share(esdb_schemas *s, const esdb_schemas *from) {
    struct esdb_schemas shared = *from;
    shared.as_of = s->as_of;
    shared.end_position = s->end_position;
    shared.results = s->results;
    ++*shared.users;
    *s = shared;
}

/* Spares the next cursor of the handle a read for each type. 0 or -ENOMEM. */
static int remember(esdb_schemas *s) {
    s->users = es_pool_alloc(&s->memory, sizeof *s->users);
    if (!s->users)
        return -ENOMEM;
    atomic_init(s->users, 1);
    esdb_schemas *last = calloc(1, sizeof *last);
    if (!last)
        return -ENOMEM;
    share(last, s);
    esdb_schemas_close(s->db->last_schemas);
    s->db->last_schemas = last;
    return 0;
}

/* Fixes the position to load at, and reads the newest change before it. If the handle knows that, the set is complete. */
static int load_change(esdb_schemas *s, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    int rc = esdb_end_position(s->db, &s->end_position, err);
    if (rc < 0)
        return rc;
    if (s->as_of < s->end_position)
        s->end_position = s->as_of + 1;
    s->version = -1;
    rc = newest(s, FMT_TEXT(FMT_SCHEMAS_STREAM), &c, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    s->version = (int64_t)e.version;
    s->change_position = e.position;
    s->change_us = e.epoch_us;
    if (s->db->last_schemas && is_same_change(s, s->db->last_schemas))
        share(s, s->db->last_schemas);
    else
        rc = take_lists(s, &e);
    esdb_cursor_close(c);
    return rc;
}

/* A record that is not valid gives a schema of version 0, which no event passes and which can be replaced. */
static int add_schema(esdb_schemas *s, struct esdb_text type, const struct esdb_event *e) {
    struct es_schema *schema = &s->schemas[s->count++];
    schema->def = (struct esdb_schema){.event_type = type, .position = e->position, .epoch_us = e->epoch_us};
    if (e->binary || !fmt_text_equal(e->event_type, FMT_TEXT(ES_SCHEMA_REGISTERED)))
        return 0;
    return es_schema_decode(e->data, &s->memory, schema) == -ENOMEM ? -ENOMEM : 0;
}

static int load_schemas(esdb_schemas *s, struct esdb_error *err) {
    int rc = 0;
    if (!(s->schemas = es_pool_alloc(&s->memory, s->type_count * sizeof *s->schemas)))
        return -ENOMEM;
    for (size_t i = 0; rc >= 0 && i < s->type_count; i++) {
        char room[FMT_NAME_ROOM];
        struct esdb_event e;
        esdb_cursor *c;
        struct esdb_text stream = fmt_name_join(room, FMT_SCHEMA_PREFIX, s->types[i]);
        if (!stream.at || (rc = newest(s, stream, &c, &e, err)) != 0)
            continue;
        rc = add_schema(s, s->types[i], &e);
        esdb_cursor_close(c);
    }
    if (rc >= 0)
        rc = es_schemas_index(s);
    return rc < 0 ? rc : remember(s);
}

void es_schemas_release(esdb_schemas *s) {
    if (!s->users || atomic_fetch_sub(s->users, 1) == 1)
        es_pool_release(&s->memory);
    es_pool_release(&s->results);
}

/* Leaves *s unchanged on failure. */
static int load(esdb_schemas *s, bool first, struct esdb_error *err) {
    struct esdb_schemas now = {.db = s->db, .as_of = s->as_of};
    int rc = load_change(&now, err);
    if (rc == 0 && !first && is_same_change(&now, s)) {
        s->end_position = now.end_position;
        es_schemas_release(&now);
        return 0;
    }
    if (rc == 0 && !now.users)
        rc = load_schemas(&now, err);
    es_schemas_release(rc == 0 ? s : &now);
    if (rc < 0)
        return es_fail(err, rc, "loading schemas");
    *s = now;
    return 0;
}

int esdb_schemas_open(esdb *db, uint64_t as_of, esdb_schemas **out, struct esdb_error *err) {
    esdb_schemas *s = calloc(1, sizeof *s);
    if (!s)
        return es_fail(err, -ENOMEM, "loading schemas");
    s->db = db;
    s->as_of = as_of;
    int rc = load(s, true, err);
    if (rc < 0) {
        free(s);
        return rc;
    }
    *out = s;
    return 0;
}

int esdb_schemas_refresh(esdb_schemas *s, struct esdb_error *err) {
    return load(s, false, err);
}

void esdb_schemas_close(esdb_schemas *s) {
    if (s)
        es_schemas_release(s);
    free(s);
}
