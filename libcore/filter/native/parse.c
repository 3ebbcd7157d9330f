/* parse.c: parses the common forms of jq expressions according to jq's grammar, in order of precedence:
 *
 *   pipe         = comma ["|" pipe] | term "as" $name "|" pipe
 *   comma        = alternative {"," alternative}
 *   alternative  = assignment ["//" alternative]
 *   assignment   = or [("=" | "|=" | "+=" | "-=" | "*=" | "/=" | "%=") or]
 *   or           = and {"or" and}
 *   and          = comparison {"and" comparison}
 *   comparison   = sum [("==" | "!=" | "<" | "<=" | ">" | ">=") sum]
 *   sum          = product {("+" | "-") product}
 *   product      = factor {("*" | "/" | "%") factor}
 *   factor       = operand ["?"] | "try" term ["catch" term] |
 *                  "if" pipe "then" pipe {"elif" pipe "then" pipe} "else" pipe "end"
 *   operand      = "-" number | term
 *   term         = primary {(.name | . "name" | "[" [pipe] "]" | "[" [integer] ":" [integer] "]") ["?"]} | ".."
 *   primary      = "." | .name | literal | string | $name | call | "(" pipe ")" | "[" pipe "]" | "{" members "}"
 *   members      = key [":" operand {"|" operand}] ["," members]
 *
 * Everything else is left to jq (ESDB_END). A syntax error is reported only if jq is certain to report one, too:
 * everything before it was understood, and no such token is possible there. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/utf8.h"
#include "libcore/filter/native/parser.h"
#include "libcore/filter/native/regex.h"

#define EXPRESSION_MAX (64u << 10) /* longer expressions are not common */
#define LEVELS_MAX 64              /* of parentheses, pipes and arithmetic; bounds the use of the stack */

/* Definitely a syntax error. */
struct es_node *es_parser_fail(struct es_parser *s, const char *at, const char *what) {
    if (s->rc == 0)
        s->rc = es_lexer_fail(&s->lexer, at, what, s->err);
    return NULL;
}

/* Not a known form. */
struct es_node *es_parser_leave_to_jq(struct es_parser *s) {
    if (s->rc == 0)
        s->rc = ESDB_END;
    return NULL;
}

/* Reads the name after a dollar sign. jq 1.6 does not allow keywords there. */
static void read_variable(struct es_parser *s) {
    const char *sign = s->lexer.at++;
    es_lexer_next(&s->lexer, &s->token);
    bool is_name = s->token.kind == ES_TOKEN_NAME && s->token.at == sign + 1 && !es_parser_is_keyword(s);
    s->token.kind = is_name ? ES_TOKEN_VARIABLE : ES_TOKEN_OTHER;
    s->token.at = sign;
}

void es_parser_next(struct es_parser *s) {
    es_lexer_next(&s->lexer, &s->token);
    if (s->token.kind != ES_TOKEN_OTHER)
        return;
    struct esdb_text rest = {s->token.at, (size_t)(s->lexer.end - s->token.at)};
    if (fmt_text_begins(rest, "$")) {
        read_variable(s);
    } else if (fmt_text_skip(&rest, "..")) {
        s->token.kind = ES_TOKEN_RECURSE;
        s->lexer.at = rest.at;
    }
}

bool es_parser_take(struct es_parser *s, enum es_token_kind kind) {
    if (s->token.kind != kind)
        return false;
    es_parser_next(s);
    return true;
}

struct es_node *es_parser_new_node(struct es_parser *s, enum es_node_kind kind, struct es_node *child) {
    struct es_node *n = s->free_node++;
    assert(n < s->nodes_end); /* no character stands for more than two nodes */
    *n = (struct es_node){.kind = kind, .child = child};
    return n;
}

/* ---- misplaced tokens ---- */

/* A token that is invalid anywhere, or that jq may know. */
static struct es_node *fail_or_leave(struct es_parser *s) {
    if (s->token.kind == ES_TOKEN_OPEN_STRING)
        return es_parser_fail(s, s->token.at, "unterminated string");
    if (s->token.kind == ES_TOKEN_NO_CHARACTER)
        return es_parser_fail(s, s->token.at, "unknown operator");
    return es_parser_leave_to_jq(s);
}

