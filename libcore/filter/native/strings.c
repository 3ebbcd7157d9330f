/* strings.c: jq's functions of strings, and conversions from and to them; see builtin.h. */
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "libcore/filter/native/builtin.h"
#include "libcore/filter/native/number.h"

/* ---- searching ---- */

static bool begins_with(struct esdb_text text, struct esdb_text part) {
    return text.len >= part.len && memcmp(text.at, part.at, part.len) == 0;
}

static bool ends_with(struct esdb_text text, struct esdb_text part) {
    return text.len >= part.len && memcmp(text.at + text.len - part.len, part.at, part.len) == 0;
}

bool es_fn_startswith(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text, part;
    if (!es_run_text(r, v, &text) || !es_run_text(r, argument, &part))
        return false;
    v->kind = es_kind_of_bool(begins_with(text, part));
    return true;
}

bool es_fn_endswith(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text, part;
    if (!es_run_text(r, v, &text) || !es_run_text(r, argument, &part))
        return false;
    v->kind = es_kind_of_bool(ends_with(text, part));
    return true;
}

bool es_fn_contains_text(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text, part;
    if (!es_run_text(r, v, &text) || !es_run_text(r, argument, &part))
        return false;
    if (memchr(text.at, '\0', text.len) || memchr(part.at, '\0', part.len))
        return false; /* jq 1.6 takes it for the end */
    v->kind = es_kind_of_bool(part.len == 0 || fmt_text_find(text, part));
    return true;
}

/* Returns whether a text may have a character that Unicode's CaseFolding.txt relates to ASCII letters: the sharp and the
 * long s, the Turkish i, some letters with marks, the Kelvin sign, and ligatures. */
static bool may_fold_to_ascii(struct esdb_text text) {
    static const char starts[][3] = {"\xc3\x9f", "\xc4\xb0", "\xc4\xb1", "\xc5\x89", "\xc5\xbf",
                                     "\xc7\xb0", "\xe1\xba", "\xe2\x84", "\xef\xac"};
    for (size_t at = 0; at + 1 < text.len; at++)
        for (size_t i = 0; (unsigned char)text.at[at] >= 0xc0 && i < sizeof starts / sizeof *starts; i++)
            if (memcmp(text.at + at, starts[i], 2) == 0)
                return true;
    return false;
}

/* The argument is ASCII. */
bool es_fn_contains_any_case(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct es_value part = *argument;
    if (!es_fn_downcase(r, v, v) || !es_fn_downcase(r, &part, &part) || may_fold_to_ascii(v->text))
        return false;
    return es_fn_contains_text(r, v, &part);
}

bool es_fn_index_text(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text, part;
    if (!es_run_text(r, v, &text) || !es_run_text(r, argument, &part) || part.len == 0)
        return false;
    const char *found = fmt_text_find(text, part);
    v->kind = ES_NULL;
    if (!found)
        return true;
    struct esdb_text before = {text.at, (size_t)(found - text.at)};
    *v = es_value_of_count(before.len);
    return es_character_count(before) == before.len; /* jq 1.8 counts characters, older versions bytes */
}

/* ---- making strings ---- */

bool es_fn_ltrimstr(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text, part;
    if (!es_run_text(r, v, &text) || !es_run_text(r, argument, &part))
        return false;
    if (begins_with(text, part))
        *v = es_value_of_text(text.at + part.len, text.len - part.len);
    return true;
}

/* Versions differ in what an empty suffix removes. */
bool es_fn_rtrimstr(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text, part;
    if (!es_run_text(r, v, &text) || !es_run_text(r, argument, &part) || part.len == 0)
        return false;
    if (ends_with(text, part))
        *v = es_value_of_text(text.at, text.len - part.len);
    return true;
}

/* Changes the case of the letters from `first` to `last`. */
static bool change_case(struct es_run *r, struct es_value *v, char first, char last) {
    struct esdb_text text;
    char *changed = es_run_text(r, v, &text) ? es_run_take(r, text.len) : NULL;
    if (!changed)
        return false;
    for (size_t i = 0; i < text.len; i++)
        changed[i] = (char)(text.at[i] >= first && text.at[i] <= last ? text.at[i] ^ ('a' - 'A') : text.at[i]);
    *v = es_value_of_text(changed, text.len);
    return true;
}

bool es_fn_downcase(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    (void)argument;
    return change_case(r, v, 'A', 'Z');
}

