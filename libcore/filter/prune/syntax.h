/* syntax.h: the structure of a jq program: which expression gives its values to which. What is computed from the values is
 * left out, so `.a + .b` and `[.a, .b]` are nodes of the same kind. */
#ifndef ES_FILTER_PRUNE_SYNTAX_H
#define ES_FILTER_PRUNE_SYNTAX_H

#include "libcore/base/pool.h"

/* Each comment lists the parts of such a node. */
enum es_syntax_kind {
    ES_SYNTAX_INPUT,    /* the dot: none */
    ES_SYNTAX_NUMBER,   /* none */
    ES_SYNTAX_STRING,   /* a string without escapes, whose text is the name: none */
    ES_SYNTAX_VARIABLE, /* also as a pattern and as a parameter: none */
    ES_SYNTAX_INDEX,    /* .a and .[key]: the container, the key */
    ES_SYNTAX_ITERATE,  /* .[]: the container */
    ES_SYNTAX_PIPE,     /* the stages */
    ES_SYNTAX_CHOICE, /* commas, alternatives, parentheses and labels: the expressions whose outputs may be passed on */
    ES_SYNTAX_LOGIC,  /* `and` and `or`: the operands */
    ES_SYNTAX_COMPUTE, /* whatever else makes a new value: the operands */
    ES_SYNTAX_ASSIGN,  /* = and all updates: the left side, the right side */
    ES_SYNTAX_IF,      /* pairs of a condition and a branch, then the last branch */
    ES_SYNTAX_TRY,     /* the body, perhaps a handler */
    ES_SYNTAX_BIND,    /* the source, the pattern, the body */
    ES_SYNTAX_LOOP,    /* reduce and foreach: the source, the pattern, the start, the update, perhaps the extraction */
    ES_SYNTAX_DEFINE,  /* a CALL whose parts are the parameters, the body, the rest of the program */
    ES_SYNTAX_CALL,    /* the arguments */

    ES_SYNTAX_PATTERNS,        /* patterns for the same value */
    ES_SYNTAX_MEMBER_PATTERN,  /* patterns for the member with this name */
    ES_SYNTAX_ELEMENT_PATTERN, /* patterns for the elements of an array */
};

struct es_syntax {
    enum es_syntax_kind kind;
    unsigned count;                 /* of its parts */
    struct es_syntax *first, *last; /* of its parts */
    struct es_syntax *next;         /* the following part of its parent */
    struct esdb_text name;          /* points into the program */
    const char *end;                /* of a call: where its text ends */
};

/* Returns the tree, which lives in `memory`. NULL: the program is invalid or very large, imports modules, or is read
 * differently by different versions of jq; or memory is short. Some invalid programs get a tree: only libjq judges them. */
const struct es_syntax *es_syntax_parse(struct esdb_text program, struct es_pool *memory);

#endif
