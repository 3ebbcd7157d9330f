/* regex.c: see regex.h. A function that returns false leaves the event to libjq.
 *
 * Versions of jq disagree about empty matches: which groups these have, where the next search begins, and whether there is one
 * at the end of the text. So an empty match is only used where none of that matters. */
#include "libcore/filter/native/regex.h"

#include <assert.h>
#include <limits.h>

#include "libcore/filter/native/eval.h"

enum operation { TEST, MATCH, CAPTURE, SCAN, SPLIT, SUBSTITUTE };

static const struct function {
    const char *name;
    enum operation operation;
    unsigned arguments_min, arguments_max; /* the last of the most is the flags */
    bool is_global;                        /* even without the flag g */
    bool returns_array;
} functions[] = {
    {"test", TEST, 1, 2, .is_global = false},       {"match", MATCH, 1, 2, .is_global = false},
    {"capture", CAPTURE, 1, 2, .is_global = false}, {"scan", SCAN, 1, 2, .is_global = true},
    {"splits", SPLIT, 1, 2, .is_global = true},     {"split", SPLIT, 2, 2, .is_global = true, .returns_array = true},
    {"sub", SUBSTITUTE, 2, 3, .is_global = false},  {"gsub", SUBSTITUTE, 2, 3, .is_global = true},
};

struct es_regex {
    enum operation operation;
    bool is_global;
    struct es_regex_pattern *pattern;
};

/* ---- compiling ---- */

static const struct function *find_function(struct esdb_text name, unsigned arguments) {
    for (const struct function *f = functions; f < functions + sizeof functions / sizeof *functions; f++)
        if (fmt_text_is(name, f->name) && arguments >= f->arguments_min && arguments <= f->arguments_max)
            return f;
    return NULL;
}

bool es_regex_is_function(struct esdb_text name, unsigned arguments) {
    return find_function(name, arguments) != NULL;
}

static bool read_flags(const struct es_node *n, struct esdb_text *out) {
    *out = n && es_node_is_text(n) ? n->value.text : FMT_TEXT("");
    return !n || es_node_is_text(n) || (n->kind == ES_NODE_LITERAL && n->value.kind == ES_NULL);
}

/* Adds the value of a literal string, or of one that is put together from such, as "^\($name)" is after --arg. */
static bool add_constant(struct es_buffer *b, const struct es_node *n) {
    if (es_node_is_text(n))
        return es_buffer_add_text(b, n->value.text) == 0;
    bool is_constant = n->kind == ES_NODE_STRING || (n->kind == ES_NODE_ARITHMETIC && n->sign == '+');
    for (const struct es_node *part = n->child; part && is_constant; part = part->next)
        is_constant = add_constant(b, part);
    return is_constant;
}

static struct es_regex_pattern *compile_pattern(struct es_regex_engine *engine, const struct es_node *n,
                                                struct esdb_text flags) {
    struct es_buffer text = {0};
    struct es_regex_pattern *pattern = NULL;
    if (add_constant(&text, n))
        pattern = engine->compile(engine, text.len > 0 ? es_buffer_text(&text) : FMT_TEXT(""), flags);
    es_buffer_release(&text);
    return pattern;
}

bool es_regex_compile(struct es_node *n, struct esdb_text name, struct es_regex_engine *engine, struct es_pool *memory,
                      bool *is_array) {
    unsigned arguments = 0;
    for (const struct es_node *part = n->child; part; part = part->next)
        arguments++;
    const struct function *f = find_function(name, arguments);
    assert(f && n->child && n->kind == ES_NODE_REGEX);

    const struct es_node *pattern = n->child;
    struct es_node *replacement = f->operation == SUBSTITUTE ? pattern->next : NULL;
    struct es_regex *regex = es_pool_alloc(memory, sizeof *regex);
    struct esdb_text flags;
    if (!regex || !read_flags(replacement ? replacement->next : pattern->next, &flags))
        return false;
    *regex = (struct es_regex){f->operation, f->is_global || memchr(flags.at, 'g', flags.len),
                               compile_pattern(engine, pattern, flags)};
    if (replacement)
        replacement->next = NULL;
    n->child = replacement;
    n->regex = regex;
    *is_array = regex->is_global && f->operation != TEST && f->operation != SUBSTITUTE && !f->returns_array;
    return regex->pattern != NULL;
}

/* ---- finding matches ---- */

/* An iterator over the matches in a text. */
struct matches {
    const struct es_regex *regex;
    struct esdb_text text;
    size_t count;         /* so far */
    size_t end;           /* of the last one, or 0 */
    struct esdb_text gap; /* between the last two */
    bool is_doubtful;     /* why there are no more */
    struct es_regex_span span[ES_REGEX_GROUPS_MAX];
};

