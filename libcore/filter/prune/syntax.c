/* syntax.c: a recursive descent parser. When it gives up, it moves to the end of the text, where nothing matches any more. All
 * functions then return by themselves, and only es_syntax_parse() has to check. */
#include "libcore/filter/prune/syntax.h"

#include "format/text/compare.h"
#include "format/text/utf8.h"
#include "libcore/filter/native/path.h"

#define DEPTH_MAX 200u    /* bounds the stack */
#define NODES_MAX 100000u /* bounds the memory, and still allows long lists of literals */

struct parser {
    const char *at, *end;
    struct es_pool *memory;
    unsigned depth, nodes;
    const struct es_syntax *last_term;
    bool has_given_up;
    struct es_syntax spare; /* stands for the nodes that could not be made */
};

typedef struct es_syntax *parse_function(struct parser *p);
static parse_function parse_pipe, parse_alternatives, parse_operand, parse_pattern;

static struct es_syntax *give_up(struct parser *p) {
    p->has_given_up = true;
    p->at = p->end;
    return &p->spare;
}

/* Every recursion passes through here. */
static struct es_syntax *descend(struct parser *p, parse_function *parse) {
    if (p->depth == DEPTH_MAX)
        return give_up(p);
    p->depth++;
    struct es_syntax *node = parse(p);
    p->depth--;
    return node;
}

/* ---- nodes ---- */

static struct es_syntax *make(struct parser *p, enum es_syntax_kind kind) {
    struct es_syntax *node = p->nodes++ < NODES_MAX ? es_pool_alloc(p->memory, sizeof *node) : NULL;
    if (!node)
        return give_up(p);
    node->kind = kind;
    return node;
}

static struct es_syntax *make_named(struct parser *p, enum es_syntax_kind kind, struct esdb_text name) {
    struct es_syntax *node = make(p, kind);
    node->name = name;
    return node;
}

static struct es_syntax *add(struct es_syntax *node, struct es_syntax *part) {
    if (node->last)
        node->last->next = part;
    else
        node->first = part;
    node->last = part;
    node->count++;
    return node;
}

static struct es_syntax *wrap(struct parser *p, enum es_syntax_kind kind, struct es_syntax *part) {
    return add(make(p, kind), part);
}

static struct es_syntax *make_index(struct parser *p, struct es_syntax *container, struct es_syntax *key) {
    return add(wrap(p, ES_SYNTAX_INDEX, container), key);
}

/* ---- tokens ---- */

static char peek(const struct parser *p, size_t ahead) {
    return (size_t)(p->end - p->at) > ahead ? p->at[ahead] : '\0';
}

static bool is_among(char c, const char *characters) {
    return c != '\0' && strchr(characters, c);
}

static bool begins_name(char c) {
    return es_is_name(c) && !fmt_is_digit(c);
}

/* Versions of jq disagree on whether a final backslash continues a comment, and whether a carriage return ends it. */
static void skip_comment(struct parser *p) {
    while (p->at < p->end && !is_among(*p->at, "\r\n"))
        p->at++;
    if (p->at[-1] == '\\' || (peek(p, 0) == '\r' && peek(p, 1) != '\n'))
        give_up(p);
}

/* Moves to the next token, and returns its first character. */
static char upcoming(struct parser *p) {
    while (is_among(peek(p, 0), " \t\r\n#"))
        if (*p->at++ == '#')
            skip_comment(p);
    return peek(p, 0);
}

/* Takes a keyword or a sign, unless it is only the beginning of a longer one. */
static bool take(struct parser *p, const char *token) {
    size_t len = strlen(token);
    if (upcoming(p) != *token || !fmt_text_begins((struct esdb_text){p->at, (size_t)(p->end - p->at)}, token))
        return false;
    char last = token[len - 1], following = peek(p, len);
    if (es_is_name(last) && es_is_name(following))
        return false;
    if ((following == '=' && is_among(last, "|+-*/%<>=")) || (following == '/' && last == '/'))
        return false;
    p->at += len;
    return true;
}

static bool take_any(struct parser *p, const char *const *tokens) {
    while (*tokens && !take(p, *tokens))
        tokens++;
    return *tokens != NULL;
}

static void expect(struct parser *p, const char *token) {
    if (!take(p, token))
        give_up(p);
}

