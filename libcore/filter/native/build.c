/* build.c: expressions that make values, or have several outputs; see eval.h.
 *
 * An array, object or string that is made is JSON text like a stored one, and already as jq prints it. It is written to
 * the lower half of the free room, while its parts are evaluated in the upper half. */
#include "libcore/filter/native/eval.h"
#include "libcore/filter/native/number.h"

#define OUTPUT_COST 16 /* what an output counts against the budget, besides its text */
#define WORK_MAX 2048  /* how often all nodes together may read an event, which counts as 1 KiB larger */

static size_t size_of(const struct es_value *v) {
    if (v->kind < ES_NUMBER)
        return 0;
    return v->kind == ES_OBJECT && v->event ? v->event->data.len + v->event->metadata.len : v->text.len;
}

struct es_value es_run_init(struct es_run *r, const struct es_predicate *p, const struct esdb_event *e,
                            struct es_printer room) {
    r->event = e;
    r->room = room;
    r->data.object = NULL;
    r->budget = (int64_t)(e->data.len + e->metadata.len + 1024) * WORK_MAX;
    r->node_count = p->node_count;
    return (struct es_value){.kind = ES_OBJECT, .event = e};
}

/* ---- arithmetic and strings ---- */

/* Makes a value of the JSON that `p` has written at the beginning of the free room, and keeps it there. */
static void keep(struct es_run *r, bool is_done, const struct es_printer *p, struct es_value *out) {
    es_value_of_json((struct esdb_text){r->room.at, is_done ? (size_t)(p->at - r->room.at) : 0}, out);
    out->printed = true;
    r->room.at = p->at;
}

void es_eval_arithmetic(struct es_run *r, const struct es_node *n, struct es_value *v, const struct es_value *right) {
    struct es_printer p = r->room;
    bool is_done = false;
    if (n->sign == '+' && (v->kind == ES_NULL || right->kind == ES_NULL)) {
        *v = v->kind == ES_NULL ? *right : *v;
        return;
    }
    if (v->kind == ES_NUMBER && right->kind == ES_NUMBER) {
        char room[ES_DOUBLE_ROOM];
        struct esdb_text result = es_number_compute(v, n->sign, right, room);
        is_done = result.at && es_print_bytes(&p, result);
    } else if (n->sign == '+' && v->kind == ES_STRING && right->kind == ES_STRING) {
        is_done = es_print_char(&p, '"') && es_print_formatted(&p, v, ES_FORMAT_TEXT) &&
                  es_print_formatted(&p, right, ES_FORMAT_TEXT) && es_print_char(&p, '"');
    }
    keep(r, is_done, &p, v);
}

static void change_case(struct es_run *r, const struct es_node *n, const struct es_value *v, struct es_value *out) {
    struct es_printer p = r->room;
    char first = n->kind == ES_NODE_DOWNCASE ? 'A' : 'a';
    bool is_done = v->kind == ES_STRING && es_print_value(&p, v);
    for (char *c = r->room.at; is_done && c < p.at; c++) {
        if (*c == '\\')
            c += c[1] == 'u' ? 5 : 1;
        else if (*c >= first && *c < first + 26)
            *c ^= 0x20;
    }
    keep(r, is_done, &p, out);
}

/* ---- several outputs ---- */

static bool give(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    return v->kind == ES_EMPTY || (v->kind != ES_UNSURE && sink->take(r, sink, v));
}

static bool spend(struct es_run *r, const struct es_value *v) {
    r->budget -= (int64_t)((size_of(v) + OUTPUT_COST) * r->node_count);
    return r->budget >= 0;
}

static bool iterate(struct es_run *r, const struct es_value *v, struct es_sink *sink) {
    struct fmt_json_walk w;
    struct esdb_text key, json;
    if (v->kind == ES_OBJECT && (v->event || es_value_member_count(v) != (int64_t)fmt_json_count(v->text)))
        return false; /* there may be duplicates */
    fmt_json_walk_init(&w, v->text);
    while (v->kind == ES_OBJECT ? fmt_json_next_member(&w, &key, &json) : fmt_json_element(&w, &json)) {
        struct es_value element;
        es_value_of_json(json, &element);
        if (!spend(r, &element) || !give(r, sink, &element))
            return false;
    }
    return true;
}

/* Applies a node to each output of its first child. */
struct stage {
    struct es_sink sink, *next;
    const struct es_node *node;
    const struct es_value *other; /* the right operand, or the input of select() */
};

static bool take_operand(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    const struct stage *s = (const struct stage *)sink;
    struct es_value result = *v;
    switch (s->node->kind) {
    case ES_NODE_PIPE:
        return es_eval_each(r, s->node->child->next, v, s->next);
    case ES_NODE_ITERATE:
        return v->kind >= ES_ARRAY ? iterate(r, v, s->next) : s->node->optional;
    case ES_NODE_SELECT:
        return v->kind <= ES_FALSE || (spend(r, s->other) && give(r, s->next, s->other));
    default:
        es_eval_step(r, s->node, &result, s->other);
        return give(r, s->next, &result);
    }
}

bool es_eval_each(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_sink *sink) {
    struct es_value v;
    if (!n->many) {
        es_eval(r, n, input, &v);
        return give(r, sink, &v);
    }
    if (n->kind == ES_NODE_COMMA) {
        for (const struct es_node *part = n->child; part; part = part->next)
            if (!spend(r, input) || !es_eval_each(r, part, input, sink))
                return false;
        return true;
    }
    struct stage stage = {{take_operand}, sink, n, input};
    if (n->kind == ES_NODE_COMPARE || n->kind == ES_NODE_ARITHMETIC) {
        es_eval(r, n->child->next, input, &v);
        if (v.kind >= ES_EMPTY)
            return false;
        stage.other = &v;
    }
    return es_eval_each(r, n->child, input, &stage.sink);
}

