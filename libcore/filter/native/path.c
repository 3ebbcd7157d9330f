#include "libcore/filter/native/path.h"

#include "libcore/base/error.h"
#include "libcore/base/field_names.h"
#include "libcore/base/number.h"
#include "libcore/filter/syntax/lexer.h"

#define INDEX_DIGITS_MAX 9u

/* Removes the first bytes of a text, and returns them. */
static struct esdb_text take(struct esdb_text *text, size_t len) {
    *text = (struct esdb_text){text->at + len, text->len - len};
    return (struct esdb_text){text->at - len, len};
}

/* Returns the length up to the first `sign`, or the end. */
static size_t span_to(struct esdb_text text, char sign) {
    const char *found = memchr(text.at, sign, text.len);
    return found ? (size_t)(found - text.at) : text.len;
}

static bool take_name(struct esdb_text *path, enum es_path_syntax syntax, struct esdb_text *out) {
    if (fmt_text_skip(path, "\"")) {
        *out = take(path, span_to(*path, '"'));
        return fmt_text_skip(path, "\"") && (syntax == ES_PATH_JQ ? !memchr(out->at, '\\', out->len) : out->len > 0);
    }
    size_t len = syntax == ES_PATH_NAMES ? span_to(*path, '.') : 0;
    while (len < path->len && (es_is_name(path->at[len]) || (unsigned char)path->at[len] >= 0x80))
        len++;
    *out = take(path, len);
    return len > 0 && (syntax == ES_PATH_NAMES || !fmt_is_digit(*out->at));
}

bool es_path_next(struct esdb_text *path, enum es_path_syntax syntax, struct es_path_step *out) {
    *out = (struct es_path_step){0};
    if (fmt_text_skip(path, "."))
        return take_name(path, syntax, &out->name);
    if (syntax != ES_PATH_JQ || !fmt_text_skip(path, "["))
        return false;
    if (fmt_text_begins(*path, "\""))
        return take_name(path, syntax, &out->name) && fmt_text_skip(path, "]");
    struct esdb_text digits = take(path, span_to(*path, ']'));
    return digits.len <= INDEX_DIGITS_MAX && es_digits_parse(digits, &out->index) && fmt_text_skip(path, "]");
}

static int wrong(struct esdb_text text, size_t at, const char *what, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE, "the path '%.*s': byte %zu: %s", text.len > 200 ? 200 : (int)text.len, text.at,
                   at + 1, what);
}

/* Parses `rest`, the part of the text that follows the name of the field. */
static int parse_steps(struct esdb_text text, enum es_field field, struct esdb_text rest, enum es_path_syntax syntax,
                       struct es_path *out, struct esdb_error *err) {
    struct es_path p = {.field = field};
    struct es_path_step step;
    while (rest.len > 0) {
        size_t begin = text.len - rest.len;
        if (!es_path_next(&rest, syntax, &step))
            return wrong(text, begin, "expected .name, .\"name\" or [number]", err);
        if (p.count == ES_PATH_STEPS_MAX)
            return wrong(text, begin, "too many steps", err);
        p.step[p.count++] = step;
    }
    *out = p;
    return 0;
}

static int refuse_field(struct esdb_text text, struct esdb_text name, struct esdb_error *err) {
    const char *field = es_field_for_short_name(name);
    int len = text.len > 100 ? 100 : (int)text.len;
    return es_fail(err, ESDB_EUSAGE,
                   "the path '%.*s': byte 2: unknown event field; use .data%.*s for a member of the data%s%s", len,
                   text.at, len, text.at, field ? ", or ." : "", field ? field : "");
}

int es_path_parse(struct esdb_text text, struct es_path *out, struct esdb_error *err) {
    struct esdb_text rest = text;
    struct es_path_step step;
    if (text.len < 2 || text.at[0] != '.')
        return wrong(text, 0, "must start with '.' and a field of the event, such as .data.total", err);
    if (!es_path_next(&rest, ES_PATH_JQ, &step))
        return wrong(text, 1, "expected the name of an event field", err);
    enum es_field field = es_field_by_name(step.name);
    return field == ES_FIELDS ? refuse_field(text, step.name, err)
                              : parse_steps(text, field, rest, ES_PATH_JQ, out, err);
}

