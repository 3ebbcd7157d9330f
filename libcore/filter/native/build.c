/* build.c: expressions that make values, or have several outputs; see eval.h.
 *
 * An array, object or string that is made is JSON text like a stored one, and already as jq prints it. It is written to
 * the lower half of the free room, while its parts are evaluated in the upper half. */
#include "libcore/filter/native/builtin.h"
#include "libcore/filter/native/number.h"

/* ---- arithmetic ---- */

bool es_eval_arithmetic(struct es_run *r, char sign, struct es_value *v, const struct es_value *right) {
    struct es_value_printer p = r->room;
    if (sign == '+' && (v->kind == ES_NULL || right->kind == ES_NULL)) {
        *v = v->kind == ES_NULL ? *right : *v;
        return true;
    }
    if (v->kind == ES_NUMBER) {
        char room[ES_DOUBLE_ROOM];
        struct esdb_text result = es_number_compute(v, sign, right, room);
        return result.at && es_print_bytes(&p, result) && es_run_keep(r, &p, v);
    }
    if (sign == '/')
        return es_fn_split(r, v, right);
    if (sign != '+' || v->kind != right->kind)
        return false;
    if (v->kind == ES_STRING)
        return es_print_char(&p, '"') && es_print_formatted(&p, v, ES_FORMAT_TEXT) &&
               es_print_formatted(&p, right, ES_FORMAT_TEXT) && es_print_char(&p, '"') && es_run_keep(r, &p, v);
    return v->kind == ES_ARRAY ? es_fn_concatenate(r, v, right) : es_fn_merge(r, v, right);
}

/* ---- several outputs ---- */

static bool give(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    return v->kind == ES_EMPTY || (v->kind != ES_UNSURE && sink->take(r, sink, v));
}

static bool spend(struct es_run *r, const struct es_value *v) {
    return es_run_spend(r, v, r->node_count);
}

static bool iterate(struct es_run *r, const struct es_value *v, struct es_sink *sink) {
    struct es_parts parts;
    if (!es_run_walk(r, v, &parts))
        return false;
    char *mark = r->room.at;
    while (es_parts_next(&parts)) {
        if (!spend(r, &parts.value) || !give(r, sink, &parts.value))
            return false;
        r->room.at = mark; /* no sink keeps a value */
    }
    return true;
}

/* Applies a node to each output of its first child. */
struct stage {
    struct es_sink sink, *next;
    const struct es_node *node;
    const struct es_value *other; /* the right operand, or the input of the node */
};

/* Passes on a value and everything inside it. */
static bool take_recursively(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    if (r->depth == ES_DEPTH_MAX || !give(r, ((struct stage *)sink)->next, v))
        return false;
    r->depth++;
    bool is_done = es_is_scalar(v->kind) || iterate(r, v, sink);
    r->depth--;
    return is_done;
}

static bool take_operand(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    const struct stage *s = (const struct stage *)sink;
    const struct es_node *second = s->node->child->next;
    struct es_value result = *v;
    switch (s->node->kind) {
    case ES_NODE_PIPE:
        return es_eval_each(r, second, v, s->next);
    case ES_NODE_BIND:
        r->variable[s->node->slot] = *v;
        return spend(r, s->other) && es_eval_each(r, second, s->other, s->next);
    case ES_NODE_IF:
        return spend(r, s->other) &&
               es_eval_each(r, es_is_false_or_null(v->kind) ? second->next : second, s->other, s->next);
    case ES_NODE_CALL:
        result = *s->other;
        return spend(r, &result) && s->node->builtin->function(r, &result, v) && give(r, s->next, &result);
    case ES_NODE_TRY:
        return give(r, s->next, v);
    case ES_NODE_ITERATE:
        return es_is_scalar(v->kind) ? s->node->optional : iterate(r, v, s->next);
    case ES_NODE_SELECT:
        return es_is_false_or_null(v->kind) || (spend(r, s->other) && give(r, s->next, s->other));
    default:
        if (second && !es_run_spend(r, s->other, 1))
            return false;
        es_eval_step(r, s->node, &result, s->other);
        return give(r, s->next, &result);
    }
}

