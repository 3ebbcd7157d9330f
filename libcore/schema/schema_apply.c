/* schema_apply.c: upcasts and checks events. The native evaluator answers for those about which it has no doubt. The other
 * events of each schema are sent to its program together, and the answers are put back in their places. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/event.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/base/event_json.h"
#include "libcore/base/number.h"
#include "libcore/batch/batch.h"
#include "libcore/filter/jq_native.h"
#include "libcore/filter/libjq/jq_child.h"
#include "libcore/index/segment_view.h"
#include "libcore/observe/spans.h"
#include "libcore/schema/large_numbers.h"
#include "libcore/schema/schema.h"

#define FAILURE_MAX 320u /* leaves room in a struct esdb_error for the name of the event */

/* One call of esdb_schemas_upcast() or esdb_schemas_check(). */
struct job {
    esdb_schemas *set;
    struct esdb_event *events;
    const char **failures;
    size_t count;
    enum es_program_kind kind;
    struct es_schema **waiting; /* for each event: the schema whose program it needs; NULL: none */
    struct es_buffer lines, answers;
    struct esdb_error *err;
};

__attribute__((format(printf, 3, 4))) static int fail_event(struct job *j, size_t i, const char *format, ...) {
    char *text = es_pool_alloc(&j->set->results, FAILURE_MAX);
    va_list arguments;
    if (!text)
        return -ENOMEM;
    va_start(arguments, format);
    vsnprintf(text, FAILURE_MAX, format, arguments);
    va_end(arguments);
    j->failures[i] = text;
    return 0;
}

/* ---- versions ---- */

/* Returns the version of an event; 0: it is not valid. */
static uint64_t version_of(const struct esdb_event *e) {
    struct esdb_text value;
    uint64_t version;
    if (e->metadata.len == 0 || !fmt_json_member(e->metadata, FMT_TEXT("schema_version"), &value))
        return 1;
    return es_digits_parse(value.at[0] == '"' ? fmt_json_body(value) : value, &version) ? version : 0;
}

bool es_schemas_is_current(const esdb_schemas *s, const struct esdb_event *e) {
    const struct es_schema *schema = es_schema_of(s, e->event_type);
    if (!schema)
        return true;
    const struct esdb_schema *def = &schema->def;
    return def->version > 0 && version_of(e) == def->version &&
           (def->former_type_count == 0 || fmt_text_equal(e->event_type, def->event_type));
}

/* Decides what upcasting the event takes: nothing, a new name, or steps. */
static int plan_steps(struct job *j, size_t i) {
    struct esdb_event *e = &j->events[i];
    struct es_schema *schema = es_schema_of(j->set, e->event_type);
    if (!schema)
        return 0;
    uint64_t version = version_of(e);
    if (schema->def.version == 0)
        return fail_event(j, i, "the record of its schema is not valid; register it again");
    if (version == 0)
        return fail_event(j, i, "metadata.schema_version must be a whole number from 1");
    if (version > schema->def.version)
        return fail_event(j, i, "version %llu is newer than the registered version %u", (unsigned long long)version,
                          schema->def.version);
    if (version == schema->def.version)
        e->event_type = schema->def.event_type;
    else if (e->metadata.len > 0 && e->metadata.at[0] != '{' && !fmt_text_equal(e->metadata, FMT_TEXT("null")))
        return fail_event(j, i, "metadata is not an object, so it cannot hold schema_version");
    else
        j->waiting[i] = schema;
    return 0;
}

static int plan_check(struct job *j, size_t i) {
    struct es_schema *schema = es_schema_of(j->set, j->events[i].event_type);
    if (!schema && esdb_schemas_is_enforced(j->set, j->events[i].event_type))
        return fail_event(j, i, "the type is enforced, but has no schema");
    if (schema && !j->failures[i] && (schema->def.check.at || schema->def.check_with.at))
        j->waiting[i] = schema;
    return 0;
}

/* ---- to the programs and back ---- */

static int put_line(struct job *j, const struct esdb_event *e) {
    if (j->kind == ES_CHECK)
        return es_event_json(e, &j->lines);
    es_buffer_printf(&j->lines, "[%llu,", (unsigned long long)version_of(e));
    if (es_event_json(e, &j->lines) == 0)
        j->lines.len--; /* the newline */
    es_buffer_add_string(&j->lines, "]\n");
    return es_buffer_check(&j->lines);
}

