/* predicate_plan.c: determines the cost of each node, and when it can fail.
 *
 * jq stops at the first false operand of `and`, so it ignores failures of later operands but not of earlier ones. A
 * cheap operand can therefore be evaluated first only if those before it cannot fail for the event. Common paths like
 * .data.name fail only if data is neither an object nor null, which is easy to check. */
#include "libcore/filter/predicate_node.h"

/* What is known about `.` at a node. */
enum input { IS_EVENT, IS_STRING, IS_ANY };

#define WALKS_MAX 256 /* each may parse up to 16 MiB of JSON, and nothing else limits the time per event */

struct planner {
    unsigned walks; /* number of nodes that access data or metadata */
    size_t nodes;
};

static void plan(struct planner *s, struct es_node *n, enum input input);

/* Plans a child, whose cost and failures are also those of n. */
static void plan_part(struct planner *s, struct es_node *n, struct es_node *part, enum input input) {
    plan(s, part, input);
    unsigned cost = (unsigned)n->cost + part->cost;
    n->fails |= part->fails;
    n->cost = cost < 255 ? (unsigned char)cost : 255;
}

/* Returns the possible type of a planned node's value. */
static enum input kind_of(const struct es_node *n, enum input input) {
    if (n->kind == ES_NODE_DOT)
        return input;
    if (n->kind == ES_NODE_TYPE || (n->kind == ES_NODE_LITERAL && n->value.kind == ES_STRING))
        return IS_STRING;
    if (n->kind == ES_NODE_FIELD &&
        (n->field == ES_FIELD_STREAM_ID || n->field == ES_FIELD_EVENT_TYPE || n->field == ES_FIELD_EVENT_ID))
        return IS_STRING;
    return IS_ANY;
}

/* A step into an object. The first one, from the event itself, is a field. */
static void plan_member(struct planner *s, struct es_node *n, enum input input) {
    struct es_node *of = n->child;

    plan_part(s, n, of, input);
    if (input == IS_EVENT && of->kind == ES_NODE_DOT) {
        enum es_field field = es_field_by_name(n->value.text);

        if (field == ES_FIELDS) { /* events have no such field */
            n->kind = ES_NODE_LITERAL;
            n->value.kind = ES_NULL;
        } else {
            n->kind = ES_NODE_FIELD;
            n->field = field;
        }
        return;
    }
    n->cost += n->cost < 255;
    s->walks++;
    if (of->kind == ES_NODE_FIELD && of->field == ES_FIELD_DATA && !n->optional)
        n->fails |= ES_FAILS_BY_DATA;
    else if (of->kind == ES_NODE_FIELD && of->field == ES_FIELD_METADATA && !n->optional)
        n->fails |= ES_FAILS_BY_METADATA;
    else
        n->fails |= ES_FAILS;
}

/* Operands of and, or. */
static void plan_chain(struct planner *s, struct es_node *n, enum input input) {
    unsigned char dearest = 0;
    int count = 0;

    for (struct es_node *part = n->child; part; part = part->next) {
        part->fails_before = n->fails;
        plan_part(s, n, part, input);
        part->early = part->cost < dearest && !(n->fails & ES_FAILS) && count < 64;
        if (part->cost > dearest)
            dearest = part->cost;
        n->value.small |= part->early; /* always has output */
        count++;
    }
}

/* The nodes of predicate_build.c. */
static void plan_build(struct planner *s, struct es_node *n, enum input input) {
    bool has_condition = n->kind == ES_NODE_ANY || n->kind == ES_NODE_ALL;

    for (struct es_node *part = n->child; part; part = part->next)
        plan_part(s, n, part, has_condition && part != n->child ? IS_ANY : input);
    n->cost += n->cost < 255;
    n->fails |= ES_FAILS;
    s->walks++;
}

/* `[a, b] | @csv` needs no array. */
static void join_row(struct es_node *n) {
    const struct es_node *array = n->child, *format = array->next;

    if (array->kind == ES_NODE_ARRAY && (format->kind == ES_NODE_CSV || format->kind == ES_NODE_TSV)) {
        n->kind = format->kind;
        n->child = array->child;
    }
}

/* Where a node gets several outputs otherwise, jq does the event. */
static bool has_many_outputs(const struct es_node *n) {
    switch (n->kind) {
    case ES_NODE_COMMA:
    case ES_NODE_ITERATE:
        return true;
    case ES_NODE_PIPE:
        return n->child->many || n->child->next->many;
    case ES_NODE_MEMBER:
    case ES_NODE_INDEX:
    case ES_NODE_COMPARE:
    case ES_NODE_ARITHMETIC:
    case ES_NODE_SELECT:
        return n->child->many;
    default:
        return false;
    }
}

static void plan(struct planner *s, struct es_node *n, enum input input) {
    if (n->kind == ES_NODE_PIPE)
        join_row(n);
    switch (n->kind) {
    case ES_NODE_LITERAL:
    case ES_NODE_DOT:
    case ES_NODE_FIELD:
    case ES_NODE_NOT:
    case ES_NODE_TYPE:
        break;
    case ES_NODE_MEMBER:
        plan_member(s, n, input);
        break;
    case ES_NODE_INDEX:
        plan_part(s, n, n->child, input);
        n->cost += n->cost < 255;
        n->fails |= ES_FAILS;
        s->walks++;
        break;
    case ES_NODE_PIPE:
        plan_part(s, n, n->child, input);
        plan_part(s, n, n->child->next, kind_of(n->child, input));
        break;
    case ES_NODE_AND:
    case ES_NODE_OR:
        plan_chain(s, n, input);
        break;
    case ES_NODE_COMPARE:
    case ES_NODE_ALTERNATIVE:
        plan_part(s, n, n->child, input);
        plan_part(s, n, n->child->next, input);
        s->walks += n->kind == ES_NODE_COMPARE && n->child->next->kind != ES_NODE_LITERAL;
        break;
    case ES_NODE_SELECT:
        plan_part(s, n, n->child, input);
        n->fails |= ES_FAILS; /* may have no output */
        break;
    case ES_NODE_IN:
        s->walks++;
        break;
    case ES_NODE_EMPTY:
        n->fails |= ES_FAILS;
        break;
    default:
        if (n->kind >= ES_NODE_COMMA) {
            plan_build(s, n, input);
            break;
        }
        /* has(), and functions of strings */
        if (input != (n->kind == ES_NODE_HAS ? IS_EVENT : IS_STRING))
            n->fails |= ES_FAILS;
        s->walks++;
        break;
    }
    n->many = has_many_outputs(n);
    s->walks += n->many; /* also bounds the use of the stack */
    s->nodes++;
}

int es_predicate_plan(struct es_predicate *p) {
    struct planner s = {0};

    plan(&s, p->root, IS_EVENT);
    p->node_count = s.nodes;
    return s.walks <= WALKS_MAX ? 0 : ESDB_END;
}