static struct esdb_text rest_of(const struct matches *m) {
    return (struct esdb_text){m->text.at + m->end, m->text.len - m->end};
}

static bool is_between_characters(struct esdb_text text, int at) {
    return (size_t)at == text.len || es_starts_character(text.at[at]);
}

/* \K and escapes for single bytes can make spans that are no part of the text in jq's terms. */
static bool has_plain_spans(const struct matches *m) {
    for (const struct es_regex_span *s = m->span; s < m->span + m->regex->pattern->groups; s++) {
        if (s->begin == -1 && s->end == -1)
            continue;
        if (s->begin < 0 || s->begin > s->end || !is_between_characters(m->text, s->begin) ||
            !is_between_characters(m->text, s->end))
            return false;
    }
    return (size_t)m->span[0].begin >= m->end;
}

/* gsub of jq 1.6 cuts off the text up to the last match, so that ^, \b and looking behind do not see it. Later versions leave
 * it there. Returns whether a search in the rest alone has the same result as the one that was just made. */
static bool is_same_in_rest(const struct matches *m, enum es_regex_result result) {
    struct es_regex_pattern *p = m->regex->pattern;
    struct es_regex_span span[ES_REGEX_GROUPS_MAX];
    if (p->search(p, rest_of(m), 0, span) != result)
        return false;
    for (unsigned i = 0; result == ES_SEARCH_FOUND && i < p->groups; i++) {
        int shift = span[i].begin < 0 ? 0 : (int)m->end;
        if (span[i].begin + shift != m->span[i].begin || span[i].end + shift != m->span[i].end)
            return false;
    }
    return true;
}

static bool can_use_match(const struct matches *m) {
    bool is_empty = m->span[0].begin == m->span[0].end;
    return has_plain_spans(m) && (!is_empty || (!m->regex->is_global && m->regex->pattern->groups == 1));
}

static bool next_match(struct matches *m) {
    const struct es_regex *regex = m->regex;
    if (m->count > 0 && !regex->is_global)
        return false;
    enum es_regex_result result = regex->pattern->search(regex->pattern, m->text, m->end, m->span);
    m->is_doubtful = result == ES_SEARCH_FAILED || (result == ES_SEARCH_FOUND && !can_use_match(m)) ||
                     (regex->operation == SUBSTITUTE && m->count > 0 && !is_same_in_rest(m, result));
    if (m->is_doubtful || result == ES_SEARCH_NOT_FOUND)
        return false;
    m->gap = (struct esdb_text){m->text.at + m->end, (size_t)m->span[0].begin - m->end};
    m->end = (size_t)m->span[0].end;
    m->count++;
    return true;
}

/* ---- the output for one match ---- */

static struct esdb_text group_text(const struct matches *m, unsigned group) {
    struct es_regex_span s = m->span[group];
    return s.begin < 0 ? (struct esdb_text){NULL, 0}
                       : (struct esdb_text){m->text.at + s.begin, (size_t)(s.end - s.begin)};
}

/* An absent text is null. */
static bool print_text(struct es_value_printer *p, struct esdb_text text) {
    struct es_value v = es_value_of_text(text.at, text.len);
    return text.at ? es_print_value(p, &v) : es_print_bytes(p, FMT_TEXT("null"));
}

static bool print_length(struct es_value_printer *p, struct esdb_text text) {
    struct es_value v = es_value_of_count(es_character_count(text));
    return es_print_value(p, &v);
}

static bool print_offset(struct es_value_printer *p, const struct matches *m, unsigned group) {
    int begin = m->span[group].begin;
    return begin < 0 ? es_print_bytes(p, FMT_TEXT("-1"))
                     : print_length(p, (struct esdb_text){m->text.at, (size_t)begin});
}

/* Writes an object up to the members in which a match differs from its groups. jq orders those of an empty group otherwise. */
static bool print_place(struct es_value_printer *p, const struct matches *m, unsigned group) {
    struct esdb_text text = group_text(m, group);
    if (!es_print_bytes(p, FMT_TEXT("{\"offset\":")) || !print_offset(p, m, group))
        return false;
    if (group > 0 && text.len == 0)
        return es_print_bytes(p, FMT_TEXT(",\"string\":")) && print_text(p, text) &&
               es_print_bytes(p, FMT_TEXT(",\"length\":0"));
    return es_print_bytes(p, FMT_TEXT(",\"length\":")) && print_length(p, text) &&
           es_print_bytes(p, FMT_TEXT(",\"string\":")) && print_text(p, text);
}