/* ---- in options ---- */

int es_path_parse_members(struct esdb_text text, size_t offset, enum es_field field, struct es_path *out,
                          struct esdb_error *err) {
    const struct esdb_text rest = {text.at + offset, text.len - offset};
    if (!memchr(rest.at, '[', rest.len) && parse_steps(text, field, rest, ES_PATH_NAMES, out, NULL) == 0)
        return 0;
    return parse_steps(text, field, rest, ES_PATH_JQ, out, err);
}

/* A hyphen or slash between words is part of a name, as in user-agent and km/h. */
static bool begins_with_operator(struct esdb_text text) {
    static const char *const operators[] = {"|",  ",",   "*",   "+",  "<",  ">",  "=",
                                            "//", " / ", " - ", "/.", "-.", " .", "/data."};
    for (size_t i = 0; i < sizeof operators / sizeof *operators; i++)
        if (fmt_text_begins(text, operators[i]))
            return true;
    return text.len > 1 && text.at[0] == '/' && fmt_is_digit(text.at[1]);
}

static bool begins_with_comma(struct esdb_text text) {
    return fmt_text_begins(text, ",");
}

/* Returns the length up to the first place outside of quotes that passes the test, or the end. */
static size_t span_outside_quotes(struct esdb_text text, bool (*is_end)(struct esdb_text)) {
    struct esdb_text rest = text;
    for (bool is_quoted = false; rest.len > 0 && (is_quoted || !is_end(rest)); take(&rest, 1))
        is_quoted ^= *rest.at == '"';
    return text.len - rest.len;
}

int es_path_parse_option(struct esdb_text text, struct es_path *out, struct esdb_error *err) {
    const char *full_name = fmt_text_is(text, "time") ? NULL : es_field_for_short_name(text); /* time is a text */
    if (full_name)
        text = fmt_text(full_name);
    struct esdb_text rest = text, name;
    fmt_text_skip(&rest, ".");
    bool has_name = rest.len > 0 && es_is_name(*rest.at) && take_name(&rest, ES_PATH_JQ, &name);
    enum es_field field = has_name ? es_field_by_name(name) : ES_FIELDS;
    if (field == ES_FIELDS)
        return es_path_parse(text, out, err);
    size_t operator_at = span_outside_quotes(text, begins_with_operator);
    if (operator_at < text.len)
        return wrong(text, operator_at,
                     "a path cannot compute, and a name with this sign needs quotes, as in data.\"a + b\"", err);
    return es_path_parse_members(text, text.len - rest.len, field, out, err);
}

size_t es_path_length_in_list(struct esdb_text list) {
    return span_outside_quotes(list, begins_with_comma);
}

bool es_begins_with_bare_path(struct esdb_text text) {
    return fmt_text_begins(text, "data.") || fmt_text_begins(text, "metadata.");
}

bool es_is_expression(struct esdb_text text) {
    struct es_jq_words w = {.rest = text};
    struct es_path path;
    if (text.len == 0)
        return false;
    int rc = *text.at == '.' ? es_path_parse(text, &path, NULL) : es_path_parse_option(text, &path, NULL);
    if (rc == 0 || !es_jq_words_next(&w))
        return false;
    return (w.word.kind != ES_JQ_WORD_NAME && w.word.kind != ES_JQ_WORD_PATH) || es_jq_words_next(&w);
}

/* ---- values ---- */

bool es_array_element(struct esdb_text array, uint64_t index, struct esdb_text *out) {
    struct fmt_json_walk w;
    fmt_json_walk_init(&w, array);
    while (fmt_json_element(&w, out))
        if (index-- == 0)
            return true;
    return false;
}

bool es_path_find(const struct es_path *p, const struct esdb_event *e, struct es_value *out) {
    if (!es_value_of_field(e, p->field, out))
        return false;
    for (const struct es_path_step *s = p->step; s < p->step + p->count; s++) {
        struct esdb_text value;
        if (out->kind != (s->name.at ? ES_OBJECT : ES_ARRAY))
            return false;
        if (s->name.at ? !fmt_json_member(out->text, s->name, &value) : !es_array_element(out->text, s->index, &value))
            return false;
        es_value_of_json(value, out);
    }
    return true;
}
