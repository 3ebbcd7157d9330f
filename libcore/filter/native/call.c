/* call.c: lowers calls of functions and formats. Most are rows of the table in builtin.c; the few that have their own
 * kind of node, or take only certain arguments, are here. */
#include "libcore/filter/native/builtin.h"
#include "libcore/filter/native/lower.h"
#include "libcore/filter/native/regex.h"

/* Lowers jq code of our own, in which `f` stands for `argument`. */
static struct es_node *expand(struct es_lowering *l, const char *code, struct es_node *argument) {
    struct es_syntax_tree tree = es_syntax_parse(fmt_text(code), &l->trees);
    if (!tree.is_complete) /* memory is short */
        return es_lower_refuse(l);
    if (argument)
        l->argument = argument;
    return es_lower_nested(l, tree.root);
}

static struct es_node *call(struct es_lowering *l, const struct es_builtin *builtin, struct es_node *argument) {
    if (!builtin)
        return es_lower_refuse(l);
    if (builtin->code)
        argument = expand(l, builtin->code, argument);
    if (!builtin->function)
        return argument;
    struct es_node *n = es_lower_node(l, ES_NODE_CALL, argument);
    n->builtin = builtin;
    return n;
}

/* ---- special forms; each gets its first argument, which a second follows as its `next` ---- */

/* any and all take a condition, perhaps after a generator. */
static struct es_node *lower_quantifier(struct es_lowering *l, enum es_node_kind kind, struct es_node *first) {
    return first->next ? es_lower_node(l, kind, first) : es_lower_pair(l, kind, expand(l, ".[]", NULL), first);
}

static struct es_node *lower_test(struct es_lowering *l, enum es_node_kind kind, struct es_node *pattern) {
    (void)kind;
    if (!es_node_is_text(pattern) || (pattern->next && !es_node_is_text(pattern->next)))
        return es_lower_refuse(l);
    struct esdb_text flags = pattern->next ? pattern->next->value.text : FMT_TEXT("");
    pattern->next = NULL;
    return call(l, es_builtin_for_test(&pattern->value, flags), pattern);
}

static struct es_node *lower_in(struct es_lowering *l, enum es_node_kind kind, struct es_node *list) {
    for (const struct es_node *part = es_node_list(list); part; part = part->next)
        if (part->kind != ES_NODE_LITERAL)
            return expand(l, "any(f == .; .)", list);
    return es_lower_node(l, kind, es_node_list(list));
}

/* Only a single path may compute its keys, because a second one would compute them from what the first has left. */
static struct es_node *lower_del(struct es_lowering *l, enum es_node_kind kind, struct es_node *list) {
    for (const struct es_node *part = es_node_list(list); part; part = part->next)
        if (part->kind == ES_NODE_DOT || !es_node_is_path(part, list->kind != ES_NODE_COMMA))
            return es_lower_refuse(l);
    return es_lower_node(l, kind, es_node_list(list));
}

static const struct form {
    const char *name;
    unsigned least, most; /* arguments */
    enum es_node_kind kind;
    struct es_node *(*lower)(struct es_lowering *l, enum es_node_kind kind, struct es_node *first);
} forms[] = {
    {"not", 0, 0, ES_NODE_NOT, es_lower_node},
    {"length", 0, 0, ES_NODE_LENGTH, es_lower_node},
    {"type", 0, 0, ES_NODE_TYPE, es_lower_node},
    {"empty", 0, 0, ES_NODE_EMPTY, es_lower_node},
    {"@csv", 0, 0, ES_NODE_CSV, es_lower_node},
    {"@tsv", 0, 0, ES_NODE_TSV, es_lower_node},
    {"select", 1, 1, ES_NODE_SELECT, es_lower_node},
    {"any", 1, 2, ES_NODE_ANY, lower_quantifier},
    {"all", 1, 2, ES_NODE_ALL, lower_quantifier},
    {"test", 1, 2, ES_NODE_CALL, lower_test},
    {"IN", 1, 1, ES_NODE_IN, lower_in},
    {"del", 1, 1, ES_NODE_DELETE, lower_del},
};

static const struct form *find_form(struct esdb_text name, unsigned arguments) {
    for (const struct form *f = forms; f < forms + sizeof forms / sizeof *forms; f++)
        if (fmt_text_is(name, f->name) && arguments >= f->least && arguments <= f->most)
            return f;
    return NULL;
}

static struct es_node *lower_regex_call(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *n = es_lower_node(l, ES_NODE_REGEX, NULL), **last = &n->child;
    bool is_array;
    for (const struct es_syntax *argument = s->first; argument && l->rc == 0; argument = argument->next) {
        *last = es_lower_nested(l, argument);
        last = &(*last)->next;
    }
    if (l->rc != 0 || !es_regex_compile(n, s->name, l->engine, l->memory, &is_array))
        return es_lower_refuse(l);
    return is_array ? es_lower_node(l, ES_NODE_ITERATE, n) : n;
}

struct es_node *es_lower_call(struct es_lowering *l, const struct es_syntax *s) {
    if (l->argument && fmt_text_is(s->name, "f")) {
        struct es_node *argument = l->argument;
        l->argument = NULL;
        return argument;
    }
    unsigned count = s->kind == ES_SYNTAX_CALL ? s->count : 0;
    if (l->engine && es_regex_is_function(s->name, count))
        return lower_regex_call(l, s);
    const struct form *form = find_form(s->name, count);
    const struct es_builtin *builtin = es_builtin_find(s->name, count);
    if (!form && !builtin)
        return es_lower_refuse(l);
    struct es_node *first = count > 0 ? es_lower_nested(l, s->first) : NULL;
    if (count > 1)
        first->next = es_lower_nested(l, s->last);
    if (l->rc != 0)
        return &l->placeholder;
    return form ? form->lower(l, form->kind, first) : call(l, builtin, first);
}