static struct esdb_text take_name(struct parser *p) {
    if (!begins_name(upcoming(p)))
        give_up(p);
    const char *first = p->at;
    while (es_is_name(peek(p, 0)))
        p->at++;
    return (struct esdb_text){first, (size_t)(p->at - first)};
}

/* ---- terms ---- */

static struct es_syntax *parse_until(struct parser *p, const char *closer) {
    struct es_syntax *node = parse_pipe(p);
    expect(p, closer);
    return node;
}

static struct es_syntax *parse_number(struct parser *p) {
    while (is_among(peek(p, 0), "0123456789."))
        p->at++;
    if (is_among(peek(p, 0), "eE") && is_among(peek(p, 1), "0123456789+-"))
        p->at += 2;
    while (fmt_is_digit(peek(p, 0)))
        p->at++;
    return begins_name(peek(p, 0)) ? give_up(p) : make(p, ES_SYNTAX_NUMBER);
}

static struct es_syntax *parse_string(struct parser *p) {
    struct es_syntax *node = make(p, ES_SYNTAX_STRING);
    expect(p, "\"");
    const char *first = p->at;
    while (p->at < p->end && *p->at != '"') {
        if (*p->at++ != '\\' || p->at == p->end)
            continue;
        node->kind = ES_SYNTAX_COMPUTE;
        if (*p->at++ == '(')
            add(node, parse_until(p, ")"));
    }
    node->name = (struct esdb_text){first, (size_t)(p->at - first)};
    expect(p, "\"");
    return node;
}

static struct es_syntax *parse_variable(struct parser *p) {
    return make_named(p, ES_SYNTAX_VARIABLE, take_name(p));
}

/* A name or a string. */
static struct es_syntax *parse_key(struct parser *p) {
    return upcoming(p) == '"' ? parse_string(p) : make_named(p, ES_SYNTAX_STRING, take_name(p));
}

static struct es_syntax *parse_recursion(struct parser *p) {
    return wrap(p, ES_SYNTAX_COMPUTE, make(p, ES_SYNTAX_INPUT));
}

static struct es_syntax *parse_format(struct parser *p) {
    take_name(p);
    return wrap(p, ES_SYNTAX_COMPUTE, upcoming(p) == '"' ? parse_string(p) : make(p, ES_SYNTAX_INPUT));
}

static struct es_syntax *parse_group(struct parser *p) {
    return wrap(p, ES_SYNTAX_CHOICE, parse_until(p, ")"));
}

static struct es_syntax *parse_constant(struct parser *p) {
    return make(p, ES_SYNTAX_COMPUTE);
}

static struct es_syntax *parse_array(struct parser *p) {
    return take(p, "]") ? parse_constant(p) : wrap(p, ES_SYNTAX_COMPUTE, parse_until(p, "]"));
}

/* Parses operands with operators between them. A single operand is returned as it is. */
static struct es_syntax *parse_chain(struct parser *p, enum es_syntax_kind kind, const char *const *operators,
                                     parse_function *parse) {
    struct es_syntax *first = parse(p), *node = NULL;
    while (take_any(p, operators)) {
        if (!node)
            node = wrap(p, kind, first);
        add(node, parse(p));
    }
    return node ? node : first;
}
#define OPERATORS(...) ((const char *const[]){__VA_ARGS__, NULL})

static void parse_member(struct parser *p, struct es_syntax *object) {
    struct es_syntax *key;
    if (take(p, "$"))
        key = parse_variable(p);
    else if (take(p, "("))
        key = parse_group(p);
    else if (take(p, "@"))
        key = parse_format(p);
    else
        key = parse_key(p);
    if (take(p, ":")) {
        add(object, key);
        add(object, parse_chain(p, ES_SYNTAX_PIPE, OPERATORS("|"), parse_alternatives));
    } else if (key->kind == ES_SYNTAX_VARIABLE) {
        add(object, key);
    } else {
        add(object, make_index(p, make(p, ES_SYNTAX_INPUT), key));
    }
}

static struct es_syntax *parse_object(struct parser *p) {
    struct es_syntax *node = make(p, ES_SYNTAX_COMPUTE);
    for (bool more = true; more && upcoming(p) != '}'; more = take(p, ","))
        parse_member(p, node);
    expect(p, "}");
    return node;
}

