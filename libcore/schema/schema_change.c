/* schema_change.c: tests, registers, unregisters and enforces schemas. Each change is decided on the current schemas and
 * written as one frame that expects their version; after a conflict it is decided again. */
#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/encoding.h"
#include "format/text/utf8.h"
#include "libcore/append/append.h"
#include "libcore/base/json_object.h"
#include "libcore/files/handle.h"
#include "libcore/os/calls.h"
#include "libcore/schema/schema.h"

/* ---- testing ---- */

static int parse_example(const struct esdb_schema *def, size_t i, struct es_pool *pool, struct esdb_event *e,
                         struct esdb_error *err) {
    struct esdb_error why = {0};
    char *room = es_pool_alloc(pool, def->examples[i].len);
    if (!room)
        return -ENOMEM;
    if (esdb_event_parse(def->examples[i], room, e, &why) < 0)
        return es_fail_stream(err, ESDB_EINVALID, def->event_type, "example %zu: %s", i + 1, why.text);
    if (!e->event_type.at)
        e->event_type = def->event_type;
    if (!es_schema_has_name(def, e->event_type))
        return es_fail_stream(err, ESDB_EINVALID, def->event_type, "example %zu is of another type", i + 1);
    return 0;
}

static int test_examples(const struct esdb_schema *def, struct esdb_error *err) {
    struct es_schema schema = {.def = *def};
    struct esdb_schemas s = {.schemas = &schema, .count = 1};
    struct esdb_event *events = es_pool_alloc(&s.memory, def->example_count * sizeof *events);
    const char **failures = es_pool_alloc(&s.memory, def->example_count * sizeof *failures);
    int rc = events && failures ? es_schemas_index(&s) : -ENOMEM;
    for (size_t i = 0; rc == 0 && i < def->example_count; i++)
        rc = parse_example(def, i, &s.memory, &events[i], err);
    if (rc == 0)
        rc = esdb_schemas_check(&s, events, def->example_count, failures, err);
    for (size_t i = 0; rc == 0 && i < def->example_count; i++)
        if (failures[i])
            rc = es_fail_stream(err, ESDB_EINVALID, def->event_type, "example %zu: %s", i + 1, failures[i]);
    es_schemas_release(&s);
    return rc;
}

int esdb_schema_test(const struct esdb_schema *schema, struct esdb_error *err) {
    struct es_buffer record = {0};
    int rc = es_schema_validate(schema, err);
    if (rc == 0)
        rc = es_schema_encode(schema, fmt_text(NULL), &record);
    if (rc == 0 && record.len > ES_SCHEMA_RECORD_MAX)
        rc = es_fail_stream(err, ESDB_EUSAGE, schema->event_type, "programs and examples are larger than %u KiB",
                            ES_SCHEMA_RECORD_MAX >> 10);
    es_buffer_release(&record);
    if (rc == 0)
        rc = es_schema_compile(schema, err);
    if (rc == 0)
        rc = test_examples(schema, err);
    return rc < 0 ? es_fail(err, rc, "testing a schema") : 0;
}

/* ---- any change ---- */

struct change {
    /* Adds the events of the change to the batch, the last of them by add_change(); none if it is not needed. */
    int (*decide)(struct change *c, const esdb_schemas *now, struct esdb_error *err);
    const struct esdb_schema *def; /* register */
    struct esdb_text description;  /* at == NULL: the registered one */
    bool replace;
    struct esdb_text name; /* unregister, enforce */
    bool removes, on;
    esdb_batch *batch;
    struct es_buffer data;
    esdb_schemas **before; /* gets the schemas that were changed, if any; NULL: they are not wanted */
};

static int add_event(struct change *c, struct esdb_text stream, const char *type, struct esdb_text data,
                     struct esdb_error *err) {
    struct esdb_new_event e = {.stream_id = stream, .event_type = fmt_text(type), .data = data, .system = true};
    return esdb_batch_add(c->batch, &e, err);
}

static int add_record(struct change *c, struct esdb_text event_type, const char *type, struct esdb_text data,
                      struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    return add_event(c, fmt_name_join(room, FMT_SCHEMA_PREFIX, event_type), type, data, err);
}