static bool print_match(struct es_value_printer *p, const struct matches *m) {
    const struct es_regex_pattern *pattern = m->regex->pattern;
    if (!print_place(p, m, 0) || !es_print_bytes(p, FMT_TEXT(",\"captures\":[")))
        return false;
    for (unsigned i = 1; i < pattern->groups; i++)
        if (!es_print_comma(p) || !print_place(p, m, i) || !es_print_bytes(p, FMT_TEXT(",\"name\":")) ||
            !print_text(p, pattern->name[i]) || !es_print_char(p, '}'))
            return false;
    return es_print_bytes(p, FMT_TEXT("]}"));
}

static bool print_named_groups(struct es_value_printer *p, const struct matches *m) {
    const struct es_regex_pattern *pattern = m->regex->pattern;
    if (!es_print_char(p, '{'))
        return false;
    for (unsigned i = 1; i < pattern->groups; i++)
        if (pattern->name[i].at && !(es_print_comma(p) && print_text(p, pattern->name[i]) && es_print_char(p, ':') &&
                                     print_text(p, group_text(m, i))))
            return false;
    return es_print_char(p, '}');
}

static bool print_groups(struct es_value_printer *p, const struct matches *m) {
    if (!es_print_char(p, '['))
        return false;
    for (unsigned i = 1; i < m->regex->pattern->groups; i++)
        if (!es_print_comma(p) || !print_text(p, group_text(m, i)))
            return false;
    return es_print_char(p, ']');
}

static bool print_output(struct es_value_printer *p, const struct matches *m) {
    switch (m->regex->operation) {
    case MATCH:
        return print_match(p, m);
    case CAPTURE:
        return print_named_groups(p, m);
    case SCAN:
        return m->regex->pattern->groups > 1 ? print_groups(p, m) : print_text(p, group_text(m, 0));
    default:
        assert(m->regex->operation == SPLIT);
        return print_text(p, m->gap);
    }
}

/* ---- the functions ---- */

static bool test(struct es_regex_pattern *pattern, struct esdb_text text, struct es_value *out) {
    enum es_regex_result result = pattern->search(pattern, text, 0, NULL);
    *out = (struct es_value){.kind = es_kind_of_bool(result == ES_SEARCH_FOUND)};
    return result != ES_SEARCH_FAILED;
}

static bool make_first_output(struct es_run *r, struct matches *m, struct es_value *out) {
    struct es_value_printer p = r->room;
    out->kind = ES_EMPTY;
    return next_match(m) ? print_output(&p, m) && es_run_keep(r, &p, out) : !m->is_doubtful;
}

static bool make_all_outputs(struct es_run *r, struct matches *m, struct es_value *out) {
    struct es_value_printer p = r->room;
    if (!es_print_char(&p, '['))
        return false;
    while (next_match(m))
        if (!es_print_comma(&p) || !print_output(&p, m))
            return false;
    if (m->regex->operation == SPLIT && !(es_print_comma(&p) && print_text(&p, rest_of(m))))
        return false;
    return !m->is_doubtful && es_print_char(&p, ']') && es_run_keep(r, &p, out);
}

/* The input of a replacement is the object of the named groups. */
static bool evaluate_replacement(struct es_run *r, const struct es_node *n, const struct matches *m,
                                 struct esdb_text *out) {
    struct es_value_printer p = r->room;
    struct es_value groups, replacement;
    if (!print_named_groups(&p, m) || !es_run_keep(r, &p, &groups))
        return false;
    es_eval(r, n, &groups, &replacement);
    return es_run_text(r, &replacement, out);
}

/* The result is written to the lower half of the free room, while replacements are evaluated in the upper half. */
static bool substitute(struct es_run *r, const struct es_node *replacement, struct matches *m, struct es_value *out) {
    char *start = r->room.at, *middle = start + (r->room.end - start) / 2;
    struct es_value_printer p = {start, middle, r->room.numbers};
    while (next_match(m)) {
        struct esdb_text inserted;
        r->room.at = middle;
        if (!evaluate_replacement(r, replacement, m, &inserted) || !es_print_bytes(&p, m->gap) ||
            !es_print_bytes(&p, inserted))
            return false;
    }
    if (m->is_doubtful || !es_print_bytes(&p, rest_of(m)))
        return false;
    r->room.at = p.at;
    *out = es_value_of_text(start, (size_t)(p.at - start));
    return true;
}

bool es_eval_regex(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out) {
    struct esdb_text text;
    if (!es_run_text(r, input, &text) || text.len > INT_MAX)
        return false;
    if (n->regex->operation == TEST)
        return test(n->regex->pattern, text, out);
    struct matches m = {.regex = n->regex, .text = text};
    if (m.regex->operation == SUBSTITUTE)
        return substitute(r, n->child, &m, out);
    return m.regex->is_global ? make_all_outputs(r, &m, out) : make_first_output(r, &m, out);
}