static struct es_syntax *parse_if(struct parser *p) {
    struct es_syntax *node = make(p, ES_SYNTAX_IF);
    do {
        add(node, parse_until(p, "then"));
        add(node, parse_pipe(p));
    } while (take(p, "elif"));
    add(node, take(p, "else") ? parse_pipe(p) : make(p, ES_SYNTAX_INPUT));
    expect(p, "end");
    return node;
}

static struct es_syntax *parse_patterns(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_PATTERNS, OPERATORS("?//"), parse_pattern);
}

static struct es_syntax *parse_loop(struct parser *p) {
    struct es_syntax *node = wrap(p, ES_SYNTAX_LOOP, parse_alternatives(p));
    expect(p, "as");
    add(node, parse_patterns(p));
    expect(p, "(");
    add(node, parse_until(p, ";"));
    add(node, parse_pipe(p));
    if (take(p, ";"))
        add(node, parse_pipe(p));
    expect(p, ")");
    return node;
}

static struct es_syntax *parse_break(struct parser *p) {
    expect(p, "$");
    take_name(p);
    return parse_constant(p);
}

static struct es_syntax *parse_call(struct parser *p) {
    struct es_syntax *node = make_named(p, ES_SYNTAX_CALL, take_name(p));
    if (take(p, "(")) {
        do
            add(node, parse_pipe(p));
        while (take(p, ";"));
        expect(p, ")");
    }
    node->end = p->at;
    return node;
}

/* Each function parses what follows its token. */
static const struct {
    const char *token;
    parse_function *parse;
} openers[] = {
    {"..", parse_recursion},   {"$", parse_variable},  {"@", parse_format},      {"(", parse_group},
    {"[", parse_array},        {"{", parse_object},    {"if", parse_if},         {"reduce", parse_loop},
    {"foreach", parse_loop},   {"break", parse_break}, {"null", parse_constant}, {"true", parse_constant},
    {"false", parse_constant},
};

/* After a dot. White space may come before a string, but a name after white space is a keyword, as in `. and true`. */
static bool key_follows(struct parser *p) {
    return begins_name(peek(p, 0)) || upcoming(p) == '"';
}

static struct es_syntax *parse_primary(struct parser *p) {
    for (size_t i = 0; i < sizeof openers / sizeof *openers; i++)
        if (take(p, openers[i].token))
            return openers[i].parse(p);
    char c = upcoming(p);
    if (c == '"')
        return parse_string(p);
    if (fmt_is_digit(c) || (c == '.' && fmt_is_digit(peek(p, 1))))
        return parse_number(p);
    if (!take(p, "."))
        return parse_call(p);
    struct es_syntax *input = make(p, ES_SYNTAX_INPUT);
    return key_follows(p) ? make_index(p, input, parse_key(p)) : input;
}

static struct es_syntax *parse_subscript(struct parser *p, struct es_syntax *container) {
    if (take(p, "]"))
        return wrap(p, ES_SYNTAX_ITERATE, container);
    struct es_syntax *node = make_index(p, container, upcoming(p) == ':' ? parse_constant(p) : parse_pipe(p));
    if (take(p, ":")) {
        node->kind = ES_SYNTAX_COMPUTE;
        if (upcoming(p) != ']')
            add(node, parse_pipe(p));
    }
    expect(p, "]");
    return node;
}

/* A question mark only drops errors, so it needs no node. */
static struct es_syntax *parse_term(struct parser *p) {
    struct es_syntax *node = parse_primary(p);
    for (;;) {
        bool has_dot = take(p, ".");
        if (has_dot && key_follows(p))
            node = make_index(p, node, parse_key(p));
        else if (take(p, "["))
            node = parse_subscript(p, node);
        else if (has_dot)
            return give_up(p);
        else if (!take(p, "?"))
            break;
    }
    p->last_term = node;
    return node;
}

/* ---- patterns ---- */

static struct es_syntax *parse_member_pattern(struct parser *p) {
    struct es_syntax *key = take(p, "$") ? parse_variable(p) : parse_key(p);
    if (key->kind == ES_SYNTAX_COMPUTE)
        return give_up(p);
    struct es_syntax *node = make_named(p, ES_SYNTAX_MEMBER_PATTERN, key->name);
    if (key->kind == ES_SYNTAX_VARIABLE)
        add(node, key);
    if (take(p, ":"))
        add(node, parse_pattern(p));
    return node;
}