struct es_node *es_parser_operand_is_missing(struct es_parser *s) {
    switch (s->token.kind) {
    case ES_TOKEN_END:
    case ES_TOKEN_CLOSE:
    case ES_TOKEN_BRACKET_CLOSE:
    case ES_TOKEN_BRACE_CLOSE:
    case ES_TOKEN_PIPE:
    case ES_TOKEN_COMMA:
    case ES_TOKEN_ALTERNATIVE:
    case ES_TOKEN_OPERATOR:
    case ES_TOKEN_PLUS:
    case ES_TOKEN_PRODUCT:
    case ES_TOKEN_SEMICOLON:
    case ES_TOKEN_COLON:
    case ES_TOKEN_COMPARISON:
        return es_parser_fail(s, s->token.at, "missing value");
    default:
        return fail_or_leave(s);
    }
}

bool es_parser_is_name(const struct es_parser *s, const char *name) {
    return s->token.kind == ES_TOKEN_NAME && fmt_text_is(s->token.text, name);
}

bool es_parser_is_keyword(const struct es_parser *s) {
    static const char *const keywords[] = {"and",     "or",     "as",      "if",      "then",  "elif",  "else",
                                           "end",     "reduce", "foreach", "try",     "catch", "label", "import",
                                           "include", "def",    "module",  "__loc__", "break"};

    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++)
        if (es_parser_is_name(s, keywords[i]))
            return true;
    return false;
}

/* The token after a complete expression is not one of its operators. `closer`: the token expected here. */
struct es_node *es_parser_operator_is_missing(struct es_parser *s, enum es_token_kind closer) {
    switch (s->token.kind) {
    case ES_TOKEN_END:
        return es_parser_fail(s, s->token.at, closer == ES_TOKEN_CLOSE ? "missing ')'" : "missing ']'");
    case ES_TOKEN_CLOSE:
    case ES_TOKEN_BRACKET_CLOSE:
    case ES_TOKEN_BRACE_CLOSE:
        return es_parser_fail(s, s->token.at, "unmatched closing bracket");
    case ES_TOKEN_NAME:
        if (es_parser_is_keyword(s))
            return es_parser_leave_to_jq(s);
        /* fall through */
    case ES_TOKEN_NUMBER:
    case ES_TOKEN_STRING:
    case ES_TOKEN_OPEN:
    case ES_TOKEN_BRACE:
        return es_parser_fail(s, s->token.at, "missing operator");
    case ES_TOKEN_COMPARISON:
        return es_parser_fail(s, s->token.at, "comparisons cannot be chained");
    default:
        return fail_or_leave(s);
    }
}

/* ---- operators ---- */

struct es_node *es_parse_operand(struct es_parser *s) {
    struct es_node *n;

    if (s->token.kind == ES_TOKEN_MINUS) {
        n = es_parse_scalar(s);
        /* A minus applies to all steps and factors that follow, and its operand must not be a string: left to jq. */
        if (s->token.kind == ES_TOKEN_FIELD || s->token.kind == ES_TOKEN_DOT || s->token.kind == ES_TOKEN_BRACKET ||
            s->token.kind == ES_TOKEN_QUESTION || s->token.kind == ES_TOKEN_PRODUCT)
            return es_parser_leave_to_jq(s);
    } else {
        n = es_parse_term(s);
    }
    if (s->rc == 0 && (s->token.kind == ES_TOKEN_PIECE || s->token.kind == ES_TOKEN_OTHER))
        return es_parser_leave_to_jq(s);
    return n;
}

struct es_node *es_parser_pair(struct es_parser *s, enum es_node_kind kind, struct es_node *left,
                               struct es_node *right) {
    if (s->rc != 0)
        return NULL;
    left->next = right;
    return es_parser_new_node(s, kind, left);
}

bool es_node_is_computed_late(const struct es_node *n) {
    if (n->kind == ES_NODE_ARITHMETIC && (n->child->kind == ES_NODE_DOT || n->child->next->kind == ES_NODE_DOT))
        return true;
    if (n->kind == ES_NODE_ARITHMETIC || n->kind == ES_NODE_PIPE)
        return es_node_is_computed_late(n->child) || es_node_is_computed_late(n->child->next);
    return (n->kind >= ES_NODE_LENGTH && n->kind <= ES_NODE_VARIABLE) || n->kind == ES_NODE_ITERATE ||
           n->kind == ES_NODE_ALTERNATIVE || n->kind == ES_NODE_STRING;
}