/* Adds the types that have a schema after the change. */
static int put_types(struct change *c, const esdb_schemas *now) {
    struct esdb_text *types = malloc((now->count + 1) * sizeof *types);
    size_t count = 0;
    if (!types)
        return -ENOMEM;
    for (size_t i = 0; i < now->count; i++) {
        struct esdb_text type = now->schemas[i].def.event_type;
        if (c->def ? !es_schema_has_name(c->def, type) : !(c->removes && fmt_text_equal(c->name, type)))
            types[count++] = type;
    }
    if (c->def)
        types[count++] = c->def->event_type;
    qsort(types, count, sizeof *types, fmt_text_order);
    es_put_texts(&c->data, "types", types, count);
    free(types);
    return 0;
}

/* Records the change, and what is registered and enforced after it. */
static int add_change(struct change *c, const esdb_schemas *now, const struct esdb_text *enforced, size_t count,
                      struct esdb_error *err) {
    es_buffer_clear(&c->data);
    es_put_object(&c->data, NULL);
    es_put_texts(&c->data, "enforced", enforced, count);
    int rc = put_types(c, now);
    es_put_end(&c->data);
    if (rc < 0 || c->data.failed)
        return -ENOMEM;
    if ((count > 0) != (now->enforced_count > 0))
        rc = add_event(c, FMT_TEXT(FMT_ENFORCED_STREAM), count > 0 ? "$enforcement-began" : "$enforcement-ended",
                       (struct esdb_text){0}, err);
    if (rc == 0)
        rc = add_event(c, FMT_TEXT(FMT_SCHEMAS_STREAM), "$schemas-changed", es_buffer_text(&c->data), err);
    return rc < 0 ? rc : esdb_batch_expect(c->batch, FMT_TEXT(FMT_SCHEMAS_STREAM), now->version, err);
}

/* Sets *raced if another change came first. */
static int attempt(esdb *db, struct change *c, bool *raced, struct esdb_error *err) {
    struct esdb_receipt receipt;
    esdb_schemas *now;
    int rc = esdb_confirm(db, db->lock_timeout_ms, err); /* a node of a cluster may be behind */
    if (rc == 0)
        rc = esdb_schemas_open(db, UINT64_MAX, &now, err);
    if (rc < 0)
        return rc;
    esdb_batch_clear(c->batch);
    es_buffer_clear(&c->data);
    rc = c->decide(c, now, err);
    const bool writes = rc >= 0 && esdb_batch_count(c->batch) > 0;
    if (writes) {
        rc = es_append_in_span(es_append, db, c->batch, 0, &receipt, err);
        *raced = rc == ESDB_ECONFLICT;
    }
    if (writes && rc >= 0 && c->before)
        *c->before = now;
    else
        esdb_schemas_close(now);
    return rc;
}

static int commit(esdb *db, struct change *c, struct esdb_error *err) {
    uint64_t deadline = es_monotonic_ms() + (uint64_t)db->lock_timeout_ms;
    struct esdb_error why = {0};
    struct esdb_span span = {.op = "schema_change", .store = db->path, .name = c->def ? c->def->event_type : c->name};
    esdb_span_start(&span);
    int rc = esdb_batch_open(&c->batch);
    for (bool raced = rc == 0; raced;) {
        raced = false;
        why = (struct esdb_error){0};
        rc = attempt(db, c, &raced, &why);
        if (raced && es_monotonic_ms() > deadline) {
            rc = why.code = ESDB_EUNAVAILABLE;
            break;
        }
    }
    esdb_batch_close(c->batch);
    es_buffer_release(&c->data);
    esdb_span_end(&span, rc, NULL);
    es_pass_on(err, rc, &why);
    return rc < 0 ? es_fail(err, rc, "changing schemas") : 0;
}

/* ---- registering ---- */

/* Returns 1 if the data is the record of that schema with that description, 0 if not, or -ENOMEM. */
static int is_record_of(const struct esdb_schema *def, struct esdb_text description, struct esdb_text data) {
    struct es_buffer record = {0};
    int rc = def->version > 0 ? es_schema_encode(def, description, &record) : 0;
    if (rc == 0)
        rc = fmt_text_equal(es_buffer_text(&record), data);
    es_buffer_release(&record);
    return rc;
}

bool es_schema_program_is(struct esdb_text program, const char *word) {
    const size_t start = fmt_space(program.at, program.len), end = start + strlen(word);
    if (end > program.len || memcmp(program.at + start, word, end - start) != 0)
        return false;
    return end + fmt_space(program.at + end, program.len - end) == program.len;
}

