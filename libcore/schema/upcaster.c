/* upcaster.c: reads events in their current version.
 *
 *   source --> current? ---------------------yes--> filters of the query --> caller
 *                 \--no--> queue --> steps in jq --/
 *
 * The first event that is not current starts a queue. The events after it join the queue, current or not, which keeps
 * their order. Queues start short, for an early first result, and grow. */
#include <errno.h>
#include <stdlib.h>

#include "libcore/filter/event_copy.h"
#include "libcore/filter/jq_filter.h"
#include "libcore/filter/mistakes.h"
#include "libcore/filter/union.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/format_check.h"
#include "libcore/query/hidden.h"
#include "libcore/query/look_back.h"
#include "libcore/schema/schema.h"

#define QUEUE_FIRST 16u

struct queue {
    struct esdb_event *events; /* both point into `arrays` */
    const char **failures;
    struct es_buffer arrays;
    size_t count, given;
    size_t room;             /* number of events in the next queue */
    struct es_buffer copies; /* of the stored events */
    int rc;                  /* what the source returned after them; 0: it has more */
    struct esdb_error err;
};

struct esdb_upcaster {
    esdb_schemas *schemas;
    struct es_pool types;         /* of the stored query */
    struct es_event_set selected; /* those types */
    struct es_union any;          /* the union of the query, also with former types */
    bool has_types;               /* in either */
    bool outdated;                /* a selected type has since got a name that they lack */
    struct es_filter filter;
    struct es_select select;
    uint64_t left, given;
    unsigned flags;         /* of the query */
    uint64_t step_max;      /* of the query */
    uint64_t next_position; /* after the last event that was returned, or reported as a failure */
    esdb_event_source source;
    void *context;
    struct queue queue;
};

/* ---- the two queries ---- */

static bool is_wanted(const struct esdb_schema *def, const struct es_event_set *set) {
    for (size_t i = 0; i < set->type_count; i++)
        if (es_schema_matches(def, set->types[i]))
            return true;
    return false;
}

/* Adds all names of each schema that one of the set's types matches by any name. They are copied, since the schemas
 * may be loaded again. */
static int add_former_types(esdb_upcaster *u, struct es_event_set *set) {
    const esdb_schemas *s = u->schemas;
    struct esdb_text *types = es_pool_alloc(&u->types, (set->type_count + s->name_count) * sizeof *types);
    size_t count = 0;
    if (!types)
        return -ENOMEM;
    for (size_t i = 0; i < set->type_count; i++)
        types[count++] = set->types[i];
    for (const struct es_schema_name *name = s->names; name < s->names + s->name_count; name++)
        if (name->schema->def.former_type_count > 0 && is_wanted(&name->schema->def, set))
            types[count++] = name->text;
    for (size_t i = 0; i < count; i++)
        if (es_pool_keep(&u->types, &types[i]) < 0)
            return -ENOMEM;
    set->types = types;
    set->type_count = count;
    u->has_types |= count > 0;
    return 0;
}

static int add_all_former_types(esdb_upcaster *u, struct esdb_query *q, struct esdb_error *err) {
    u->selected = (struct es_event_set){.types = q->types, .type_count = q->type_count};
    int rc = add_former_types(u, &u->selected);
    q->types = u->selected.types;
    q->type_count = u->selected.type_count;
    if (rc == 0)
        rc = es_union_parse(&u->types, q->match, &u->any, err);
    for (size_t i = 0; rc == 0 && i < u->any.count; i++)
        rc = add_former_types(u, &u->any.sets[i]);
    return rc < 0 ? rc : es_union_write(&u->types, &u->any, &q->match, err);
}

static bool is_selected(const struct es_event_set *set, struct esdb_text type) {
    for (size_t i = 0; i < set->type_count; i++)
        if (fmt_text_equal(set->types[i], type) || esdb_pattern_match(set->types[i], type))
            return true;
    return false;
}

/* Returns whether only some of the names of a type are selected. */
static bool set_lacks_names(const esdb_upcaster *u, const struct es_event_set *set) {
    for (size_t i = 0; i < u->schemas->name_count; i++) {
        const struct es_schema_name *name = &u->schemas->names[i];
        if (is_selected(set, name->text) != is_selected(set, name->schema->def.event_type))
            return true;
    }
    return false;
}

static bool lacks_names(const esdb_upcaster *u) {
    for (size_t i = 0; i < u->any.count; i++)
        if (set_lacks_names(u, &u->any.sets[i]))
            return true;
    return set_lacks_names(u, &u->selected);
}

/* Types and ids stay with the cursor, which has indexes for them, unless all filters are inverted together. */
static void split(struct esdb_query *stored, struct esdb_query *results) {
    struct esdb_query *without_keys = stored->flags & ESDB_INVERT ? stored : results;
    without_keys->type_count = without_keys->id_count = 0;
    stored->where_count = stored->tag_count = 0;
    stored->match = stored->select = (struct esdb_text){0};
    stored->flags &= ~(unsigned)(ESDB_INVERT | ESDB_ALL_TAGS);
    stored->limit = UINT64_MAX;
}

