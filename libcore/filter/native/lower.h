/* lower.h: shared by the files that turn a syntax tree into the evaluator's nodes.
 * After a failure, which sets rc, they go on with placeholders. So no function returns NULL, and only the last has to check. */
#ifndef ES_FILTER_NATIVE_LOWER_H
#define ES_FILTER_NATIVE_LOWER_H

#include "libcore/filter/native/node.h"
#include "libcore/filter/syntax/tree.h"

#define ES_BINDINGS_MAX 64

/* A variable that is in scope. */
struct es_binding {
    struct esdb_text name;
    const struct es_node *use; /* a literal or an ES_NODE_VARIABLE, which is copied wherever the name occurs */
};

struct es_lowering {
    struct es_pool *memory; /* of the nodes */
    struct es_pool trees;
    struct es_regex_engine *engine; /* or NULL */
    int rc; /* ESDB_END, -ENOMEM, or ESDB_EUSAGE: all was understood up to where the parser gave up */
    unsigned levels, steps;
    struct es_node *argument; /* what `f` stands for in the code of a built-in, until it is used */
    struct es_binding binding[ES_BINDINGS_MAX];
    unsigned binding_count, slot_count;
    struct es_node placeholder;
};

struct es_node *es_lower_refuse(struct es_lowering *l);   /* leaves the program to jq */
void *es_lower_alloc(struct es_lowering *l, size_t size); /* NULL: out of memory */
struct es_node *es_lower_node(struct es_lowering *l, enum es_node_kind kind, struct es_node *child);
struct es_node *es_lower_pair(struct es_lowering *l, enum es_node_kind kind, struct es_node *left,
                              struct es_node *right);

struct es_node *es_lower(struct es_lowering *l, const struct es_syntax *s);
struct es_node *es_lower_nested(struct es_lowering *l, const struct es_syntax *s);    /* one level deeper */
struct es_node *es_lower_only_term(struct es_lowering *l, const struct es_syntax *s); /* where jq 1.6 needs a term */
struct es_node *es_lower_term(struct es_lowering *l, const struct es_syntax *s);      /* term.c */
struct es_node *es_lower_call(struct es_lowering *l, const struct es_syntax *s);      /* call.c */

#endif