static bool take_word(struct es_parser *s, const char *word) {
    return s->rc == 0 && es_parser_is_name(s, word) && es_parser_take(s, ES_TOKEN_NAME);
}

/* After `if` or `elif`. jq 1.6 requires the `else`. */
static struct es_node *parse_if(struct es_parser *s) {
    struct es_node *condition = es_parse_pipe(s);
    if (!take_word(s, "then"))
        return es_parser_leave_to_jq(s);
    struct es_node *branch = es_parse_pipe(s);
    if (take_word(s, "elif")) {
        branch->next = es_parse_nested(s, parse_if);
    } else {
        if (!take_word(s, "else"))
            return es_parser_leave_to_jq(s);
        branch->next = es_parse_pipe(s);
        if (!take_word(s, "end"))
            return es_parser_leave_to_jq(s);
    }
    return es_parser_pair(s, ES_NODE_IF, condition, branch);
}

/* After `try`. The handler is only checked, since jq does the events that fail. */
static struct es_node *parse_try(struct es_parser *s) {
    struct es_node *body = es_parse_term(s);
    if (take_word(s, "catch"))
        es_parse_term(s);
    return es_parser_new_node(s, ES_NODE_TRY, body);
}

static struct es_node *parse_factor(struct es_parser *s) {
    if (take_word(s, "if"))
        return es_parse_nested(s, parse_if);
    if (take_word(s, "try"))
        return es_parse_nested(s, parse_try);
    struct es_node *n = es_parse_operand(s);
    return s->rc == 0 && es_parser_take(s, ES_TOKEN_QUESTION) ? es_parser_new_node(s, ES_NODE_TRY, n) : n;
}

static bool is_arithmetic(const struct es_parser *s, bool is_sum) {
    return is_sum ? s->token.kind == ES_TOKEN_PLUS || s->token.kind == ES_TOKEN_MINUS
                  : s->token.kind == ES_TOKEN_PRODUCT;
}

/* A sum or a product. */
static struct es_node *parse_arithmetic(struct es_parser *s, bool is_sum) {
    struct es_node *n = is_sum ? parse_arithmetic(s, false) : parse_factor(s);
    int levels = s->levels;

    while (s->rc == 0 && is_arithmetic(s, is_sum)) {
        char sign = *s->token.at;

        if (++s->levels > LEVELS_MAX)
            return es_parser_leave_to_jq(s);
        es_parser_next(s);
        n = es_parser_pair(s, ES_NODE_ARITHMETIC, n, is_sum ? parse_arithmetic(s, false) : parse_factor(s));
        if (!n)
            return NULL;
        n->sign = sign;
        /* jq 1.6 divides constants when it compiles, and refuses the program if the result is infinite. */
        if (sign == '/' && !es_node_is_computed_late(n))
            return es_parser_leave_to_jq(s);
    }
    s->levels = levels;
    return n;
}

/* Returns the orders for which the comparison with this sign is true. */
static unsigned char orders_of(const char *sign) {
    if (*sign == '<')
        return sign[1] == '=' ? ES_COMPARE_LE : ES_COMPARE_LT;
    if (*sign == '>')
        return sign[1] == '=' ? ES_COMPARE_GE : ES_COMPARE_GT;
    return *sign == '=' ? ES_COMPARE_EQ : ES_COMPARE_NE;
}

static struct es_node *parse_comparison(struct es_parser *s) {
    struct es_node *left = parse_arithmetic(s, true), *n;
    const char *sign = s->token.at;

    if (s->rc != 0 || !es_parser_take(s, ES_TOKEN_COMPARISON))
        return left;
    n = es_parser_pair(s, ES_NODE_COMPARE, left, parse_arithmetic(s, true));
    if (n)
        n->compare = orders_of(sign);
    return n;
}

/* One operand of `and` or `or`, or a chain of them. */
static struct es_node *parse_chain(struct es_parser *s, enum es_node_kind kind) {
    struct es_node *first = NULL, **last = &first;
    bool is_outermost = s->levels == 0;
    struct es_lexer rest = s->lexer;