/* The cursor also gets the types of a union, if each set has some. It gets no tags, which a step may change. */
static int pass_union(esdb_upcaster *u, struct esdb_query *stored, struct esdb_error *err) {
    struct es_union types = {.sets = u->any.sets, .count = u->any.count};
    for (size_t i = 0; i < types.count; i++) {
        if (types.sets[i].type_count == 0)
            return 0;
        types.sets[i].tag_count = 0;
    }
    return es_union_write(&u->types, &types, &stored->match, err);
}

int esdb_upcaster_open(esdb *db, const struct esdb_query *q, struct esdb_query *stored, esdb_upcaster **out,
                       struct esdb_error *err) {
    struct esdb_query results = *q, rest;
    esdb_upcaster *u = calloc(1, sizeof *u);
    if (!u)
        return es_fail(err, -ENOMEM, "upcasting");
    u->left = q->limit;
    u->flags = q->flags;
    u->step_max = q->step_max;
    u->next_position = q->from_position;
    u->queue.room = QUEUE_FIRST;
    es_select_init(&u->select, &u->filter);
    u->select.reports = q->flags & ES_REPORTS_SELECT;
    int rc = esdb_schemas_open(db, q->as_of, &u->schemas, err);
    if (rc == 0)
        rc = add_all_former_types(u, &results, err);
    rest = results;
    split(&rest, &results);
    if (rc == 0 && !(q->flags & ESDB_INVERT))
        rc = pass_union(u, &rest, err);
    if (rc == 0)
        rc = es_filter_init(&u->filter, &results, err);
    u->filter.is_silent = q->flags & ES_OMITS_SILENTLY;
    if (rc == 0)
        rc = es_look_back_attach(&u->filter, db, q->as_of, err);
    if (rc == 0)
        rc = es_format_check_attach(&u->filter, db, q, ES_JUDGES_OTHERS, err);
    if (rc == 0 && u->filter.asks_always)
        rc = es_select_start(&u->select, err);
    if (rc < 0) {
        esdb_upcaster_close(u);
        return es_fail(err, rc, "upcasting");
    }
    if (!(q->flags & (ES_OMITS_SILENTLY | ES_ALLOWS_MISTAKES)))
        es_warn_of_mistakes(&results);
    *stored = rest;
    *out = u;
    return 0;
}

void esdb_upcaster_close(esdb_upcaster *u) {
    if (!u)
        return;
    es_select_release(&u->select);
    es_filter_release(&u->filter);
    esdb_schemas_close(u->schemas);
    es_pool_release(&u->types);
    es_buffer_release(&u->queue.copies);
    es_buffer_release(&u->queue.arrays);
    free(u);
}

/* ---- the queue ---- */

/* An event that is newer than the loaded schemas may depend on a change of them. The types of the source cannot change,
 * so after a rename it would pass over events. */
static int catch_up(esdb_upcaster *u, uint64_t position, struct esdb_error *err) {
    int64_t version = u->schemas->version;
    int rc = position < u->schemas->end_position ? 0 : esdb_schemas_refresh(u->schemas, err);
    u->outdated |= u->schemas->version != version && lacks_names(u);
    return u->outdated ? es_fail(err, ESDB_EUNAVAILABLE, "a selected type was renamed, so reading must start again")
                       : rc;
}

/* Copies the event, and as many of the following ones as are upcast together. */
static int collect(esdb_upcaster *u, const struct esdb_event *first) {
    struct queue *q = &u->queue;
    struct esdb_event e;
    es_buffer_clear(&q->copies);
    q->given = 0;
    q->err = (struct esdb_error){0};
    es_event_save(first, &q->copies);
    for (q->count = 1; q->count < q->room && q->copies.len - q->count * sizeof e < ES_JQ_BATCH_SIZE; q->count++) {
        if (q->copies.failed || (q->rc = u->source(u->context, &e, &q->err)) != 0)
            break;
        es_event_save(&e, &q->copies);
    }
    if (q->room < ES_SCHEMA_BATCH_EVENTS)
        q->room *= 2;
    es_buffer_clear(&q->arrays);
    if (es_buffer_reserve(&q->arrays, q->count * (sizeof *q->events + sizeof *q->failures)) < 0)
        return -ENOMEM;
    q->events = (void *)q->arrays.at;
    q->failures = (void *)(q->events + q->count);
    const char *at = q->copies.chars;
    for (size_t i = 0; i < q->count && !q->copies.failed; i++)
        at = es_event_restore(at, &q->events[i]);
    return es_buffer_check(&q->copies);
}

