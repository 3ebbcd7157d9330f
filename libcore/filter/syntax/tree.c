/* tree.c: a recursive descent parser. When it gives up, it moves to the end of the text, where nothing matches any more. All
 * functions then return by themselves, and only es_syntax_parse() has to check. */
#include "libcore/filter/syntax/tree.h"

#include "format/text/utf8.h"
#include "libcore/filter/syntax/lexer.h"

#define DEPTH_MAX 200u    /* bounds the stack */
#define NODES_MAX 100000u /* bounds the memory, and still allows long lists of literals */

const struct es_syntax_traits es_syntax_traits[ES_SYNTAX_KINDS] = {
    [ES_SYNTAX_INPUT] = {ES_FLOW_SPECIAL, .is_term = true},
    [ES_SYNTAX_RECURSE] = {ES_FLOW_COMPUTES, .is_term = true},
    [ES_SYNTAX_CONSTANT] = {ES_FLOW_COMPUTES, .is_term = true},
    [ES_SYNTAX_NUMBER] = {ES_FLOW_COMPUTES, .is_term = true},
    [ES_SYNTAX_STRING] = {ES_FLOW_COMPUTES, .is_term = true},
    [ES_SYNTAX_TEMPLATE] = {ES_FLOW_COMPUTES, .is_term = true},
    [ES_SYNTAX_FORMAT] = {ES_FLOW_COMPUTES, .is_term = true},
    [ES_SYNTAX_VARIABLE] = {ES_FLOW_SPECIAL, .is_term = true},
    [ES_SYNTAX_CALL] = {ES_FLOW_SPECIAL, .is_term = true},
    [ES_SYNTAX_GROUP] = {ES_FLOW_PASSES, .is_term = true},
    [ES_SYNTAX_ARRAY] = {ES_FLOW_COMPUTES, .is_term = true},
    [ES_SYNTAX_OBJECT] = {ES_FLOW_COMPUTES, .is_term = true},
    [ES_SYNTAX_INDEX] = {ES_FLOW_SPECIAL, .is_term = true, .is_step = true},
    [ES_SYNTAX_SLICE] = {ES_FLOW_COMPUTES, .is_term = true, .is_step = true},
    [ES_SYNTAX_ITERATE] = {ES_FLOW_SPECIAL, .is_term = true, .is_step = true},
    [ES_SYNTAX_OPEN_END] = {.flow = ES_FLOW_COMPUTES},
    [ES_SYNTAX_NEGATE] = {.flow = ES_FLOW_COMPUTES},
    [ES_SYNTAX_COMMA] = {.flow = ES_FLOW_PASSES},
    [ES_SYNTAX_ALTERNATIVE] = {.flow = ES_FLOW_PASSES},
    [ES_SYNTAX_OR] = {.flow = ES_FLOW_TESTS},
    [ES_SYNTAX_AND] = {.flow = ES_FLOW_TESTS},
    [ES_SYNTAX_COMPARE] = {.flow = ES_FLOW_COMPUTES},
    [ES_SYNTAX_SUM] = {.flow = ES_FLOW_COMPUTES},
    [ES_SYNTAX_PRODUCT] = {.flow = ES_FLOW_COMPUTES},
    [ES_SYNTAX_LABEL] = {.flow = ES_FLOW_PASSES},
    [ES_SYNTAX_BREAK] = {.flow = ES_FLOW_COMPUTES},
};

#define KEYWORDS \
    "and or as if then elif else end reduce foreach try catch label import include def module __loc__ break"
#define COMPARISONS "== != < <= > >="
#define ASSIGNMENTS "= |= += -= *= /= %= //="
#define PRODUCTS "* / %"

struct parser {
    struct es_jq_words w; /* its word is the next one */
    struct es_pool *memory;
    unsigned depth, nodes;
    const struct es_syntax *last_term;
    struct es_syntax_tree tree;
    bool is_exhausted;
    struct es_syntax spare; /* stands for the nodes that could not be made */
};

typedef struct es_syntax *parse_function(struct parser *p);
static parse_function parse_pipe, parse_alternatives, parse_operand, parse_pattern;

/* ---- words ---- */

