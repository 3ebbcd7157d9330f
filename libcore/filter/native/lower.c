/* lower.c: turns the common forms of jq programs into the evaluator's nodes, and leaves all others to jq (ESDB_END).
 *
 * The tree is visited in the order of the text. The parser's mistake is reported only if everything before it was understood,
 * because only then is jq certain to find one, too. */
#include "libcore/filter/native/lower.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/filter/native/number.h"
#include "libcore/filter/native/regex.h"
#include "libcore/filter/syntax/jq_arguments.h"

#define EXPRESSION_MAX (64u << 10) /* longer expressions are not common */
#define LEVELS_MAX 64              /* of parentheses, pipes and arithmetic; bounds the use of the stack */
#define EXCERPT_MAX 24

static struct es_node *stop(struct es_lowering *l, int rc) {
    if (l->rc == 0)
        l->rc = rc;
    return &l->placeholder;
}

struct es_node *es_lower_refuse(struct es_lowering *l) {
    return stop(l, ESDB_END);
}

void *es_lower_alloc(struct es_lowering *l, size_t size) {
    void *block = es_pool_alloc(l->memory, size);
    if (!block)
        stop(l, -ENOMEM);
    return block;
}

struct es_node *es_lower_node(struct es_lowering *l, enum es_node_kind kind, struct es_node *child) {
    struct es_node *n = l->rc == 0 ? es_lower_alloc(l, sizeof *n) : NULL;
    if (!n)
        return &l->placeholder;
    *n = (struct es_node){.kind = kind, .child = child};
    return n;
}

struct es_node *es_lower_pair(struct es_lowering *l, enum es_node_kind kind, struct es_node *left,
                              struct es_node *right) {
    left->next = right;
    return es_lower_node(l, kind, left);
}

/* ---- operators ---- */

static struct es_node *lower_list(struct es_lowering *l, enum es_node_kind kind, const struct es_syntax *s) {
    struct es_node *first = es_lower(l, s->first), *last = first;
    for (const struct es_syntax *part = s->first->next; part; part = part->next) {
        last->next = es_lower(l, part);
        last = last->next;
    }
    return es_lower_node(l, kind, first);
}

/* Groups `first` and the operands after it from the right. */
static struct es_node *lower_rightwards(struct es_lowering *l, enum es_node_kind kind, const struct es_syntax *first) {
    struct es_node *left = es_lower(l, first);
    if (!first->next)
        return left;
    struct es_node *right = ++l->levels > LEVELS_MAX ? es_lower_refuse(l) : lower_rightwards(l, kind, first->next);
    l->levels--;
    return es_lower_pair(l, kind, left, right);
}

static struct es_node *lower_arithmetic(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *n = es_lower(l, s->first);
    unsigned levels = l->levels;
    for (const struct es_syntax *part = s->first->next; part; part = part->next) {
        n = es_lower_pair(l, ES_NODE_ARITHMETIC, n, es_lower_nested(l, part));
        n->sign = *part->sign.at;
        l->levels++;
        /* jq 1.6 divides constants when it compiles, and refuses the program if the result is infinite. */
        if (n->sign == '/' && !es_node_is_computed_late(n))
            es_lower_refuse(l);
    }
    l->levels = levels;
    return n;
}

static struct es_node *lower_comparison(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *n = lower_list(l, ES_NODE_COMPARE, s);
    const struct esdb_text sign = s->last->sign;
    if (*sign.at == '<')
        n->compare = fmt_text_is(sign, "<=") ? ES_COMPARE_LE : ES_COMPARE_LT;
    else if (*sign.at == '>')
        n->compare = fmt_text_is(sign, ">=") ? ES_COMPARE_GE : ES_COMPARE_GT;
    else
        n->compare = *sign.at == '=' ? ES_COMPARE_EQ : ES_COMPARE_NE;
    return n;
}

static struct es_node *lower_assignment(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *path = es_lower(l, s->first);
    if (!es_node_is_path(path, true) || s->count > 2 || fmt_text_is(s->last->sign, "//="))
        return es_lower_refuse(l);
    struct es_node *n = es_lower_pair(l, ES_NODE_ASSIGN, path, es_lower(l, s->last));
    n->sign = *s->last->sign.at;
    return n;
}

/* ---- keywords ---- */

static struct es_node *lower_if(struct es_lowering *l, const struct es_syntax *first) {
    if (!first->next)
        return es_lower(l, first);
    if (++l->levels > LEVELS_MAX)
        return es_lower_refuse(l);
    struct es_node *condition = es_lower_nested(l, first), *branch = es_lower_nested(l, first->next);
    branch->next = lower_if(l, first->next->next);
    l->levels--;
    return es_lower_pair(l, ES_NODE_IF, condition, branch);
}