/* jq evaluates the left operand anew for each output of the right one. */
static bool take_right_operand(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    const struct stage *s = (const struct stage *)sink;
    struct stage left = {{take_operand}, s->next, s->node, v};
    return spend(r, s->other) && es_eval_each(r, s->node->child, s->other, &left.sink);
}

/* Takes the outputs of one operand of `and` or `or`, and goes on with the next ones for each that does not decide. */
struct chain {
    struct stage stage;
    const struct es_node *rest;
};

static bool take_truth(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    struct chain c = *(const struct chain *)sink;
    struct es_value last = *v;
    bool goes_on_if = c.stage.node->kind == ES_NODE_AND;
    if (!spend(r, c.stage.other))
        return false;
    while (c.rest && es_is_value(last.kind) && es_is_false_or_null(last.kind) != goes_on_if) {
        const struct es_node *operand = c.rest;
        c.rest = operand->next;
        if (operand->many)
            return es_eval_each(r, operand, c.stage.other, &c.stage.sink);
        es_eval(r, operand, c.stage.other, &last);
    }
    if (es_is_value(last.kind))
        last.kind = es_kind_of_bool(!es_is_false_or_null(last.kind));
    return give(r, c.stage.next, &last);
}

/* Takes the outputs of the left side of `//`. */
struct alternative {
    struct es_sink sink, *next;
    bool has_output;
};

static bool take_if_true(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    struct alternative *a = (struct alternative *)sink;
    a->has_output |= !es_is_false_or_null(v->kind);
    return es_is_false_or_null(v->kind) || give(r, a->next, v);
}

