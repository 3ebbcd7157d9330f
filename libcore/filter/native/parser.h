/* parser.h: shared by the files that parse --select expressions; see parse.c for the grammar.
 * Functions that return a node return NULL on failure and set rc. */
#ifndef ES_FILTER_NATIVE_PARSER_H
#define ES_FILTER_NATIVE_PARSER_H

#include "libcore/filter/native/lexer.h"
#include "libcore/filter/native/node.h"

#define ES_BINDINGS_MAX 64

/* A variable that is in scope. */
struct es_binding {
    struct esdb_text name;
    const struct es_node *use; /* a literal or an ES_NODE_VARIABLE, which is copied wherever the name occurs */
};

struct es_parser {
    struct es_pool *memory;
    struct es_regex_engine *engine; /* or NULL */
    struct es_lexer lexer;
    struct es_token token; /* the next token */
    struct es_node *free_node, *nodes_end;
    struct esdb_error *err;
    int rc; /* if not 0, parsing has ended */
    int levels;
    struct es_node *guard;       /* the outermost chain up to an operand that failed, which is ES_UNSURE; or NULL */
    struct es_lexer after_guard; /* at that operand */
    const char *term_start, *term_end; /* the first token of the last complete term, and the token after it */
    struct es_node *argument;          /* what `f` stands for in the code of a built-in, until it is used */
    struct es_binding binding[ES_BINDINGS_MAX];
    unsigned binding_count, slot_count;
};

/* Definitely a syntax error. */
struct es_node *es_parser_fail(struct es_parser *s, const char *at, const char *what);

/* Not a known form. */
struct es_node *es_parser_leave_to_jq(struct es_parser *s);

void es_parser_next(struct es_parser *s);
bool es_parser_take(struct es_parser *s, enum es_token_kind kind); /* the same, if the next token is of this kind */
struct es_node *es_parser_new_node(struct es_parser *s, enum es_node_kind kind, struct es_node *child); /* never NULL */

/* A node with two children; NULL if parsing has ended. */
struct es_node *es_parser_pair(struct es_parser *s, enum es_node_kind kind, struct es_node *left,
                               struct es_node *right);

/* Return whether the next token is this word, and whether it is one of jq's own. */
bool es_parser_is_name(const struct es_parser *s, const char *name);
bool es_parser_is_keyword(const struct es_parser *s);

/* The next token can neither start an operand nor follow a complete expression; `closer`: the token expected here. */
struct es_node *es_parser_operand_is_missing(struct es_parser *s);
struct es_node *es_parser_operator_is_missing(struct es_parser *s, enum es_token_kind closer);

/* The rules of the grammar; scalars and terms are in term.c, and calls in call.c. */
struct es_node *es_parse_pipe(struct es_parser *s);
struct es_node *es_parse_operand(struct es_parser *s);
struct es_node *es_parse_scalar(struct es_parser *s);
struct es_node *es_parse_term(struct es_parser *s);
struct es_node *es_parse_call(struct es_parser *s);
struct es_node *es_parse_enclosed(struct es_parser *s); /* an expression in parentheses, after the opening one */

/* Returns true only if jq does not compute the node when it compiles. There it refuses a program for some results. */
bool es_node_is_computed_late(const struct es_node *n);

/* Applies a rule one level deeper. */
struct es_node *es_parse_nested(struct es_parser *s, struct es_node *(*rule)(struct es_parser *s));

#endif