    for (;;) {
        *last = kind == ES_NODE_AND ? parse_comparison(s) : parse_chain(s, ES_NODE_AND);
        if (s->rc != 0 || !es_parser_is_name(s, kind == ES_NODE_AND ? "and" : "or"))
            break;
        last = &(*last)->next;
        rest = s->lexer;
        es_parser_next(s);
    }
    if (s->rc != 0 && is_outermost && last != &first) {
        *last = es_parser_new_node(s, ES_NODE_LITERAL, NULL);
        (*last)->value.kind = ES_UNSURE;
        s->guard = es_parser_new_node(s, kind, first);
        s->after_guard = rest;
    }
    if (s->rc != 0)
        return NULL;
    return last == &first ? first : es_parser_new_node(s, kind, first);
}

static struct es_node *parse_assignment(struct es_parser *s) {
    struct es_node *path = parse_chain(s, ES_NODE_OR);
    const char *sign = s->token.at;
    if (s->rc != 0 || !es_parser_take(s, ES_TOKEN_OPERATOR))
        return path;
    if (!es_node_is_path(path) || (sign[0] == '/' && sign[1] == '/'))
        return es_parser_leave_to_jq(s);
    struct es_node *n = es_parser_pair(s, ES_NODE_ASSIGN, path, parse_chain(s, ES_NODE_OR));
    if (n)
        n->sign = *sign;
    return n;
}

static struct es_node *parse_alternative(struct es_parser *s) {
    struct es_node *left = parse_assignment(s);
    if (s->rc != 0 || !es_parser_take(s, ES_TOKEN_ALTERNATIVE))
        return left;
    return es_parser_pair(s, ES_NODE_ALTERNATIVE, left, es_parse_nested(s, parse_alternative));
}

static struct es_node *parse_comma(struct es_parser *s) {
    struct es_node *first = parse_alternative(s), *last = first;
    while (s->rc == 0 && es_parser_take(s, ES_TOKEN_COMMA)) {
        last->next = parse_alternative(s);
        last = last->next;
    }
    return s->rc != 0 || last == first ? last : es_parser_new_node(s, ES_NODE_COMMA, first);
}

/* Takes `as $name |` after an expression that began at `start`, and brings the variable into scope. The expression must be
 * one term, since versions of jq differ in how much of a longer one they bind. Returns the variable's node, or NULL. */
static const struct es_node *take_binding(struct es_parser *s, const char *start, const struct es_node *source) {
    if (s->term_start != start || s->term_end != s->token.at || !take_word(s, "as"))
        return NULL;
    struct esdb_text name = s->token.text;
    if (!es_parser_take(s, ES_TOKEN_VARIABLE) || !es_parser_take(s, ES_TOKEN_PIPE) ||
        s->binding_count == ES_BINDINGS_MAX || s->slot_count == ES_SLOTS_MAX)
        return es_parser_leave_to_jq(s);
    const struct es_node *use = source;
    if (source->kind != ES_NODE_LITERAL) {
        struct es_node *variable = es_parser_new_node(s, ES_NODE_VARIABLE, NULL);
        variable->slot = s->slot_count++;
        use = variable;
    }
    s->binding[s->binding_count++] = (struct es_binding){name, use};
    return use;
}

/* Parses the scope of a variable. A literal is put where its name occurs, and so costs nothing for each event. */
static struct es_node *parse_scope(struct es_parser *s, struct es_node *source, const struct es_node *variable) {
    struct es_node *body = es_parse_pipe(s);
    s->binding_count--;
    if (variable->kind == ES_NODE_LITERAL)
        return body;
    struct es_node *n = es_parser_pair(s, ES_NODE_BIND, source, body);
    if (n)
        n->slot = variable->slot;
    return n;
}

static struct es_node *parse_pipe(struct es_parser *s) {
    const char *start = s->token.at;
    struct es_node *left = parse_comma(s);
    const struct es_node *variable = take_binding(s, start, left);
    if (variable)
        return parse_scope(s, left, variable);
    if (s->rc != 0 || !es_parser_take(s, ES_TOKEN_PIPE))
        return left;
    return es_parser_pair(s, ES_NODE_PIPE, left, es_parse_pipe(s));
}

struct es_node *es_parse_nested(struct es_parser *s, struct es_node *(*rule)(struct es_parser *s)) {
    if (++s->levels > LEVELS_MAX)
        return es_parser_leave_to_jq(s);
    struct es_node *n = rule(s);
    s->levels--;
    return s->rc == 0 ? n : NULL;
}