/* Steps change the content of an event, never its place or identity. */
static int take_event(struct job *j, size_t i, const struct esdb_schema *def, struct esdb_text json) {
    struct esdb_event *e = &j->events[i], result;
    struct esdb_error why;
    char *room = es_pool_alloc(&j->set->results, json.len);
    if (!room)
        return -ENOMEM;
    why.code = 0;
    if (esdb_event_parse(json, room, &result, &why) < 0)
        return fail_event(j, i, "the steps yield an invalid event: %s", why.text);
    if (!es_schema_has_name(def, result.event_type))
        return fail_event(j, i, "the steps yield an event_type that is not a name of this type");
    e->event_type = def->event_type;
    e->data = result.data;
    e->binary = result.binary;
    e->metadata = result.metadata;
    e->data_content_type = result.data_content_type;
    e->metadata_content_type = result.metadata_content_type;
    return 0;
}

static int take_upcast(struct job *j, size_t i, const struct esdb_schema *def, struct esdb_text json) {
    struct es_buffer list = {0}, room = {0};
    int rc = es_large_numbers_note(&j->events[i], &list);
    if (rc == 0)
        rc = es_large_numbers_restore(es_buffer_text(&list), &json, &room);
    if (rc == 0)
        rc = take_event(j, i, def, json);
    else if (rc == ESDB_EINVALID)
        rc = fail_event(j, i, ES_LARGE_NUMBERS_MERGED);
    es_buffer_release(&list);
    es_buffer_release(&room);
    return rc;
}

static int take_answer(struct job *j, size_t i, const struct esdb_schema *def, struct esdb_text answer) {
    if (answer.at[0] != '"')
        return j->kind == ES_STEPS ? take_upcast(j, i, def, answer) : 0;
    char *reason = es_pool_alloc(&j->set->results, answer.len);
    if (!reason)
        return -ENOMEM;
    fmt_json_decode(answer, reason, answer.len - 1);
    j->failures[i] = reason[0] ? reason : "the check yields an empty string";
    return 0;
}

static bool needs_command(const struct job *j, const struct es_schema *schema) {
    return j->kind == ES_CHECK && schema->def.check_with.at;
}

/* The native form of a schema's check, or of its steps from one version on. */
struct native_program {
    const struct es_schema *schema;
    uint32_t from;
    struct es_jq_native native;
};

/* Returns the program for a waiting event, which it adds to `programs` if it is new. NULL: no memory. */
static struct es_jq_native *native_program_for(const struct job *j, size_t i, struct es_buffer *programs) {
    const struct native_program wanted = {.schema = j->waiting[i],
                                          .from = j->kind == ES_STEPS ? (uint32_t)version_of(&j->events[i]) : 0};
    for (ES_EACH(native_program, known, *programs))
        if (known->schema == wanted.schema && known->from == wanted.from)
            return &known->native;
    if (es_buffer_add(programs, &wanted, sizeof wanted) < 0)
        return NULL;
    struct native_program *added = (struct native_program *)(void *)(programs->at + programs->len) - 1;
    es_schema_compile_natively(&wanted.schema->def, j->kind, wanted.from, &added->native);
    return &added->native;
}

/* The events that go on waiting need libjq or a command. */
static int run_natively(struct job *j) {
    struct es_buffer programs = {0};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < j->count; i++) {
        if (!j->waiting[i] || needs_command(j, j->waiting[i]))
            continue;
        struct es_jq_native *program = native_program_for(j, i, &programs);
        const struct esdb_text answer = program ? es_jq_native_value(program, &j->events[i]) : fmt_text(NULL);
        if (!answer.at)
            continue;
        rc = take_answer(j, i, &j->waiting[i]->def, answer);
        j->waiting[i] = NULL;
    }
    for (ES_EACH(native_program, used, programs))
        es_jq_native_release(&used->native);
    es_buffer_release(&programs);
    return rc;
}

/* Runs a batch of the events that wait for the same schema as event `first`. Starting a command takes long, so it gets
 * all of them. */
static int run_batch(struct job *j, size_t first) {
    struct es_schema *schema = j->waiting[first];
    bool command = needs_command(j, schema);
    uint32_t count = 0;
    size_t end = first;
    int rc = 0;
    j->lines.len = j->answers.len = 0;
    for (; rc == 0 && end < j->count && (command || j->lines.len < ES_JQ_BATCH_SIZE); end++)
        if (j->waiting[end] == schema) {
            rc = put_line(j, &j->events[end]);
            count++;
        }
    struct esdb_text lines = es_buffer_text(&j->lines);
    if (rc == 0)
        rc = command ? es_schema_run_command(schema->def.check_with, lines, count, &j->answers, j->err)
                     : es_schema_run_jq(&schema->def, j->kind, lines, &j->answers, j->err);
    struct esdb_text answers = es_buffer_text(&j->answers);
    for (size_t i = first; rc == 0 && i < end; i++)
        if (j->waiting[i] == schema) {
            rc = take_answer(j, i, &schema->def, es_take_line(&answers));
            j->waiting[i] = NULL;
        }
    return rc;
}

