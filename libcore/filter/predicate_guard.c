/* predicate_guard.c: evaluates the beginning of expressions that are left to jq. In `.event_type == "Paid" and (.data |
 * any(. > 1))` the left side decides if it is false, since jq would then not evaluate the right side either. `or` is
 * the same with true. An event costs about 60,000 instructions in jq, and 1,500 here.
 *
 * This requires that the whole expression is a chain of `and` (or of `or`). Outside of parentheses there must be no
 * pipe, comma, `//`, assignment, `as` or other keyword, because the chain would then be its operand. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/filter/predicate_parser.h"

/* Returns one past the string that begins at p; NULL: it is not terminated, or contains an expression. */
static const char *skip_string(const char *p, const char *end) {
    for (p++; p < end && *p != '"'; p++)
        if (*p == '\\' && (++p == end || *p == '('))
            return NULL;
    return p < end ? p + 1 : NULL;
}

/* Returns whether this word is allowed outside of parentheses. */
static bool is_harmless(struct esdb_text word, bool may_have_or) {
    static const char *const harmful[] = {"as",  "def",   "if",    "then",    "elif",   "else",  "end",     "reduce",
                                          "try", "catch", "label", "foreach", "import", "break", "include", "module"};

    if (fmt_text_is(word, "or"))
        return may_have_or;
    for (size_t i = 0; i < sizeof harmful / sizeof *harmful; i++)
        if (fmt_text_is(word, harmful[i]))
            return false;
    return true;
}

/* Returns one past the operator, white space or word at p, outside of parentheses; NULL: it may not be part of a chain. */
static const char *skip_plain(const char *p, const char *end, bool may_have_or) {
    const char *q = p;
    char next = p + 1 < end ? p[1] : '\0';

    if (fmt_is_digit(*p)) {
        while (q < end && fmt_is_digit(*q))
            q++;
        return end - q > 1 && *q == '.' && fmt_is_digit(q[1]) ? q + 2 : q;
    }
    if (es_is_name(*p)) {
        while (q < end && es_is_name(*q))
            q++;
        return is_harmless((struct esdb_text){p, (size_t)(q - p)}, may_have_or) ? q : NULL;
    }
    switch (*p) {
    case '.': /* a name after a dot is not a keyword */
        if (next == '.' || fmt_is_digit(next))
            return NULL;
        for (q++; q < end && es_is_name(*q); q++)
            ;
        return q;
    case '=':
    case '!':
        return next == '=' ? p + 2 : NULL;
    case '<':
    case '>':
        return next == '=' ? p + 2 : p + 1;
    case '+':
    case '-':
    case '*':
    case '%':
    case '/':
        return next == '=' || next == '/' ? NULL : p + 1;
    case ' ':
    case '\t':
    case '\n':
    case '?':
        return p + 1;
    default:
        return NULL;
    }
}

/* Returns whether the text from p, after the word `and` (or `or`), to end is the rest of that chain. */
static bool is_rest_of_chain(const char *p, const char *end, bool may_have_or) {
    size_t depth = 0;

    while (p && p < end) {
        if (*p == '#')
            return false; /* a comment, in which quotes and parentheses have no meaning */
        if (*p == '"') {
            p = skip_string(p, end);
        } else if (strchr("([{", *p)) {
            depth++;
            p++;
        } else if (strchr(")]}", *p)) {
            if (depth-- == 0)
                return false;
            p++;
        } else {
            p = depth > 0 ? p + 1 : skip_plain(p, end, may_have_or);
        }
    }
    return p && depth == 0;
}

/* Parses the chain before the part that is left to jq. NULL: none. */
static struct es_node *parse_guard(struct es_parser *s, bool *is_or, const char **rest) {
    struct es_node *first = es_parse_comparison(s);

    if (s->rc != 0)
        return NULL;
    *is_or = false;
    if (es_parser_is_name(s, "and")) {
        first = es_parse_chain(s, ES_NODE_AND, first, rest);
        if (*rest)
            return first;
    }
    if (!es_parser_is_name(s, "or"))
        return NULL;
    *is_or = true;
    first = es_parse_chain(s, ES_NODE_OR, first, rest);
    return *rest ? first : NULL;
}

int es_predicate_compile_guard(struct esdb_text expr, struct es_predicate **out, bool *decides_yes) {
    struct es_predicate *p = calloc(1, sizeof *p);
    const char *rest;
    struct es_parser s;
    int rc = p ? es_parser_init(&s, p, expr, NULL) : -ENOMEM;

    if (rc == 0) {
        p->root = parse_guard(&s, decides_yes, &rest);
        /* The parser may overwrite operators in its copy, so the rest is examined in the original. */
        if (!p->root || !is_rest_of_chain(expr.at + (rest - s.lexer.start), expr.at + expr.len, *decides_yes))
            rc = ESDB_END;
    }
    return es_predicate_finish(p, rc, out);
}