static struct es_syntax *parse_pattern(struct parser *p) {
    if (take(p, "$"))
        return parse_variable(p);
    bool is_array = take(p, "[");
    if (!is_array && !take(p, "{"))
        return give_up(p);
    struct es_syntax *node = make(p, is_array ? ES_SYNTAX_ELEMENT_PATTERN : ES_SYNTAX_PATTERNS);
    do
        add(node, descend(p, is_array ? parse_pattern : parse_member_pattern));
    while (take(p, ","));
    expect(p, is_array ? "]" : "}");
    return node;
}

/* ---- operators, from the one that binds most tightly ---- */

static struct es_syntax *parse_prefixed(struct parser *p) {
    if (take(p, "-")) {
        struct es_syntax *operand = parse_operand(p);
        return operand->kind == ES_SYNTAX_NUMBER ? make(p, ES_SYNTAX_NUMBER) : wrap(p, ES_SYNTAX_COMPUTE, operand);
    }
    if (!take(p, "try"))
        return parse_term(p);
    struct es_syntax *node = wrap(p, ES_SYNTAX_TRY, parse_operand(p));
    return take(p, "catch") ? add(node, parse_operand(p)) : node;
}

static struct es_syntax *parse_operand(struct parser *p) {
    return descend(p, parse_prefixed);
}

/* All of these read both of their operands, so the precedence among them makes no difference. */
static struct es_syntax *parse_arithmetic(struct parser *p) {
    static const char *const operators[] = {"+", "-", "*", "/", "%", "==", "!=", "<", "<=", ">", ">=", NULL};
    return parse_chain(p, ES_SYNTAX_COMPUTE, operators, parse_operand);
}

static struct es_syntax *parse_logic(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_LOGIC, OPERATORS("and", "or"), parse_arithmetic);
}

static struct es_syntax *parse_assignment(struct parser *p) {
    static const char *const operators[] = {"=", "|=", "+=", "-=", "*=", "/=", "%=", "//=", NULL};
    return parse_chain(p, ES_SYNTAX_ASSIGN, operators, parse_logic);
}

static struct es_syntax *parse_alternatives(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_CHOICE, OPERATORS("//"), parse_assignment);
}

static struct es_syntax *parse_definition(struct parser *p) {
    struct es_syntax *node = wrap(p, ES_SYNTAX_DEFINE, parse_call(p));
    expect(p, ":");
    add(node, parse_until(p, ";"));
    return add(node, parse_pipe(p));
}

/* What stands between commas. Definitions, labels and bindings extend as far to the right as they can. */
static struct es_syntax *parse_item(struct parser *p) {
    if (take(p, "def"))
        return parse_definition(p);
    if (take(p, "label")) {
        expect(p, "$");
        take_name(p);
        expect(p, "|");
        return wrap(p, ES_SYNTAX_CHOICE, parse_pipe(p));
    }
    struct es_syntax *source = parse_alternatives(p);
    if (!take(p, "as"))
        return source;
    if (source != p->last_term) /* in `1 + 2 as $x`, jq 1.7 binds 2 and jq 1.8 binds 3 */
        return give_up(p);
    struct es_syntax *node = wrap(p, ES_SYNTAX_BIND, source);
    add(node, parse_patterns(p));
    expect(p, "|");
    return add(node, parse_pipe(p));
}

static struct es_syntax *parse_commas(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_CHOICE, OPERATORS(","), parse_item);
}

static struct es_syntax *parse_stage(struct parser *p) {
    return descend(p, parse_commas);
}

static struct es_syntax *parse_pipe(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_PIPE, OPERATORS("|"), parse_stage);
}

const struct es_syntax *es_syntax_parse(struct esdb_text program, struct es_pool *memory) {
    if (program.len == 0 || !fmt_utf8_valid(program.at, program.len, NULL))
        return NULL;
    struct parser p = {.at = program.at, .end = program.at + program.len, .memory = memory};
    const struct es_syntax *tree = parse_pipe(&p);
    upcoming(&p);
    return p.has_given_up || p.at != p.end ? NULL : tree;
}
