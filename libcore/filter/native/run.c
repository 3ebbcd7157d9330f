/* run.c: the room and the budget of the evaluation of one event; see eval.h. */
#include "libcore/filter/native/eval.h"

#define VALUE_COST 16 /* what a value counts against the budget, besides its text */
#define WORK_MAX 2048 /* how often all nodes together may read an event, which counts as 1 KiB larger */

struct es_value es_run_init(struct es_run *r, const struct es_predicate *p, const struct esdb_event *e,
                            struct es_value_printer room) {
    r->event = e;
    r->room = room;
    r->data.object = NULL;
    r->budget = (int64_t)(e->data.len + e->metadata.len + 1024) * WORK_MAX;
    r->node_count = p->node_count;
    r->defers_parsed_integers = p->defers_parsed_integers;
    r->depth = 0;
    r->mixed_types.is_found = r->left_out.is_found = r->has_ordered_null = false;
    return (struct es_value){.kind = ES_OBJECT, .event = e};
}

static size_t size_of(const struct es_value *v) {
    if (es_is_constant(v->kind))
        return 0;
    return v->kind == ES_OBJECT && v->event ? v->event->data.len + v->event->metadata.len : v->text.len;
}

bool es_run_spend(struct es_run *r, const struct es_value *v, size_t times) {
    r->budget -= (int64_t)((size_of(v) + VALUE_COST) * times);
    return r->budget >= 0;
}

bool es_run_keep(struct es_run *r, const struct es_value_printer *p, struct es_value *out) {
    es_value_of_json((struct esdb_text){r->room.at, (size_t)(p->at - r->room.at)}, out);
    out->printed = true;
    r->room.at = p->at;
    return es_run_spend(r, out, 1);
}

bool es_run_print(struct es_run *r, struct es_value *v) {
    struct es_value_printer p = r->room;
    if (es_is_value(v->kind) && !es_is_constant(v->kind) && v->printed)
        return true;
    return es_print_value(&p, v) && es_run_keep(r, &p, v);
}

char *es_run_take(struct es_run *r, size_t size) {
    char *start = r->room.at;
    if (size > (size_t)(r->room.end - start))
        return NULL;
    r->room.at += size;
    return start;
}

bool es_run_text(struct es_run *r, const struct es_value *v, struct esdb_text *out) {
    if (v->kind != ES_STRING || !v->text.at)
        return false;
    *out = v->stored ? fmt_json_body(v->text) : v->text;
    if (!v->stored || !memchr(out->at, '\\', out->len))
        return true;
    char *decoded = es_run_take(r, v->text.len);
    if (!decoded || (!v->printed && fmt_json_has_lone_surrogate(v->text)))
        return false;
    *out = (struct esdb_text){decoded, fmt_json_decode(v->text, decoded, v->text.len)};
    return out->len != SIZE_MAX;
}

bool es_run_walk(struct es_run *r, const struct es_value *container, struct es_parts *out) {
    struct es_value v = *container;
    if (v.kind != ES_ARRAY && v.kind != ES_OBJECT)
        return false;
    bool needs_printing = v.kind == ES_OBJECT && !v.printed && /* which fails if there are duplicate keys */
                          (v.event || es_value_member_count(&v) != (int64_t)fmt_json_count(v.text));
    if (needs_printing && !es_run_print(r, &v))
        return false;
    fmt_json_walk_init(&out->walk, v.text);
    out->is_object = v.kind == ES_OBJECT;
    out->printed = v.printed;
    return true;
}

bool es_parts_next(struct es_parts *parts) {
    struct esdb_text key, json;
    if (parts->is_object ? !fmt_json_next_member(&parts->walk, &key, &json) : !fmt_json_element(&parts->walk, &json))
        return false;
    if (parts->is_object)
        es_value_of_json(key, &parts->key);
    es_value_of_json(json, &parts->value);
    parts->key.printed = parts->value.printed = parts->printed;
    return true;
}