struct es_node *es_parse_pipe(struct es_parser *s) {
    return es_parse_nested(s, parse_pipe);
}

/* ---- guards ----
 *
 * In `.event_type == "Paid" and (.data.note | test("^a+"))` the left side decides if it is false, since jq would then not
 * evaluate the right side either. `or` is the same with true. An event costs about 60,000 instructions in jq, and 1,500
 * here. This requires that the whole expression is that chain, and not the operand of a pipe, comma, `//`, assignment,
 * `as` or other keyword. Only bindings of literals may come before it. */

static bool may_be_in_chain(const struct es_parser *s) {
    enum es_token_kind kind = s->token.kind;

    if (es_parser_is_keyword(s))
        return es_parser_is_name(s, "and") || (es_parser_is_name(s, "or") && s->guard->kind == ES_NODE_OR);
    return kind != ES_TOKEN_PIPE && kind != ES_TOKEN_COMMA && kind != ES_TOKEN_ALTERNATIVE && kind != ES_TOKEN_OPERATOR;
}

static bool is_rest_of_chain(struct es_parser *s) {
    int depth = 0;

    s->lexer = s->after_guard;
    for (es_parser_next(s); s->token.kind != ES_TOKEN_END && depth >= 0; es_parser_next(s)) {
        char first = *s->token.at;

        if (s->token.kind > ES_TOKEN_OPERATOR || s->token.kind == ES_TOKEN_PIECE)
            return false;
        else if (depth == 0 && !may_be_in_chain(s))
            return false;
        depth += (strchr("([{", first) != NULL) - (strchr(")]}", first) != NULL);
    }
    return depth == 0;
}

/* ---- whole expressions ---- */

/* Copies the expression into an empty predicate, parses it with the rule, and plans it. */
static int compile(struct esdb_text expr, struct es_node *(*rule)(struct es_parser *s), struct es_predicate *p,
                   struct esdb_error *err) {
    if (expr.len == 0 || expr.len > EXPRESSION_MAX || !fmt_utf8_valid(expr.at, expr.len, NULL))
        return ESDB_END;
    char *copy = es_pool_alloc(&p->memory, 2 * expr.len); /* and room for decoded strings */
    struct es_node *nodes = es_pool_alloc(&p->memory, (2 * expr.len + 1) * sizeof *nodes);
    if (!copy || !nodes)
        return -ENOMEM;
    char *end = mempcpy(copy, expr.at, expr.len);
    struct es_parser s = {.memory = &p->memory,
                          .engine = p->engine,
                          .lexer = {copy, copy, end, end},
                          .free_node = nodes,
                          .nodes_end = nodes + 2 * expr.len + 1,
                          .err = err};
    es_parser_next(&s);
    if (s.token.kind == ES_TOKEN_END)
        return ESDB_END;
    p->root = rule(&s);
    if (s.rc == 0 && s.token.kind != ES_TOKEN_END)
        es_parser_operator_is_missing(&s, ES_TOKEN_END);
    return s.rc != 0 ? s.rc : es_predicate_plan(p);
}

int es_predicate_compile(struct esdb_text expr, struct es_predicate **out, struct esdb_error *err) {
    struct es_predicate *p = calloc(1, sizeof *p);

    return es_predicate_finish(p, p ? compile(expr, es_parse_pipe, p, err) : -ENOMEM, out);
}

int es_predicate_compile_with(struct esdb_text expr, struct es_regex_engine *engine, struct es_predicate **out) {
    struct es_predicate *p = calloc(1, sizeof *p);

    if (p)
        p->engine = engine;
    return es_predicate_finish(p, p ? compile(expr, es_parse_pipe, p, NULL) : -ENOMEM, out);
}

static struct es_node *parse_guard(struct es_parser *s) {
    const struct es_node *variable;
    do {
        const char *start = s->token.at;
        variable = take_binding(s, start, parse_chain(s, ES_NODE_OR));
    } while (variable && variable->kind == ES_NODE_LITERAL);
    s->rc = s->guard && is_rest_of_chain(s) ? 0 : ESDB_END;
    return s->guard;
}

int es_predicate_compile_guard(struct esdb_text expr, struct es_predicate **out) {
    struct es_predicate *p = calloc(1, sizeof *p);

    return es_predicate_finish(p, p ? compile(expr, parse_guard, p, NULL) : -ENOMEM, out);
}