/* The handler is only checked, since jq does the events that fail. */
static struct es_node *lower_try(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *body = es_lower_only_term(l, s->first);
    if (s->count > 1)
        es_lower_only_term(l, s->last);
    return es_lower_node(l, ES_NODE_TRY, body);
}

/* Brings the variable of a binding into scope, and returns its source. A literal is put where its name occurs, and so costs
 * nothing for each event. */
static struct es_node *declare(struct es_lowering *l, const struct es_syntax *bind) {
    const struct es_syntax *pattern = bind->first->next;
    struct es_node *source = es_lower_only_term(l, bind->first), *use = source;
    if (pattern->kind != ES_SYNTAX_VARIABLE || pattern->is_unportable || bind->first->kind == ES_SYNTAX_RECURSE ||
        l->binding_count == ES_BINDINGS_MAX || l->slot_count == ES_SLOTS_MAX)
        return es_lower_refuse(l);
    if (source->kind != ES_NODE_LITERAL) {
        use = es_lower_node(l, ES_NODE_VARIABLE, NULL);
        use->slot = l->slot_count++;
    }
    l->binding[l->binding_count++] = (struct es_binding){pattern->name, use};
    return source;
}

static struct es_node *lower_binding(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *source = declare(l, s), *body = es_lower_nested(l, s->last);
    if (l->rc != 0)
        return body;
    const struct es_node *use = l->binding[--l->binding_count].use;
    if (use == source)
        return body;
    struct es_node *n = es_lower_pair(l, ES_NODE_BIND, source, body);
    n->slot = use->slot;
    return n;
}

/* ---- any expression ---- */

static struct es_node *lower_by_kind(struct es_lowering *l, const struct es_syntax *s) {
    switch (s->kind) {
    case ES_SYNTAX_PIPE:
        return lower_rightwards(l, ES_NODE_PIPE, s->first);
    case ES_SYNTAX_ALTERNATIVE:
        return lower_rightwards(l, ES_NODE_ALTERNATIVE, s->first);
    case ES_SYNTAX_COMMA:
        return lower_list(l, ES_NODE_COMMA, s);
    case ES_SYNTAX_OR:
        return lower_list(l, ES_NODE_OR, s);
    case ES_SYNTAX_AND:
        return lower_list(l, ES_NODE_AND, s);
    case ES_SYNTAX_ASSIGN:
        return lower_assignment(l, s);
    case ES_SYNTAX_COMPARE:
        return lower_comparison(l, s);
    case ES_SYNTAX_SUM:
    case ES_SYNTAX_PRODUCT:
        return lower_arithmetic(l, s);
    case ES_SYNTAX_IF:
        return lower_if(l, s->first);
    case ES_SYNTAX_TRY:
        return lower_try(l, s);
    case ES_SYNTAX_BIND:
        return lower_binding(l, s);
    case ES_SYNTAX_BROKEN:
        return stop(l, ESDB_EUSAGE);
    default:
        return es_lower_term(l, s);
    }
}

struct es_node *es_lower(struct es_lowering *l, const struct es_syntax *s) {
    const struct es_syntax_traits *traits = &es_syntax_traits[s->kind];
    if (l->rc != 0)
        return &l->placeholder;
    struct es_node *n = lower_by_kind(l, s);
    if (s->is_unportable || s->question_marks > (unsigned)traits->is_term + traits->is_step)
        return es_lower_refuse(l);
    return s->question_marks > traits->is_step ? es_lower_node(l, ES_NODE_TRY, n) : n;
}

struct es_node *es_lower_nested(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *n = ++l->levels > LEVELS_MAX ? es_lower_refuse(l) : es_lower(l, s);
    l->levels--;
    return n;
}

struct es_node *es_lower_only_term(struct es_lowering *l, const struct es_syntax *s) {
    return es_syntax_is_term(s) || s->kind == ES_SYNTAX_BROKEN ? es_lower(l, s) : es_lower_refuse(l);
}

/* In `.event_type == "Paid" and (.data.note | test("^a+"))` the left side decides if it is false, since jq would then not
 * evaluate the right side either. `or` is the same with true. An event costs about 60,000 instructions in jq, and 1,500
 * here. This requires that the whole expression is that chain. Only bindings of literals may come before it. */