static bool is_at(const struct parser *p, const char *words) {
    return es_jq_word_is_among(p->w.word, words);
}

static struct esdb_text advance(struct parser *p) {
    es_jq_words_next(&p->w);
    return p->w.previous.text;
}

static bool take(struct parser *p, const char *words) {
    return is_at(p, words) && advance(p).at;
}

/* `mistake` describes the next word. NULL: jq may know better. */
static void give_up(struct parser *p, const char *mistake) {
    if (!p->tree.is_complete)
        return;
    if (p->w.word.kind == ES_JQ_WORD_STRING && p->w.is_in_string)
        mistake = p->w.rest.len == 0 ? "unterminated string" : NULL;
    else if (is_at(p, "! & ' ` ~ ^"))
        mistake = "unknown operator";
    p->tree = (struct es_syntax_tree){.mistake = mistake, .mistake_at = p->w.word.at};
    p->w.rest.len = 0;
    advance(p);
}

static void expect(struct parser *p, const char *word) {
    if (!take(p, word))
        give_up(p, NULL);
}

/* Says why the next word cannot follow a complete expression. */
static const char *why_misplaced(const struct parser *p) {
    enum es_jq_word_kind kind = p->w.word.kind;
    if (kind == ES_JQ_WORD_END)
        return "missing ')'";
    if (is_at(p, ") ] }"))
        return "unmatched closing bracket";
    bool begins_value = kind == ES_JQ_WORD_NAME || kind == ES_JQ_WORD_NUMBER || kind == ES_JQ_WORD_STRING;
    return (begins_value && !is_at(p, KEYWORDS)) || is_at(p, "( {") ? "missing operator" : NULL;
}

static void close_parenthesis(struct parser *p) {
    if (!take(p, ")"))
        give_up(p, why_misplaced(p));
}

/* ---- nodes ---- */

static struct es_syntax *make(struct parser *p, enum es_syntax_kind kind) {
    struct es_syntax *node = p->nodes++ < NODES_MAX ? es_pool_alloc(p->memory, sizeof *node) : NULL;
    if (!node) {
        give_up(p, NULL);
        p->is_exhausted = true;
        return &p->spare;
    }
    node->kind = kind;
    return node;
}