bool es_fn_upcase(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    (void)argument;
    return change_case(r, v, 'a', 'z');
}

/* An iterator over what split() makes of a text. */
struct pieces {
    struct esdb_text text, separator;
    size_t from;
};

static bool begin_pieces(struct es_run *r, const struct es_value *v, const struct es_value *separator,
                         struct pieces *out) {
    out->from = 0;
    return es_run_text(r, v, &out->text) && es_run_text(r, separator, &out->separator) && out->separator.len > 0;
}

static bool next_piece(struct pieces *p, struct esdb_text *out) {
    if (p->text.len == 0 || p->from > p->text.len)
        return false;
    *out = (struct esdb_text){p->text.at + p->from, p->text.len - p->from};
    const char *found = fmt_text_find(*out, p->separator);
    if (found)
        out->len = (size_t)(found - out->at);
    p->from += out->len + p->separator.len;
    return true;
}

bool es_fn_split(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct pieces pieces;
    struct esdb_text text;
    if (!begin_pieces(r, v, argument, &pieces))
        return false;
    struct es_value_printer p = r->room;
    if (!es_print_char(&p, '['))
        return false;
    while (next_piece(&pieces, &text)) {
        struct es_value piece = es_value_of_text(text.at, text.len);
        if (!es_print_element(&p, &piece))
            return false;
    }
    return es_print_char(&p, ']') && es_run_keep(r, &p, v);
}

/* A negative index needs a count from the left, because a separator like "aa" can overlap itself. */
bool es_eval_piece(struct es_run *r, struct es_value *v, const struct es_value *separator, int64_t index) {
    struct pieces pieces;
    struct esdb_text text;
    if (!begin_pieces(r, v, separator, &pieces) || !fmt_utf8_valid(pieces.text.at, pieces.text.len, NULL))
        return false;
    if (index < 0)
        for (struct pieces all = pieces; next_piece(&all, &text);)
            index++;
    v->kind = ES_NULL;
    for (; index >= 0 && next_piece(&pieces, &text); index--)
        if (index == 0)
            *v = es_value_of_text(text.at, text.len);
    return true;
}

bool es_fn_join(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct es_parts parts;
    if (argument->kind != ES_STRING || !es_run_walk(r, v, &parts))
        return false;
    struct es_value_printer p = r->room;
    if (!es_print_char(&p, '"'))
        return false;
    for (size_t i = 0; es_parts_next(&parts); i++) {
        if (!es_is_scalar(parts.value.kind) || (i > 0 && !es_print_formatted(&p, argument, ES_FORMAT_TEXT)))
            return false;
        if (parts.value.kind != ES_NULL && !es_print_formatted(&p, &parts.value, ES_FORMAT_TEXT))
            return false;
    }
    return es_print_char(&p, '"') && es_run_keep(r, &p, v);
}

/* ---- conversions ---- */

bool es_fn_tojson(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    (void)argument;
    if (!es_run_print(r, v))
        return false;
    *v = es_value_of_text(v->text.at, v->text.len);
    return true;
}

bool es_fn_tostring(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    return v->kind == ES_STRING || es_fn_tojson(r, v, argument);
}

/* Finds the text of a string and the JSON in it. Takes only strict JSON; libjq accepts more. */
static bool scan_string(struct es_run *r, const struct es_value *v, struct esdb_text *text,
                        struct fmt_json_value *json) {
    struct fmt_json_error wrong;
    if (!es_run_text(r, v, text) || (r->defers_parsed_integers && es_text_may_have_long_integer(*text)))
        return false;
    return fmt_json_scan(text->at, text->len, json, &wrong) == FMT_JSON_OK;
}

bool es_fn_fromjson(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text;
    struct fmt_json_value json;
    (void)argument;
    if (!scan_string(r, v, &text, &json))
        return false;
    char *compact = es_run_take(r, json.len);
    if (!compact)
        return false;
    es_value_of_json((struct esdb_text){compact, fmt_json_strip(&json, compact)}, v);
    return es_jq_can_read_json(v->text);
}

/* Versions differ in whether they allow white space around the number. */
bool es_fn_tonumber(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text;
    struct fmt_json_value json;
    (void)argument;
    if (v->kind == ES_NUMBER)
        return true;
    if (!scan_string(r, v, &text, &json) || json.len != text.len)
        return false;
    es_value_of_json(text, v);
    return v->kind == ES_NUMBER;
}