static struct es_node *lower_guard(struct es_lowering *l, const struct es_syntax *s) {
    for (; s->kind == ES_SYNTAX_BIND; s = s->last)
        if (declare(l, s)->kind != ES_NODE_LITERAL || l->rc != 0)
            return es_lower_refuse(l);
    if (s->kind != ES_SYNTAX_AND && s->kind != ES_SYNTAX_OR)
        return es_lower_refuse(l);
    struct es_node *first = NULL, **last = &first;
    for (const struct es_syntax *part = s->first; part; part = part->next, last = &(*last)->next) {
        *last = es_lower(l, part);
        if (l->rc == ESDB_END && part != s->first) {
            l->rc = 0;
            *last = es_lower_node(l, ES_NODE_LITERAL, NULL);
            (*last)->value.kind = ES_UNSURE;
            return es_lower_node(l, s->kind == ES_SYNTAX_AND ? ES_NODE_AND : ES_NODE_OR, first);
        }
        if (l->rc != 0)
            break;
    }
    return es_lower_refuse(l);
}

/* ---- whole programs ---- */

static bool continues_character(char c) {
    return ((unsigned char)c & 0xc0) == 0x80;
}

/* Names the place by its character number, from 1, and by a few words without control characters. */
static int report(struct esdb_text expr, const struct es_syntax_tree *tree, struct esdb_error *err) {
    const char *at = tree->mistake_at;
    size_t left = (size_t)(expr.at + expr.len - at), len = left < EXCERPT_MAX ? left : EXCERPT_MAX, column = 1;
    char near[EXCERPT_MAX + 1] = "";
    if (left == 0)
        return es_fail(err, ESDB_EUSAGE, "select expression: %s at the end", tree->mistake);
    for (const char *p = es_jq_own_text(expr, NULL).at; p < at; p++)
        column += !continues_character(*p);
    while (len < left && len > 0 && continues_character(at[len]))
        len--;
    for (size_t i = 0; i < len; i++)
        near[i] = (unsigned char)at[i] < 0x20 ? ' ' : at[i];
    return es_fail(err, ESDB_EUSAGE, "select expression, character %zu: %s at '%s%s'", column, tree->mistake, near,
                   len < left ? "..." : "");
}

/* Fills an empty predicate. */
/* Comments leave a program to libjq. The one that accepts rounding must not, or it would be the cause of it. */
static struct esdb_text without_acceptance(struct esdb_text expr) {
    struct esdb_text rest = expr;

    while (fmt_text_ends(rest, "\n") || fmt_text_ends(rest, " "))
        rest.len--;
    if (!fmt_text_ends(rest, ES_ACCEPTS_ROUNDING) || rest.len == FMT_LEN(ES_ACCEPTS_ROUNDING))
        return expr;
    return (struct esdb_text){rest.at, rest.len - FMT_LEN(ES_ACCEPTS_ROUNDING)};
}

static int compile(struct esdb_text expr, bool is_guard, struct es_predicate *p, struct esdb_error *err) {
    if (expr.len > EXPRESSION_MAX)
        return ESDB_END;
    if (es_pool_keep(&p->memory, &expr) != 0)
        return -ENOMEM;
    struct es_lowering l = {.memory = &p->memory, .engine = p->engine};
    struct es_syntax_tree tree = es_syntax_parse(without_acceptance(expr), &l.trees);
    if (tree.has_comments || (!tree.is_complete && (is_guard || !tree.mistake)))
        es_lower_refuse(&l);
    else
        p->root = is_guard ? lower_guard(&l, tree.root) : es_lower_nested(&l, tree.root);
    es_pool_release(&l.trees);
    if (tree.mistake && (l.rc == 0 || l.rc == ESDB_EUSAGE))
        return report(expr, &tree, err);
    return l.rc != 0 ? l.rc : es_predicate_plan(p);
}

int es_predicate_compile(struct esdb_text expr, struct es_predicate **out, struct esdb_error *err) {
    struct es_predicate *p = calloc(1, sizeof *p);

    return es_predicate_finish(p, p ? compile(expr, false, p, err) : -ENOMEM, out);
}

int es_predicate_compile_with(struct esdb_text expr, struct es_regex_engine *engine, struct es_predicate **out) {
    struct es_predicate *p = calloc(1, sizeof *p);

    if (p)
        p->engine = engine;
    return es_predicate_finish(p, p ? compile(expr, false, p, NULL) : -ENOMEM, out);
}

int es_predicate_compile_guard(struct esdb_text expr, struct es_predicate **out) {
    struct es_predicate *p = calloc(1, sizeof *p);

    return es_predicate_finish(p, p ? compile(expr, true, p, NULL) : -ENOMEM, out);
}