static int run_all(struct job *j, enum es_program_kind kind) {
    int rc = 0;
    j->kind = kind;
    for (size_t i = 0; rc == 0 && i < j->count; i++)
        rc = kind == ES_STEPS ? plan_steps(j, i) : plan_check(j, i);
    if (rc == 0)
        rc = run_natively(j);
    for (size_t i = 0; rc == 0 && i < j->count; i++)
        if (j->waiting[i])
            rc = run_batch(j, i);
    return rc;
}

static int apply(esdb_schemas *s, struct esdb_event *events, size_t count, bool check, const char **failures,
                 struct esdb_error *err) {
    struct job j = {.set = s, .events = events, .failures = failures, .count = count, .err = err};
    es_pool_release(&s->results);
    for (size_t i = 0; i < count; i++)
        failures[i] = NULL;
    j.waiting = es_pool_alloc(&s->results, count * sizeof(struct es_schema *));
    int rc = j.waiting ? run_all(&j, ES_STEPS) : -ENOMEM;
    if (rc == 0 && check)
        rc = run_all(&j, ES_CHECK);
    es_buffer_release(&j.lines);
    es_buffer_release(&j.answers);
    return rc < 0 ? es_fail(err, rc, "applying schemas") : 0;
}

int esdb_schemas_upcast(esdb_schemas *s, struct esdb_event *events, size_t count, const char **failures,
                        struct esdb_error *err) {
    struct esdb_span span = {.op = "upcast", .store = s->db->path};
    size_t failed = 0;
    esdb_span_start(&span);
    int rc = apply(s, events, count, false, failures, err);
    for (size_t i = 0; span.id != 0 && i < count; i++)
        failed += failures[i] != NULL;
    return esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("events", count), ES_COUNT("failed", failed)));
}

int esdb_schemas_check(esdb_schemas *s, const struct esdb_event *events, size_t count, const char **failures,
                       struct esdb_error *err) {
    struct es_buffer copies = {0};
    if (es_buffer_add(&copies, events, count * sizeof *events) < 0)
        return es_fail(err, -ENOMEM, "applying schemas");
    int rc = apply(s, (struct esdb_event *)(void *)copies.at, count, true, failures, err);
    es_buffer_release(&copies);
    return rc;
}

/* ---- batches ---- */

/* Returns false if the event is exempt. Its position, version and time are not known yet. */
static bool event_to_check(const esdb_schemas *s, const esdb_batch *b, uint32_t i, bool all, struct esdb_event *out) {
    uint32_t offset = es_batch_event_at(b, i)->offset;
    struct fmt_event e;
    (void)fmt_event_decode(b->frame.at + offset, b->frame.len - offset, &e); /* encoded by this process */
    es_event_show(&e, 0, out);
    out->version = out->epoch_us = 0;
    return !fmt_is_system(e.stream_id) && (all || esdb_schemas_is_enforced(s, e.event_type));
}

struct part {
    struct esdb_event events[ES_SCHEMA_BATCH_EVENTS];
    const char *failures[ES_SCHEMA_BATCH_EVENTS];
    uint32_t index[ES_SCHEMA_BATCH_EVENTS]; /* in the batch */
};

static int check_part(esdb_schemas *s, struct part *p, size_t count, es_invalid_fn fn, void *context,
                      struct esdb_error *err) {
    int rc = apply(s, p->events, count, true, p->failures, err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct esdb_event *e = &p->events[i];
        if (!p->failures[i])
            continue;
        struct esdb_error why = {0};
        es_fail_stream(&why, ESDB_EINVALID, e->stream_id, "invalid %.*s: %s", (int)e->event_type.len, e->event_type.at,
                       p->failures[i]);
        why.offset = p->index[i];
        rc = fn(context, p->index[i], &why);
    }
    return rc;
}

int es_schemas_each_invalid(esdb_schemas *s, const esdb_batch *b, bool all, es_invalid_fn fn, void *context,
                            struct esdb_error *err) {
    if (!all && s->enforced_count == 0)
        return 0;
    struct part *p = malloc(sizeof *p);
    int rc = p ? 0 : es_fail(err, -ENOMEM, "applying schemas");
    for (uint32_t next = 0; p && rc == 0 && next < esdb_batch_count(b);) {
        size_t count = 0;
        for (; next < esdb_batch_count(b) && count < ES_SCHEMA_BATCH_EVENTS; next++) {
            p->index[count] = next;
            count += event_to_check(s, b, next, all, &p->events[count]);
        }
        rc = check_part(s, p, count, fn, context, err);
    }
    free(p);
    return rc;
}

static int report_first(void *context, uint32_t index, const struct esdb_error *why) {
    (void)index;
    return es_pass_on(context, ESDB_EINVALID, why);
}

int esdb_schemas_check_batch(esdb_schemas *s, const esdb_batch *b, bool all, struct esdb_error *err) {
    return es_schemas_each_invalid(s, b, all, report_first, err, err);
}
