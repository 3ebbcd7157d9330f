/* plan.c: determines whether each node parses JSON, and when it can fail.
 *
 * jq stops at the first false operand of `and`, so it ignores failures of later operands but not of earlier ones. A
 * cheap operand can therefore be evaluated first only if those before it cannot fail for the event. Common paths like
 * .data.name fail only if data is neither an object nor null, which is easy to check. */
#include <assert.h>

#include "libcore/filter/native/builtin.h"

/* What is known about `.` at a node. */
enum input { IS_EVENT, IS_STRING, IS_ANY };

#define WALKS_MAX 256 /* each may parse up to 16 MiB of JSON, and nothing else limits the time per event */

struct planner {
    unsigned walks; /* number of nodes that access data or metadata */
    size_t nodes;
    size_t tries;
    bool is_doubtful;
};

/* Returns the possible type of a planned node's value. */
static enum input kind_of(const struct es_node *n, enum input input) {
    if (n->kind == ES_NODE_DOT || n->kind == ES_NODE_SELECT)
        return input;
    if (n->kind == ES_NODE_TYPE || (n->kind == ES_NODE_LITERAL && n->value.kind == ES_STRING))
        return IS_STRING;
    if (n->kind == ES_NODE_FIELD &&
        (n->field == ES_FIELD_STREAM_ID || n->field == ES_FIELD_EVENT_TYPE || n->field == ES_FIELD_EVENT_ID))
        return IS_STRING;
    return IS_ANY;
}

/* Returns what is known about `.` at a child of n, once those before it are planned. */
static enum input input_of(const struct es_node *n, const struct es_node *part, enum input input) {
    if (n->kind == ES_NODE_ASSIGN || n->kind == ES_NODE_DELETE)
        return IS_ANY; /* so that paths stay chains of members */
    if (n->kind == ES_NODE_REGEX)
        return IS_ANY;
    if (part != n->child && n->kind == ES_NODE_PIPE)
        return kind_of(n->child, input);
    return part != n->child && (n->kind == ES_NODE_ANY || n->kind == ES_NODE_ALL) ? IS_ANY : input;
}

/* Returns whether a node is .data.name or .metadata.name. */
static bool is_top_member(const struct es_node *n) {
    return n->kind == ES_NODE_MEMBER && n->child->kind == ES_NODE_FIELD &&
           (n->child->field == ES_FIELD_DATA || n->child->field == ES_FIELD_METADATA);
}

/* Returns when a node may fail although its children do not. */
static unsigned own_failures(const struct es_node *n, enum input input) {
    if (!es_node_has(n, ES_TRAIT_FAILS))
        return 0;
    if (n->kind == ES_NODE_LENGTH)
        return input == IS_STRING ? 0 : ES_FAILS;
    if (n->kind == ES_NODE_CALL && n->builtin->class != ES_BUILTIN_OTHER && es_node_is_text(n->child))
        return input == (n->builtin->class == ES_BUILTIN_MEMBER ? IS_EVENT : IS_STRING) ? 0 : ES_FAILS;
    if (!is_top_member(n) || n->optional)
        return ES_FAILS;
    return n->child->field == ES_FIELD_DATA ? ES_FAILS_BY_DATA : ES_FAILS_BY_METADATA;
}

/* A step from the event itself is a field, or null if events have no such field. */
static void make_field(struct es_node *n) {
    n->field = es_field_by_name(n->value.text);
    n->kind = ES_NODE_FIELD;
    n->child = NULL;
}

/* `[a, b] | @csv` needs no array. */
static void join_row(struct es_node *n) {
    const struct es_node *array = n->child, *format = array->next;

    if (array->kind == ES_NODE_ARRAY && (format->kind == ES_NODE_CSV || format->kind == ES_NODE_TSV)) {
        n->kind = format->kind;
        n->child = array->child;
    }
}

/* Returns how many children may have several outputs. */
static size_t count_generators(const struct es_node *n) {
    size_t count = 0;

    for (const struct es_node *part = n->child; part; part = part->next)
        count += part->many;
    return count;
}

static bool has_many_outputs(const struct es_node *n) {
    enum es_many when = es_node_traits[n->kind].many;
    size_t count = count_generators(n);

    assert(when != 0); /* the kind has a row */
    return when == ES_MANY_ALWAYS || (when == ES_MANY_BY_ANY_CHILD && count > 0) ||
           (when == ES_MANY_BY_ONE_CHILD && count == 1);
}

/* Returns whether jq leaves a node's children with `break`, which a `try` in them catches in version 1.6. */
static bool uses_break(const struct es_node *n) {
    return n->kind == ES_NODE_ANY || n->kind == ES_NODE_ALL || (n->kind == ES_NODE_ASSIGN && n->sign == '|');
}

static void plan(struct planner *s, struct es_node *n, enum input input) {
    size_t tries_before = s->tries;

    if (n->kind == ES_NODE_PIPE)
        join_row(n);
    if (n->kind == ES_NODE_MEMBER && n->child->kind == ES_NODE_DOT && input == IS_EVENT)
        make_field(n);
    for (struct es_node *part = n->child; part; part = part->next) {
        plan(s, part, input_of(n, part, input));
        part->fails_before = n->fails;
        n->fails |= part->fails;
        part->early = n->parses && !part->parses && !(n->fails & ES_FAILS);
        n->has_early |= part->early;
        n->parses |= part->parses;
    }
    n->fails |= own_failures(n, input);
    n->parses |= es_node_has(n, ES_TRAIT_PARSES);
    s->walks +=
        es_node_has(n, ES_TRAIT_WALKS) || (n->kind == ES_NODE_COMPARE && n->child->next->kind != ES_NODE_LITERAL);
    if (n->compare == ES_COMPARE_EQ || n->compare == ES_COMPARE_NE)
        n->is_searched = is_top_member(n->child) && n->child->next->kind == ES_NODE_LITERAL &&
                         n->child->next->value.kind == ES_STRING;
    n->many = has_many_outputs(n);
    s->walks += n->many; /* also bounds the use of the stack */
    s->nodes++;
    s->tries += n->kind == ES_NODE_TRY;
    s->is_doubtful |= uses_break(n) && s->tries > tries_before;
}

int es_predicate_plan(struct es_predicate *p) {
    struct planner s = {0};

    plan(&s, p->root, IS_EVENT);
    p->node_count = s.nodes;
    return s.walks <= WALKS_MAX && !s.is_doubtful ? 0 : ESDB_END;
}