/* A registered step that is left out was probably forgotten, and old events would be misread without it. */
static int check_steps_kept(const struct esdb_schema *def, const struct esdb_schema *old, struct esdb_error *err) {
    for (uint32_t from = 1; from < old->version && from < def->version; from++)
        if (!es_schema_has_step(def, from) && !es_schema_program_is(es_schema_step(old, from), "."))
            return es_fail_stream(
                err, ESDB_EUSAGE, old->event_type,
                "missing step %u, which the registered schema has; give it again, or drop it with --step-jq %u=.", from,
                from);
    return 0;
}

static bool has_check(const struct esdb_schema *def) {
    return def->check_with.at || def->check.at;
}

/* Invalid events would be stored for good if an enforced check ended by mistake. */
static int check_enforcement_kept(const struct esdb_schema *def, const struct esdb_schema *old, const esdb_schemas *now,
                                  struct esdb_error *err) {
    const bool accepts_all = !has_check(old) || (!old->check_with.at && es_schema_program_is(old->check, "true"));
    bool stays_enforced = false;
    if (accepts_all || !esdb_schemas_is_enforced(now, old->event_type))
        return 0;
    if (!has_check(def))
        return es_fail_stream(err, ESDB_EUSAGE, old->event_type,
                              "is enforced, but the new definition has no check; give it with --check or --check-with. "
                              "To accept every event, give --check a file that holds the program true");
    for (size_t i = 0; i < now->enforced_count; i++)
        stays_enforced |= es_schema_matches(def, now->enforced[i]);
    return stays_enforced
               ? 0
               : es_fail_stream(err, ESDB_ECONFLICT, old->event_type,
                                "is enforced by a name that the new definition lacks; first enforce it by its "
                                "present name, or end that with enforce --off");
}

/* Checks that the new schema may take over from one that has one of its names. */
static int may_succeed(const struct change *c, const struct esdb_schema *old, const esdb_schemas *now,
                       struct esdb_error *err) {
    const struct esdb_schema *def = c->def;
    struct esdb_text type = old->event_type;
    if (!es_schema_has_name(def, type))
        return es_fail_stream(err, ESDB_ECONFLICT, def->event_type, "uses a former name of %.*s", (int)type.len,
                              type.at);
    if (def->version < old->version)
        return es_fail_stream(err, ESDB_ECONFLICT, type, "version %u is registered; versions must rise", old->version);
    int rc = check_steps_kept(def, old, err);
    if (rc < 0)
        return rc;
    if (def->version == old->version && !c->replace)
        return es_fail_stream(err, ESDB_ECONFLICT, type,
                              "version %u is registered with another definition; raise the version, or use --replace",
                              old->version);
    for (size_t i = 0; !c->replace && i < old->former_type_count; i++)
        if (!es_schema_has_name(def, old->former_types[i]))
            return es_fail_stream(err, ESDB_ECONFLICT, type, "the former name %.*s is missing from the new definition",
                                  (int)old->former_types[i].len, old->former_types[i].at);
    return check_enforcement_kept(def, old, now, err);
}

/* Checks the schemas that have one of the names, and unregisters those of former names. */
static int take_over(struct change *c, const esdb_schemas *now, struct esdb_error *err) {
    const struct esdb_schema *def = c->def, *old = esdb_schemas_find(now, def->event_type);
    int rc = old ? may_succeed(c, old, now, err) : 0;
    for (size_t i = 0; rc == 0 && i < def->former_type_count; i++) {
        if (!(old = esdb_schemas_find(now, def->former_types[i])))
            continue;
        rc = may_succeed(c, old, now, err);
        if (rc == 0 && fmt_text_equal(old->event_type, def->former_types[i]))
            rc = add_record(c, old->event_type, ES_SCHEMA_UNREGISTERED, (struct esdb_text){0}, err);
    }
    return rc;
}

static struct esdb_text registered_description(const esdb_schemas *now, const struct esdb_schema *def) {
    struct esdb_text found = esdb_schemas_description(now, def->event_type);
    for (size_t i = 0; !found.at && i < def->former_type_count; i++)
        found = esdb_schemas_description(now, def->former_types[i]);
    return found;
}