static struct es_syntax *make_broken(struct parser *p, const char *mistake) {
    give_up(p, mistake);
    return make(p, ES_SYNTAX_BROKEN);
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

/* Every recursion passes through here. */
static struct es_syntax *descend(struct parser *p, parse_function *parse) {
    if (p->depth == DEPTH_MAX)
        return make_broken(p, NULL);
    p->depth++;
    struct es_syntax *node = parse(p);
    p->depth--;
    return node;
}

/* Parses operands with operators between them. A single operand is returned as it is. */
static struct es_syntax *parse_chain(struct parser *p, enum es_syntax_kind kind, const char *operators,
                                     parse_function *parse) {
    struct es_syntax *first = parse(p), *node = NULL;
    while (is_at(p, operators)) {
        if (node && kind == ES_SYNTAX_COMPARE) {
            give_up(p, "comparisons cannot be chained");
            break;
        }
        struct esdb_text sign = advance(p);
        if (!node)
            node = wrap(p, kind, first);
        add(node, parse(p))->last->sign = sign;
    }
    return node ? node : first;
}

/* ---- terms ---- */

static struct es_syntax *parse_until(struct parser *p, const char *closer) {
    struct es_syntax *node = parse_pipe(p);
    expect(p, closer);
    return node;
}

static struct es_syntax *parse_number(struct parser *p) {
    if (es_jq_name_length(p->w.rest) > 0)
        return make_broken(p, NULL);
    return make_named(p, ES_SYNTAX_NUMBER, advance(p));
}

static struct es_syntax *parse_string(struct parser *p) {
    struct es_syntax *template = NULL;
    for (size_t quote = 1;; quote = 0) {
        bool goes_on = p->w.is_in_string;
        if (p->w.word.kind != ES_JQ_WORD_STRING || (goes_on && p->w.rest.len == 0))
            return make_broken(p, NULL);
        struct esdb_text text = advance(p);
        struct es_syntax *piece =
            make_named(p, ES_SYNTAX_STRING, (struct esdb_text){text.at + quote, text.len - quote - 1});
        if (!goes_on)
            return template ? add(template, piece) : piece;
        template = add(template ? template : make(p, ES_SYNTAX_TEMPLATE), piece);
        expect(p, "(");
        add(template, parse_pipe(p));
        if (!is_at(p, ")") || !p->w.is_in_string)
            return add(template, make_broken(p, NULL));
        advance(p);
    }
}

static struct es_syntax *parse_variable(struct parser *p) {
    struct es_jq_word word = p->w.word;
    if (word.kind != ES_JQ_WORD_VARIABLE || word.text.len == 0)
        return make_broken(p, NULL);
    struct es_syntax *node = make_named(p, ES_SYNTAX_VARIABLE, advance(p));
    word.kind = ES_JQ_WORD_NAME;
    node->is_unportable = word.text.at != word.at + 1 || es_jq_word_is_among(word, KEYWORDS);
    return node;
}

static struct es_syntax *parse_format(struct parser *p) {
    struct es_syntax *node = make_named(p, ES_SYNTAX_FORMAT, advance(p));
    return add(node, p->w.word.kind == ES_JQ_WORD_STRING ? parse_string(p) : make(p, ES_SYNTAX_INPUT));
}

static struct es_syntax *parse_group(struct parser *p) {
    struct es_syntax *node = wrap(p, ES_SYNTAX_GROUP, parse_pipe(p));
    close_parenthesis(p);
    return node;
}

static struct es_syntax *parse_array(struct parser *p) {
    return take(p, "]") ? make(p, ES_SYNTAX_ARRAY) : wrap(p, ES_SYNTAX_ARRAY, parse_until(p, "]"));
}

/* Of an object or its pattern. */
static struct es_syntax *parse_key(struct parser *p) {
    switch (p->w.word.kind) {
    case ES_JQ_WORD_NAME:
        return make_named(p, ES_SYNTAX_STRING, advance(p));
    case ES_JQ_WORD_VARIABLE:
        return parse_variable(p);
    case ES_JQ_WORD_FORMAT:
        return parse_format(p);
    default:
        return take(p, "(") ? parse_group(p) : parse_string(p);
    }
}

static void parse_member(struct parser *p, struct es_syntax *object) {
    bool is_keyword = is_at(p, KEYWORDS), is_location = is_at(p, "__loc__");
    struct es_syntax *key = parse_key(p);
    if (take(p, ":")) {
        key->is_unportable = is_location || key->kind == ES_SYNTAX_VARIABLE || key->kind == ES_SYNTAX_FORMAT;
        add(object, key);
        add(object, parse_chain(p, ES_SYNTAX_PIPE, "|", parse_alternatives));
        return;
    }
    add(object, make_named(p, ES_SYNTAX_STRING, key->name));
    add(object, key->kind == ES_SYNTAX_VARIABLE ? key : make_index(p, make(p, ES_SYNTAX_INPUT), key));
    object->is_unportable |= is_keyword || (key->kind != ES_SYNTAX_STRING && key->kind != ES_SYNTAX_VARIABLE);
}

static struct es_syntax *parse_object(struct parser *p) {
    struct es_syntax *node = make(p, ES_SYNTAX_OBJECT);
    for (bool more = true; more && !is_at(p, "}"); more = take(p, ","))
        parse_member(p, node);
    node->is_unportable |= es_jq_word_is(p->w.previous, ",");
    expect(p, "}");
    return node;
}

static struct es_syntax *parse_if(struct parser *p) {
    struct es_syntax *node = make(p, ES_SYNTAX_IF);
    do {
        add(node, parse_until(p, "then"));
        add(node, parse_pipe(p));
    } while (take(p, "elif"));
    node->is_unportable = !take(p, "else");
    add(node, node->is_unportable ? make(p, ES_SYNTAX_INPUT) : parse_pipe(p));
    expect(p, "end");
    return node;
}

static struct es_syntax *parse_patterns(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_PATTERNS, "?//", parse_pattern);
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

static struct es_syntax *parse_call(struct parser *p) {
    if (p->w.word.kind != ES_JQ_WORD_NAME)
        return make_broken(p, NULL);
    struct es_syntax *node = make_named(p, ES_SYNTAX_CALL, advance(p));
    if (take(p, "(")) {
        do
            add(node, parse_pipe(p));
        while (take(p, ";"));
        close_parenthesis(p);
    }
    return node;
}

static struct es_syntax *parse_primary(struct parser *p) {
    enum es_jq_word_kind kind = p->w.word.kind;
    if (kind == ES_JQ_WORD_PATH) /* its steps follow */
        return make(p, ES_SYNTAX_INPUT);
    if (kind == ES_JQ_WORD_NUMBER)
        return parse_number(p);
    if (kind == ES_JQ_WORD_STRING || kind == ES_JQ_WORD_VARIABLE || kind == ES_JQ_WORD_FORMAT || is_at(p, "("))
        return parse_key(p);
    if (is_at(p, ".")) {
        if (es_jq_words_peek(&p->w).kind != ES_JQ_WORD_STRING) /* otherwise it begins a step */
            advance(p);
        return make(p, ES_SYNTAX_INPUT);
    }
    if (take(p, ".."))
        return wrap(p, ES_SYNTAX_RECURSE, make(p, ES_SYNTAX_INPUT));
    if (take(p, "["))
        return parse_array(p);
    if (take(p, "{"))
        return parse_object(p);
    if (take(p, "if"))
        return parse_if(p);
    if (take(p, "reduce foreach"))
        return parse_loop(p);
    if (take(p, "break"))
        return make_named(p, ES_SYNTAX_BREAK, parse_variable(p)->name);
    if (is_at(p, "null true false"))
        return make_named(p, ES_SYNTAX_CONSTANT, advance(p));
    if (kind == ES_JQ_WORD_END || is_at(p, ") ] } | , // + ; : and or " PRODUCTS " " COMPARISONS " " ASSIGNMENTS))
        return make_broken(p, "missing value");
    return parse_call(p);
}

static struct es_syntax *parse_subscript(struct parser *p, struct es_syntax *container) {
    if (take(p, "]"))
        return wrap(p, ES_SYNTAX_ITERATE, container);
    struct es_syntax *node = make_index(p, container, is_at(p, ":") ? make(p, ES_SYNTAX_OPEN_END) : parse_pipe(p));
    if (take(p, ":")) {
        node->kind = ES_SYNTAX_SLICE;
        add(node, is_at(p, "]") ? make(p, ES_SYNTAX_OPEN_END) : parse_pipe(p));
    }
    if (!take(p, "]"))
        give_up(p, p->w.word.kind == ES_JQ_WORD_END ? "missing ']'" : NULL);
    return node;
}

/* Makes a step of each name in a word such as .data.total. The term begins at `start`. */
static struct es_syntax *parse_names(struct parser *p, struct es_syntax *node, const char *start) {
    for (struct esdb_text rest = advance(p); fmt_text_skip(&rest, ".");) {
        struct esdb_text name = {rest.at, es_jq_name_length(rest)};
        rest = (struct esdb_text){rest.at + name.len, rest.len - name.len};
        node = make_index(p, node, make_named(p, ES_SYNTAX_STRING, name));
        node->text = (struct esdb_text){start, (size_t)(rest.at - start)};
    }
    return node;
}

/* After the dot of ."name" or .[key]. */
static struct es_syntax *parse_dotted_step(struct parser *p, struct es_syntax *container) {
    bool has_bracket = take(p, "[");
    struct es_syntax *node = has_bracket ? parse_subscript(p, container) : make_index(p, container, parse_string(p));
    node->is_unportable = has_bracket || node->last->kind != ES_SYNTAX_STRING;
    return node;
}

static struct es_syntax *parse_term(struct parser *p) {
    const char *start = p->w.word.at;
    struct es_syntax *node = parse_primary(p);
    for (;;) {
        const struct es_jq_word *last = &p->w.previous;
        if (last->at && last->at >= start)
            node->text = (struct esdb_text){start, (size_t)(last->text.at + last->text.len - start)};
        while (take(p, "?"))
            node->question_marks++;
        if (p->w.word.kind == ES_JQ_WORD_PATH)
            node = parse_names(p, node, start);
        else if (take(p, "."))
            node = parse_dotted_step(p, node);
        else if (take(p, "["))
            node = parse_subscript(p, node);
        else
            break;
    }
    p->last_term = node;
    return node;
}

/* ---- patterns ---- */

static struct es_syntax *parse_member_pattern(struct parser *p) {
    struct es_syntax *key = parse_key(p);
    bool is_named = key->kind == ES_SYNTAX_VARIABLE || es_syntax_is_plain_string(key);
    struct es_syntax *node = make_named(p, is_named ? ES_SYNTAX_MEMBER_PATTERN : ES_SYNTAX_UNCLEAR, key->name);
    if (key->kind == ES_SYNTAX_VARIABLE)
        add(node, key);
    if (take(p, ":"))
        add(node, parse_pattern(p));
    return node;
}

static struct es_syntax *parse_pattern(struct parser *p) {
    bool is_array = take(p, "[");
    if (!is_array && !take(p, "{"))
        return parse_variable(p);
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
        struct es_syntax *node = wrap(p, ES_SYNTAX_NEGATE, parse_operand(p));
        node->is_unportable = is_at(p, PRODUCTS); /* jq 1.6 negates the whole product */
        return node;
    }
    if (!take(p, "try"))
        return parse_term(p);
    struct es_syntax *node = wrap(p, ES_SYNTAX_TRY, parse_operand(p));
    return take(p, "catch") ? add(node, parse_operand(p)) : node;
}

