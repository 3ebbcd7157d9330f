/* node.h: a compiled predicate. */
#ifndef ES_FILTER_NATIVE_NODE_H
#define ES_FILTER_NATIVE_NODE_H

#include "libcore/base/pool.h"
#include "libcore/filter/native/json_value.h"
#include "libcore/filter/native/predicate.h"

/* Each has a row in node.c. The order means nothing. */
enum es_node_kind {
    ES_NODE_LITERAL,
    ES_NODE_DOT,
    ES_NODE_FIELD, /* a field of the event, when `.` is known to be the event */
    ES_NODE_PIPE,  /* child | child->next */
    ES_NODE_AND,   /* children */
    ES_NODE_OR,
    ES_NODE_COMPARE, /* child, child->next */
    ES_NODE_ALTERNATIVE,
    ES_NODE_NOT,
    ES_NODE_TYPE,
    ES_NODE_SELECT, /* child */
    ES_NODE_EMPTY,
    ES_NODE_IN, /* children: literals */
    ES_NODE_LENGTH,
    ES_NODE_CALL,       /* builtin, with child as its argument if it has one */
    ES_NODE_MEMBER,     /* child[value.text] */
    ES_NODE_INDEX,      /* child[value.integer] */
    ES_NODE_LOOKUP,     /* child[child->next] */
    ES_NODE_SLICE,      /* child[value.integer:slice_end] */
    ES_NODE_VARIABLE,   /* slot */
    ES_NODE_BIND,       /* child as slot | child->next */
    ES_NODE_IF,         /* children: the condition and both branches */
    ES_NODE_TRY,        /* child; if that fails, jq does the event */
    ES_NODE_COMMA,      /* children */
    ES_NODE_ITERATE,    /* child[] */
    ES_NODE_ARITHMETIC, /* child, child->next */
    ES_NODE_ANY,        /* any(child; child->next) */
    ES_NODE_ALL,
    ES_NODE_RECURSE,
    ES_NODE_ASSIGN, /* child, a path, gets a value from child->next */
    ES_NODE_DELETE, /* children: paths */
    ES_NODE_REGEX,  /* regex, with child as its replacement if it has one */
    ES_NODE_ARRAY,  /* [child] */
    ES_NODE_OBJECT, /* children: values, each with a key or after a child that computes one */
    ES_NODE_STRING, /* children: its literal and interpolated pieces */
    ES_NODE_CSV,    /* of `.`, or of [child] if there is one */
    ES_NODE_TSV,
    ES_NODE_KINDS
};

enum es_trait {
    ES_TRAIT_FAILS = 1,  /* it may fail or have no output, although its children do not */
    ES_TRAIT_WALKS = 2,  /* it may read all of a value */
    ES_TRAIT_PARSES = 4, /* it may parse JSON */
    ES_TRAIT_BUILDS = 8, /* build.c evaluates it */
    ES_TRAIT_LATE = 16,  /* jq never computes it when it compiles */
};

/* When a node has several outputs. Where it gets them otherwise, jq does the event. */
enum es_many { ES_MANY_NEVER = 1, ES_MANY_ALWAYS, ES_MANY_BY_ANY_CHILD, ES_MANY_BY_ONE_CHILD };

extern const struct es_node_traits {
    unsigned bits; /* enum es_trait */
    enum es_many many;
} es_node_traits[ES_NODE_KINDS];

/* The orders for which a comparison is true: bits 1 << enum es_order. */
enum {
    ES_COMPARE_EQ = 1 << ES_EQUAL,
    ES_COMPARE_NE = 1 << ES_LESS | 1 << ES_GREATER,
    ES_COMPARE_LT = 1 << ES_LESS,
    ES_COMPARE_LE = 1 << ES_LESS | 1 << ES_EQUAL,
    ES_COMPARE_GT = 1 << ES_GREATER,
    ES_COMPARE_GE = 1 << ES_GREATER | 1 << ES_EQUAL,
};