static int decide_register(struct change *c, const esdb_schemas *now, struct esdb_error *err) {
    const struct esdb_schema *def = c->def, *old = esdb_schemas_find(now, def->event_type);
    struct esdb_text registered = registered_description(now, def);
    struct esdb_text description = c->description.at ? c->description : registered;
    int rc = es_schema_encode(def, description, &c->data);
    if (rc == 0 && old && fmt_text_equal(old->event_type, def->event_type))
        rc = is_record_of(old, description, es_buffer_text(&c->data));
    if (rc < 0)
        return rc;
    bool is_same = rc == 1;
    if (is_same && fmt_text_equal(description, registered))
        return 0;
    rc = is_same ? 0 : take_over(c, now, err);
    if (rc == 0)
        rc = add_record(c, def->event_type, ES_SCHEMA_REGISTERED, es_buffer_text(&c->data), err);
    return rc < 0 ? rc : add_change(c, now, now->enforced, now->enforced_count, err);
}

int es_schema_register(esdb *db, const struct esdb_schema *schema, struct esdb_text description, bool replace,
                       esdb_schemas **before, struct esdb_error *err) {
    esdb_schemas *changed = NULL;
    struct change c = {
        .decide = decide_register, .def = schema, .description = description, .replace = replace, .before = &changed};
    int rc = es_schema_validate_description(description, err);
    if (rc == 0)
        rc = esdb_schema_test(schema, err);
    if (rc == 0)
        rc = commit(db, &c, err);
    if (rc == 0)
        *before = changed;
    return rc;
}

/* ---- unregistering ---- */

static int decide_unregister(struct change *c, const esdb_schemas *now, struct esdb_error *err) {
    const struct esdb_schema *def = esdb_schemas_find(now, c->name);
    if (!def)
        return es_fail_stream(err, ESDB_ENOTFOUND, c->name, "no such schema");
    if (!fmt_text_equal(def->event_type, c->name))
        return es_fail_stream(err, ESDB_ENOTFOUND, c->name, "no such schema; it was renamed to %.*s",
                              (int)def->event_type.len, def->event_type.at);
    for (size_t i = 0; i < now->enforced_count; i++)
        if (es_schema_has_name(def, now->enforced[i]))
            return es_fail_stream(err, ESDB_ECONFLICT, now->enforced[i], "is enforced; end that first (enforce --off)");
    int rc = add_record(c, c->name, ES_SCHEMA_UNREGISTERED, (struct esdb_text){0}, err);
    return rc < 0 ? rc : add_change(c, now, now->enforced, now->enforced_count, err);
}

int es_schema_unregister(esdb *db, struct esdb_text event_type, struct esdb_error *err) {
    return commit(db, &(struct change){.decide = decide_unregister, .name = event_type, .removes = true}, err);
}

/* ---- enforcing ---- */

static int add_enforced(struct change *c, const esdb_schemas *now, struct esdb_error *err) {
    struct esdb_text *list = malloc((now->enforced_count + 1) * sizeof *list);
    size_t count = 0;
    if (!list)
        return -ENOMEM;
    for (size_t i = 0; i < now->enforced_count; i++)
        if (!fmt_text_equal(now->enforced[i], c->name))
            list[count++] = now->enforced[i];
    if (c->on)
        list[count++] = c->name;
    int rc = add_change(c, now, list, count, err);
    free(list);
    return rc;
}

static int decide_enforce(struct change *c, const esdb_schemas *now, struct esdb_error *err) {
    bool listed = false, wildcard = memchr(c->name.at, '*', c->name.len) || memchr(c->name.at, '?', c->name.len);
    for (size_t i = 0; i < now->enforced_count; i++)
        listed |= fmt_text_equal(now->enforced[i], c->name);
    if (!c->on && !listed)
        return es_fail_stream(err, ESDB_ENOTFOUND, c->name, "is not among the enforced types and patterns");
    if (c->on && !wildcard && !esdb_schemas_find(now, c->name))
        return es_fail_stream(err, ESDB_ENOTFOUND, c->name, "no such schema");
    return c->on && listed ? 0 : add_enforced(c, now, err);
}

int esdb_schema_enforce(esdb *db, struct esdb_text pattern, bool on, struct esdb_error *err) {
    if (pattern.len == 0 || pattern.len > FMT_EVENT_TYPE_MAX || !fmt_utf8_valid(pattern.at, pattern.len, NULL))
        return es_fail(err, ESDB_EUSAGE, "a pattern must be 1 to %u bytes of UTF-8", FMT_EVENT_TYPE_MAX);
    return commit(db, &(struct change){.decide = decide_enforce, .name = pattern, .on = on}, err);
}