static int fill(esdb_upcaster *u, const struct esdb_event *first, struct esdb_error *err) {
    struct queue *q = &u->queue;
    int rc = collect(u, first);
    if (rc == 0)
        rc = catch_up(u, q->events[q->count - 1].position, err);
    if (rc == 0)
        rc = esdb_schemas_upcast(u->schemas, q->events, q->count, q->failures, err);
    if (rc == 0)
        return 0;
    q->count = 0; /* none of them may be returned as if it was upcast */
    return es_fail(err, rc, "upcasting");
}

static int dequeue(struct queue *q, struct esdb_event *out, struct esdb_error *err) {
    const char *failure = q->failures[q->given];
    *out = q->events[q->given++];
    if (failure && err->code == 0) {
        es_fail_stream(err, ESDB_EINVALID, out->stream_id, "cannot upcast %.*s at position %llu: %s",
                       (int)out->event_type.len, out->event_type.at, (unsigned long long)out->position, failure);
        err->offset = out->position;
    }
    return failure ? ESDB_EINVALID : 0;
}

static int next_upcast(esdb_upcaster *u, struct esdb_event *out, struct esdb_error *err) {
    struct queue *q = &u->queue;
    if (q->given < q->count)
        return dequeue(q, out, err);
    int rc = q->rc;
    q->rc = 0;
    es_pass_on(err, rc, &q->err);
    if (rc == 0)
        rc = u->source(u->context, out, err);
    if (rc == 0)
        rc = catch_up(u, out->position, err);
    if (rc != 0 || es_schemas_is_current(u->schemas, out))
        return rc;
    rc = fill(u, out, err);
    return rc < 0 ? rc : dequeue(q, out, err);
}

/* ---- reading ---- */

/* An es_select_source. */
static int next_candidate(void *context, struct esdb_event *out, enum es_verdict *verdict, struct esdb_error *err) {
    esdb_upcaster *u = context;
    for (uint64_t examined = 0; u->step_max == 0 || examined < u->step_max; examined++) {
        int rc = next_upcast(u, out, err);
        if (rc != 0)
            return rc;
        *verdict = ES_VERDICT_YES;
        if (!es_is_notice(u->flags, out) && (rc = es_filter_apply(&u->filter, out, verdict, err)) < 0)
            return rc;
        if (*verdict != ES_VERDICT_NO)
            return 0;
    }
    return ESDB_PAUSED;
}

int esdb_upcaster_next(esdb_upcaster *u, esdb_event_source source, void *context, struct esdb_event *out,
                       struct esdb_error *err) {
    enum es_verdict verdict = ES_VERDICT_YES;
    struct esdb_error why; /* the position of a failure is needed here, even if the caller has no room for it */
    if (u->left == 0)
        return ESDB_END;
    if (!err || err->code != 0)
        *(err = &why) = (struct esdb_error){0};
    u->source = source;
    u->context = context;
    bool waiting = es_select_waiting(&u->select);
    int rc = waiting ? 0 : next_candidate(u, out, &verdict, err);
    if (rc == 0 && (waiting || verdict == ES_VERDICT_ASK)) {
        struct esdb_event first = *out;
        rc = es_select_next(&u->select, waiting ? NULL : &first, next_candidate, u, out, err);
    }
    if (rc == ESDB_EINVALID || rc == ESDB_ESELECT)
        u->next_position = err->offset + 1;
    if (rc == ESDB_END) {
        es_format_check_conclude(&u->filter);
        es_filter_warn(&u->filter);
    }
    if (rc != 0)
        return rc;
    u->next_position = out->position + 1;
    u->left--;
    u->given++;
    return 0;
}

struct reading {
    esdb_upcaster *upcaster;
    esdb_cursor *cursor;
};

/* The cursor may also have passed a rename without returning an event. */
static int from_cursor(void *context, struct esdb_event *out, struct esdb_error *err) {
    const struct reading *r = context;
    int rc = esdb_cursor_next(r->cursor, out, err);
    uint64_t passed = rc > 0 && r->upcaster->has_types ? esdb_cursor_position(r->cursor) : 0;
    int failed = passed > 0 ? catch_up(r->upcaster, passed - 1, err) : 0;
    return failed < 0 ? failed : rc;
}

int esdb_upcaster_read(esdb_upcaster *u, esdb_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    struct reading r = {u, c};
    int rc = esdb_upcaster_next(u, from_cursor, &r, out, err);
    if (rc > 0)
        u->next_position = esdb_upcaster_position(u, c);
    return rc;
}

uint64_t esdb_upcaster_position(const esdb_upcaster *u, const esdb_cursor *c) {
    bool ahead = u->outdated || u->queue.given < u->queue.count || u->queue.rc < 0 || es_select_waiting(&u->select);
    return ahead ? u->next_position : esdb_cursor_position(c);
}

void esdb_upcaster_explain(const esdb_upcaster *u, struct esdb_explain *x) {
    x->events = u->given;
    es_select_explain(&u->select, x);
    if (u->filter.program.at)
        x->select = es_select_method(&u->select);
}