/* Looks for an output whose condition has the wanted truth. It takes all outputs, since versions of jq differ in how
 * many they evaluate after that one, and so in which failures they see. */
struct search {
    struct es_sink sink;
    const struct es_node *condition; /* NULL: the output itself */
    bool wanted, found;
};

static bool take_candidate(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    struct search *s = (struct search *)sink;
    struct es_value truth = *v;
    char *mark = r->room.at;
    if (s->found)
        return true;
    if (s->condition)
        es_eval(r, s->condition, v, &truth);
    r->room.at = mark;
    s->found = (truth.kind > ES_FALSE) == s->wanted;
    return truth.kind < ES_EMPTY;
}

enum es_kind es_eval_quantifier(struct es_run *r, const struct es_node *outputs, const struct es_node *condition,
                                bool is_any, const struct es_value *input) {
    struct search s = {{take_candidate}, condition, .wanted = is_any};
    if (!es_eval_each(r, outputs, input, &s.sink))
        return ES_UNSURE;
    return s.found == s.wanted ? ES_TRUE : ES_FALSE;
}

/* ---- arrays, objects and formats ---- */

/* Writes the outputs that are the elements of an array, the cells of a row, or lines. */
struct builder {
    struct es_sink sink;
    const struct es_node *node;
    struct es_printer text;
    size_t count;
};

static bool take_element(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    struct builder *b = (struct builder *)sink;
    (void)r;
    if (b->node->kind == ES_NODE_TSV)
        return (b->count++ == 0 || es_print_bytes(&b->text, FMT_TEXT("\\t"))) &&
               es_print_formatted(&b->text, v, ES_FORMAT_TSV);
    if (b->count++ > 0 && !es_print_char(&b->text, ','))
        return false;
    return b->node->kind == ES_NODE_CSV ? es_print_formatted(&b->text, v, ES_FORMAT_CSV) : es_print_value(&b->text, v);
}

static bool write_elements(struct es_run *r, struct builder *b, const struct es_value *input) {
    if (b->node->child)
        return es_eval_each(r, b->node->child, input, &b->sink);
    return input->kind == ES_ARRAY && iterate(r, input, &b->sink);
}

/* Writes the members of an object or the pieces of a string. b->count: how many have no output. */
static bool write_parts(struct es_run *r, struct builder *b, const struct es_value *input) {
    struct es_printer *p = &b->text;
    for (const struct es_node *part = b->node->child; part; part = part->next) {
        struct es_value v;
        bool is_done = true;
        es_eval(r, part, input, &v);
        if (v.kind == ES_EMPTY)
            b->count++;
        else if (b->node->kind == ES_NODE_STRING)
            is_done = es_print_formatted(p, &v, ES_FORMAT_TEXT);
        else
            is_done = es_print_char(p, '"') && es_print_bytes(p, part->key) && es_print_bytes(p, FMT_TEXT("\":")) &&
                      es_print_value(p, &v) && (!part->next || es_print_char(p, ','));
        if (!is_done)
            return false;
    }
    return true;
}

static void build(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out) {
    const char *ends = n->kind == ES_NODE_ARRAY ? "[]" : n->kind == ES_NODE_OBJECT ? "{}" : "\"\"";
    bool has_parts = n->kind == ES_NODE_OBJECT || n->kind == ES_NODE_STRING;
    char *start = r->room.at, *middle = start + (r->room.end - start) / 2;
    struct builder b = {{take_element}, n, {start, middle, r->room.numbers}, 0};
    r->room.at = middle;
    bool is_done = es_print_char(&b.text, ends[0]) &&
                   (has_parts ? write_parts(r, &b, input) : write_elements(r, &b, input)) &&
                   es_print_char(&b.text, ends[1]);
    r->room.at = start;
    keep(r, is_done, &b.text, out);
    if (is_done && has_parts && b.count > 0)
        out->kind = ES_EMPTY;
}

void es_eval_build(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out) {
    if (n->many)
        out->kind = ES_UNSURE;
    else if (n->kind == ES_NODE_ANY || n->kind == ES_NODE_ALL)
        out->kind = es_eval_quantifier(r, n->child, n->child->next, n->kind == ES_NODE_ANY, input);
    else if (n->kind == ES_NODE_DOWNCASE || n->kind == ES_NODE_UPCASE)
        change_case(r, n, input, out);
    else
        build(r, n, input, out);
}

/* ---- output ---- */

static bool take_line(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    struct es_printer *text = &((struct builder *)sink)->text;
    (void)r;
    return es_print_value(text, v) && es_print_char(text, '\n');
}

struct esdb_text es_predicate_print(const struct es_predicate *p, const struct esdb_event *e, enum es_numbers *numbers,
                                    char *room, size_t size) {
    char *middle = room + size / 4;
    struct builder lines = {{take_line}, .text = {room, middle, numbers}};
    struct es_run r;
    struct es_value event = es_run_init(&r, p, e, (struct es_printer){middle, room + size, numbers});
    if (!es_jq_can_read(e, &r.data) || !es_eval_each(&r, p->root, &event, &lines.sink))
        return (struct esdb_text){NULL, 0};
    return (struct esdb_text){room, (size_t)(lines.text.at - room)};
}
