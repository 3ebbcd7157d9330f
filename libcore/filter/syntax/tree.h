/* tree.h: the syntax tree of a jq program. */
#ifndef ES_FILTER_SYNTAX_TREE_H
#define ES_FILTER_SYNTAX_TREE_H

#include <string.h>

#include "libcore/base/pool.h"

/* Each comment lists the parts of such a node. The order means nothing. */
enum es_syntax_kind {
    ES_SYNTAX_INPUT,    /* the dot: none */
    ES_SYNTAX_RECURSE,  /* two dots: the input */
    ES_SYNTAX_CONSTANT, /* null, true or false: none */
    ES_SYNTAX_NUMBER,   /* none */
    ES_SYNTAX_STRING,   /* also the name of a member: none */
    ES_SYNTAX_TEMPLATE, /* strings, and the interpolated expressions between them */
    ES_SYNTAX_FORMAT,   /* @name: the input, or the string that follows */
    ES_SYNTAX_VARIABLE, /* also as a pattern and as a parameter: none */
    ES_SYNTAX_CALL,     /* the arguments */
    ES_SYNTAX_GROUP,    /* what is in the parentheses */
    ES_SYNTAX_ARRAY,    /* what is in the brackets, if anything */
    ES_SYNTAX_OBJECT,   /* pairs of a key and a value; {a} is written out as {"a": .a} */
    ES_SYNTAX_INDEX,    /* .a and .[key]: the container, the key */
    ES_SYNTAX_SLICE,    /* the container, both ends */
    ES_SYNTAX_OPEN_END, /* of a slice: none */
    ES_SYNTAX_ITERATE,  /* .[]: the container */

    ES_SYNTAX_NEGATE, /* the operand */
    ES_SYNTAX_PIPE,   /* this and the other binary operators: two or more operands */
    ES_SYNTAX_COMMA,
    ES_SYNTAX_ALTERNATIVE,
    ES_SYNTAX_ASSIGN,
    ES_SYNTAX_OR,
    ES_SYNTAX_AND,
    ES_SYNTAX_COMPARE,
    ES_SYNTAX_SUM,
    ES_SYNTAX_PRODUCT,

    ES_SYNTAX_IF,     /* pairs of a condition and a branch, then the last branch */
    ES_SYNTAX_TRY,    /* the body, perhaps a handler */
    ES_SYNTAX_BIND,   /* the source, the pattern, the body */
    ES_SYNTAX_LOOP,   /* reduce and foreach: the source, the pattern, the start, the update, perhaps the extraction */
    ES_SYNTAX_DEFINE, /* a CALL whose parts are the parameters, the body, the rest of the program */
    ES_SYNTAX_LABEL,  /* the body */
    ES_SYNTAX_BREAK,  /* none */

    ES_SYNTAX_PATTERNS,        /* patterns for the same value */
    ES_SYNTAX_MEMBER_PATTERN,  /* patterns for the member with this name */
    ES_SYNTAX_ELEMENT_PATTERN, /* patterns for the elements of an array */

    ES_SYNTAX_UNCLEAR, /* a binding that versions of jq read differently, or a pattern with a computed key */
    ES_SYNTAX_BROKEN,  /* where the parser gave up */
    ES_SYNTAX_KINDS
};

/* Except for the first, these give their own input to each of their parts. */
enum es_flow {
    ES_FLOW_SPECIAL,
    ES_FLOW_PASSES,   /* it may output what its parts do */
    ES_FLOW_TESTS,    /* it only asks whether their outputs are true */
    ES_FLOW_COMPUTES, /* it makes a new value from them */
};

extern const struct es_syntax_traits {
    enum es_flow flow;
    bool is_term; /* in the grammar of every version of jq */
    bool is_step; /* its first question mark is part of the term */
} es_syntax_traits[ES_SYNTAX_KINDS];

struct es_syntax {
    enum es_syntax_kind kind;
    unsigned count;                 /* of its parts */
    unsigned question_marks;        /* after it */
    bool is_unportable;             /* some version of jq may refuse this spelling, or group it differently */
    struct es_syntax *first, *last; /* of its parts */
    struct es_syntax *next;         /* the following part of its parent */
    struct esdb_text name;          /* or the digits of a number, or a string as it is written between its quotes */
    struct esdb_text sign;          /* the binary operator before it */
    struct esdb_text text;          /* all of a term, without its last question marks */
};

/* Returns whether every version of jq allows the node where its grammar asks for a term. */
static inline bool es_syntax_is_term(const struct es_syntax *s) {
    return es_syntax_traits[s->kind].is_term && s->question_marks <= es_syntax_traits[s->kind].is_step;
}

/* Returns whether the node is a string without escapes, so that its name is its value. */
static inline bool es_syntax_is_plain_string(const struct es_syntax *s) {
    return s->kind == ES_SYNTAX_STRING && (s->name.len == 0 || !memchr(s->name.at, '\\', s->name.len));
}

/* Its texts point into the program. Some invalid programs are complete: only libjq judges them. */
struct es_syntax_tree {
    const struct es_syntax *root; /* never NULL; it holds what was read */
    bool
        is_complete; /* false: it is invalid or very large, imports modules or has an ambiguous comment, or memory is short */
    bool has_comments;                /* or carriage returns */
    const char *mistake, *mistake_at; /* why and where the parser gave up, if it can tell; otherwise NULL */
};

/* The nodes live in `memory`. Only chains of steps can nest more deeply than about a thousand levels. */
struct es_syntax_tree es_syntax_parse(struct esdb_text program, struct es_pool *memory);

#endif