static struct es_syntax *parse_operand(struct parser *p) {
    return descend(p, parse_prefixed);
}

static struct es_syntax *parse_product(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_PRODUCT, PRODUCTS, parse_operand);
}

static struct es_syntax *parse_sum(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_SUM, "+ -", parse_product);
}

static struct es_syntax *parse_comparison(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_COMPARE, COMPARISONS, parse_sum);
}

static struct es_syntax *parse_and(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_AND, "and", parse_comparison);
}

static struct es_syntax *parse_or(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_OR, "or", parse_and);
}

static struct es_syntax *parse_assignment(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_ASSIGN, ASSIGNMENTS, parse_or);
}

static struct es_syntax *parse_alternatives(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_ALTERNATIVE, "//", parse_assignment);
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
        struct es_syntax *node = make_named(p, ES_SYNTAX_LABEL, parse_variable(p)->name);
        expect(p, "|");
        return add(node, parse_pipe(p));
    }
    struct es_syntax *source = parse_alternatives(p);
    if (!take(p, "as"))
        return source;
    /* In `1 + 2 as $x`, jq 1.7 binds 2 and jq 1.8 binds 3. */
    struct es_syntax *node = wrap(p, source == p->last_term ? ES_SYNTAX_BIND : ES_SYNTAX_UNCLEAR, source);
    add(node, parse_patterns(p));
    expect(p, "|");
    return add(node, parse_pipe(p));
}

static struct es_syntax *parse_commas(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_COMMA, ",", parse_item);
}

static struct es_syntax *parse_stage(struct parser *p) {
    return descend(p, parse_commas);
}

static struct es_syntax *parse_pipe(struct parser *p) {
    return parse_chain(p, ES_SYNTAX_PIPE, "|", parse_stage);
}

struct es_syntax_tree es_syntax_parse(struct esdb_text program, struct es_pool *memory) {
    static const struct es_syntax nothing = {.kind = ES_SYNTAX_BROKEN};
    struct parser p = {.w.rest = program, .memory = memory, .tree.is_complete = true};
    if (program.len == 0 || !fmt_utf8_valid(program.at, program.len, NULL) || !es_jq_words_next(&p.w))
        return (struct es_syntax_tree){.root = &nothing};
    const struct es_syntax *root = parse_pipe(&p);
    if (p.w.word.kind != ES_JQ_WORD_END)
        give_up(&p, why_misplaced(&p));
    if (p.is_exhausted || p.w.is_ambiguous)
        return (struct es_syntax_tree){.root = &nothing};
    p.tree.root = root;
    p.tree.has_comments = p.w.has_comments;
    return p.tree;
}