static bool build_each(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_sink *sink);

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
    if (n->kind == ES_NODE_OBJECT || n->kind == ES_NODE_STRING)
        return build_each(r, n, input, sink);
    if (n->kind == ES_NODE_AND || n->kind == ES_NODE_OR) {
        struct chain c = {{{take_truth}, sink, n, input}, n->child->next};
        return es_eval_each(r, n->child, input, &c.stage.sink);
    }
    if (n->kind == ES_NODE_ALTERNATIVE) {
        struct alternative a = {{take_if_true}, sink, false};
        return es_eval_each(r, n->child, input, &a.sink) &&
               (a.has_output || es_eval_each(r, n->child->next, input, sink));
    }
    struct stage stage = {{take_operand}, sink, n, input};
    if (n->kind == ES_NODE_RECURSE) {
        stage.sink.take = take_recursively;
        return give(r, &stage.sink, input);
    }
    if (n->kind == ES_NODE_COMPARE || n->kind == ES_NODE_LOOKUP || n->kind == ES_NODE_ARITHMETIC) {
        stage.sink.take = take_right_operand;
        return es_eval_each(r, n->child->next, input, &stage.sink);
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
    s->found = es_is_false_or_null(truth.kind) != s->wanted;
    return es_is_value(truth.kind);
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
    struct es_value_printer text;
    size_t count;
    bool has_computed_key;
    const struct es_value *generated; /* the current output of the one part that has several; or NULL */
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

/* Writes the output of a child of an object. */
static bool write_member(struct es_value_printer *p, const struct es_node *part, const struct es_value *v) {
    if (part->is_key)
        return v->kind == ES_STRING && es_print_value(p, v) && es_print_char(p, ':');
    if (part->key.at && !(es_print_char(p, '"') && es_print_bytes(p, part->key) && es_print_bytes(p, FMT_TEXT("\":"))))
        return false;
    return es_print_value(p, v) && (!part->next || es_print_char(p, ','));
}

/* Writes the members of an object or the pieces of a string. b->count: how many have no output. */
static bool write_parts(struct es_run *r, struct builder *b, const struct es_value *input) {
    struct es_value_printer *p = &b->text;
    for (const struct es_node *part = b->node->child; part; part = part->next) {
        struct es_value v;
        bool is_done = true;
        if (part->many && b->generated)
            v = *b->generated;
        else
            es_eval(r, part, input, &v);
        if (v.kind == ES_EMPTY)
            b->count++;
        else if (b->node->kind == ES_NODE_STRING)
            is_done = es_print_formatted(p, &v, ES_FORMAT_TEXT);
        else
            is_done = write_member(p, part, &v);
        b->has_computed_key |= part->is_key;
        if (!is_done)
            return false;
    }
    return true;
}

static bool build(struct es_run *r, const struct es_node *n, const struct es_value *input,
                  const struct es_value *generated, struct es_value *out) {
    const char *ends = n->kind == ES_NODE_ARRAY ? "[]" : n->kind == ES_NODE_OBJECT ? "{}" : "\"\"";
    bool has_parts = n->kind == ES_NODE_OBJECT || n->kind == ES_NODE_STRING;
    char *start = r->room.at, *middle = start + (r->room.end - start) / 2;
    struct builder b = {{take_element}, n, {start, middle, r->room.numbers}, 0, false, generated};
    r->room.at = middle;
    bool is_done = es_print_char(&b.text, ends[0]) &&
                   (has_parts ? write_parts(r, &b, input) : write_elements(r, &b, input)) &&
                   es_print_char(&b.text, ends[1]);
    r->room.at = start;
    if (!is_done || !es_run_keep(r, &b.text, out))
        return false;
    if (has_parts && b.count > 0)
        out->kind = ES_EMPTY;
    out->printed = !b.has_computed_key; /* which may be a duplicate */
    return true;
}

static bool take_generated(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    const struct stage *s = (const struct stage *)sink;
    struct es_value made;
    return spend(r, s->other) && build(r, s->node, s->other, v, &made) && give(r, s->next, &made);
}

/* Makes an object or a string for each output of one part. A trial comes first, because jq may fail on another part even if
 * there is no such output. */
static bool build_each(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_sink *sink) {
    struct stage stage = {{take_generated}, sink, n, input};
    struct es_value blank = es_value_of_text("", 0), trial;
    const struct es_node *generator = n->child;
    while (!generator->many)
        generator = generator->next;
    return build(r, n, input, &blank, &trial) && es_eval_each(r, generator, input, &stage.sink);
}

void es_eval_build(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out) {
    bool is_done = true;
    if (n->many)
        is_done = false;
    else if (n->kind == ES_NODE_ANY || n->kind == ES_NODE_ALL)
        out->kind = es_eval_quantifier(r, n->child, n->child->next, n->kind == ES_NODE_ANY, input);
    else if (n->kind == ES_NODE_ASSIGN)
        is_done = es_eval_assignment(r, n, input, out);
    else if (n->kind == ES_NODE_REGEX)
        is_done = es_eval_regex(r, n, input, out);
    else if (n->kind == ES_NODE_DELETE)
        is_done = es_eval_deletion(r, n, input, out);
    else
        is_done = build(r, n, input, NULL, out);
    if (!is_done)
        out->kind = ES_UNSURE;
}

/* ---- output ---- */

static bool take_line(struct es_run *r, struct es_sink *sink, const struct es_value *v) {
    struct es_value_printer *text = &((struct builder *)sink)->text;
    (void)r;
    return es_print_value(text, v) && es_print_char(text, '\n');
}

struct esdb_text es_predicate_print(const struct es_predicate *p, const struct esdb_event *e, enum es_numbers *numbers,
                                    char *room, size_t size, struct es_mixed_types *noted) {
    char *middle = room + size / 4;
    struct builder lines = {{take_line}, .text = {room, middle, numbers}};
    struct es_run r;
    struct es_value event = es_run_init(&r, p, e, (struct es_value_printer){middle, room + size, numbers});
    if (!es_jq_can_read(e, &r.data) || !es_eval_each(&r, p->root, &event, &lines.sink))
        return (struct esdb_text){NULL, 0};
    es_run_pass_on_mixed_types(&r, noted);
    return (struct esdb_text){room, (size_t)(lines.text.at - room)};
}