/* When a node may fail or have no output: bits. */
enum {
    ES_FAILS_BY_DATA = 1,     /* if data is neither an object, null nor absent */
    ES_FAILS_BY_METADATA = 2, /* the same for metadata */
    ES_FAILS = 4,             /* in other cases */
};

struct es_node {
    enum es_node_kind kind;
    unsigned char compare;      /* ES_COMPARE_... */
    unsigned char fails;        /* ES_FAILS_... */
    unsigned char fails_before; /* for a child of AND, OR: the same for those before it */
    bool parses;                /* false: only uses fields of the event that need no parsing */
    bool optional;              /* a path with `?`: no output instead of a failure */
    bool early;                 /* a child of AND, OR: worth evaluating before earlier ones */
    bool has_early;             /* one of its children is */
    bool is_searched;           /* == or != of a member of data or metadata, and a string */
    bool many;                  /* it may have several outputs */
    char sign;                  /* ES_NODE_ARITHMETIC: one of + - * / %; ES_NODE_ASSIGN: also = or | */
    bool is_key;                /* a child of ES_NODE_OBJECT that computes the key of the next */
    unsigned slot;              /* of a variable; each binding in a program has its own */
    int64_t slice_end;
    const struct es_builtin *builtin;
    const struct es_regex *regex;
    struct esdb_text key; /* a child of ES_NODE_OBJECT; it needs no escapes */
    enum es_field field;  /* ES_NODE_FIELD */
    struct es_node *child, *next;
    struct es_value value;
};

#define ES_SLOTS_MAX 16 /* variables that are not literals */

static inline bool es_node_has(const struct es_node *n, enum es_trait trait) {
    return es_node_traits[n->kind].bits & trait;
}

/* Returns true only if jq does not compute the node when it compiles. There it refuses a program for some results. */
bool es_node_is_computed_late(const struct es_node *n);

/* Returns whether a node is a literal string, whose decoded text is value.text. */
static inline bool es_node_is_text(const struct es_node *n) {
    return n->kind == ES_NODE_LITERAL && n->value.kind == ES_STRING && !n->value.stored;
}

/* Returns whether a node is `.`, or only takes members of it, as .a.b does, or .a[$key] if that is allowed. */
static inline bool es_node_is_path(const struct es_node *n, bool may_compute_keys) {
    while (n->kind == ES_NODE_MEMBER || (may_compute_keys && n->kind == ES_NODE_LOOKUP))
        n = n->child;
    return n->kind == ES_NODE_DOT;
}

/* Returns the first of the expressions that commas separate, or the only one. */
static inline struct es_node *es_node_list(struct es_node *n) {
    return n->kind == ES_NODE_COMMA ? n->child : n;
}

struct es_match; /* a node of match.c */

struct es_predicate {
    struct es_pool memory;  /* of all that follows */
    struct es_match *match; /* the root of --match; NULL: --select */
    struct es_node *root;   /* --select */
    size_t node_count;
    struct es_regex_engine *engine; /* NULL: regular expressions are left to jq */
    bool defers_parsed_integers;    /* see number.h */
};

/* Returns the condition of --select, without a select() around all of it. */
static inline const struct es_node *es_predicate_condition(const struct es_predicate *p) {
    return p->root->kind == ES_NODE_SELECT ? p->root->child : p->root;
}

/* Determines whether each node parses and when it can fail. Returns 0, or ESDB_END: it may be so expensive that jq, which
 * has a timeout, should evaluate it, or versions of jq differ in what its `try` catches. */
int es_predicate_plan(struct es_predicate *p);

/* Ends a compilation whose result so far is rc: hands p over, or closes it. */
int es_predicate_finish(struct es_predicate *p, int rc, struct es_predicate **out);

/* match.c */
bool es_match_eval(const struct es_match *root, const struct esdb_event *e);

#endif
