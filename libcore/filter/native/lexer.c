#include "libcore/filter/native/lexer.h"

#include <string.h>

#include "format/text/compare.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/jq_arguments.h"

static bool is_name_start(char c) {
    return es_is_name(c) && !fmt_is_digit(c);
}

static char peek(const struct es_lexer *l, size_t ahead) {
    return (size_t)(l->end - l->at) > ahead ? l->at[ahead] : '\0';
}

/* Takes the name that starts `from` characters ahead. */
static void take_name(struct es_lexer *l, size_t from, struct es_token *out) {
    const char *p = l->at + from;

    out->text.at = p;
    while (p < l->end && es_is_name(*p))
        p++;
    out->text.len = (size_t)(p - out->text.at);
    l->at = p;
    if (peek(l, 0) == ':' && peek(l, 1) == ':') /* the name of a module */
        out->kind = ES_TOKEN_OTHER;
}

static bool is_json(struct esdb_text text) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;

    return fmt_json_scan(text.at, text.len, &value, &wrong) == FMT_JSON_OK;
}

/* Accepts only numbers that are valid JSON: jq's grammar is wider. */
static void take_number(struct es_lexer *l, struct es_token *out) {
    const char *p = l->at;

    while (p < l->end && (es_is_name(*p) || *p == '.' || ((*p == '+' || *p == '-') && (p[-1] == 'e' || p[-1] == 'E'))))
        p++;
    out->text = (struct esdb_text){l->at, (size_t)(p - l->at)};
    out->kind = is_json(out->text) ? ES_TOKEN_NUMBER : ES_TOKEN_OTHER;
    l->at = p;
}

/* l->at is an opening quote. Control characters, escapes that JSON lacks and lone surrogates are left to jq. */
static void take_string(struct es_lexer *l, struct es_token *out) {
    size_t len = 1, left = (size_t)(l->end - l->at);

    while (len < left && l->at[len] != '"' && !(l->at[len] == '\\' && peek(l, len + 1) == '('))
        len += l->at[len] == '\\' ? 2 : 1;
    out->kind = ES_TOKEN_OPEN_STRING;
    if (len >= left)
        return;

    /* A piece has no closing quote, so a copy with one is checked. */
    struct esdb_text whole = {l->at, len + 1}, closed = {l->room, len + 1};
    bool is_piece = l->at[len] != '"';

    *(char *)mempcpy(l->room, l->at, len) = '"';
    out->kind = ES_TOKEN_OTHER;
    if (!is_json(closed) || fmt_json_has_lone_surrogate(closed))
        return;
    out->kind = is_piece ? ES_TOKEN_PIECE : ES_TOKEN_STRING;
    out->text = (struct esdb_text){l->room, fmt_json_decode(whole, l->room, whole.len)};
    l->room += out->text.len;
    l->at += whole.len + is_piece;
}

void es_lexer_resume_string(struct es_lexer *l, struct es_token *out) {
    *(char *)--l->at = '"'; /* in the parser's copy */
    take_string(l, out);
}

static enum es_token_kind take(struct es_lexer *l, size_t len, enum es_token_kind kind) {
    l->at += len;
    return kind;
}

/* A sign comes before the shorter ones that it begins with. */
static const struct {
    char text[4];
    enum es_token_kind kind;
} signs[] = {
    {"==", ES_TOKEN_COMPARISON},   {"!=", ES_TOKEN_COMPARISON}, {"<=", ES_TOKEN_COMPARISON},
    {"<", ES_TOKEN_COMPARISON},    {">=", ES_TOKEN_COMPARISON}, {">", ES_TOKEN_COMPARISON},
    {"|=", ES_TOKEN_OPERATOR},     {"|", ES_TOKEN_PIPE},        {"//=", ES_TOKEN_OPERATOR},
    {"//", ES_TOKEN_ALTERNATIVE},  {"-=", ES_TOKEN_OPERATOR},   {"-", ES_TOKEN_MINUS},
    {"?/", ES_TOKEN_OTHER},        {"?", ES_TOKEN_QUESTION},    {",", ES_TOKEN_COMMA},
    {"(", ES_TOKEN_OPEN},          {")", ES_TOKEN_CLOSE},       {"[", ES_TOKEN_BRACKET},
    {"]", ES_TOKEN_BRACKET_CLOSE}, {"{", ES_TOKEN_BRACE},       {"}", ES_TOKEN_BRACE_CLOSE},
    {";", ES_TOKEN_SEMICOLON},     {":", ES_TOKEN_COLON},       {"=", ES_TOKEN_OPERATOR},
    {"+=", ES_TOKEN_OPERATOR},     {"+", ES_TOKEN_PLUS},        {"*=", ES_TOKEN_OPERATOR},
    {"*", ES_TOKEN_PRODUCT},       {"/=", ES_TOKEN_OPERATOR},   {"/", ES_TOKEN_PRODUCT},
    {"%=", ES_TOKEN_OPERATOR},     {"%", ES_TOKEN_PRODUCT},
};

static enum es_token_kind take_sign(struct es_lexer *l) {
    struct esdb_text rest = {l->at, (size_t)(l->end - l->at)};

    for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
        if (fmt_text_begins(rest, signs[i].text))
            return take(l, strlen(signs[i].text), signs[i].kind);
    return memchr("!&'`~^", *l->at, 6) ? ES_TOKEN_NO_CHARACTER : ES_TOKEN_OTHER;
}

void es_lexer_next(struct es_lexer *l, struct es_token *out) {
    while (l->at < l->end && (*l->at == ' ' || *l->at == '\t' || *l->at == '\n'))
        l->at++;
    *out = (struct es_token){.kind = ES_TOKEN_END, .at = l->at};
    if (l->at == l->end)
        return;

    char c = *l->at;

    if (c == '.') {
        out->kind = ES_TOKEN_FIELD;
        if (is_name_start(peek(l, 1)))
            take_name(l, 1, out);
        else if (peek(l, 1) == '.' || fmt_is_digit(peek(l, 1)))
            out->kind = ES_TOKEN_OTHER;
        else
            out->kind = take(l, 1, ES_TOKEN_DOT);
    } else if (is_name_start(c)) {
        out->kind = ES_TOKEN_NAME;
        take_name(l, 0, out);
    } else if (c == '@') {
        out->kind = ES_TOKEN_FORMAT;
        take_name(l, 1, out);
    } else if (fmt_is_digit(c)) {
        take_number(l, out);
    } else if (c == '"') {
        take_string(l, out);
    } else {
        out->kind = take_sign(l);
    }
}

/* ---- errors ---- */

/* Returns the place of `at` as a character number, from 1. */
static size_t column(const struct es_lexer *l, const char *at) {
    struct esdb_text own = es_jq_own_text((struct esdb_text){l->start, (size_t)(l->end - l->start)}, NULL);
    size_t n = 1;

    for (const char *p = own.at; p < at; p++)
        n += ((unsigned char)*p & 0xc0) != 0x80;
    return n;
}

#define EXCERPT_MAX 24

/* Describes the text at `at`, limited to a few words and without control characters. */
static void excerpt(const struct es_lexer *l, const char *at, char out[EXCERPT_MAX + 4]) {
    size_t left = (size_t)(l->end - at), n = left < EXCERPT_MAX ? left : EXCERPT_MAX;

    while (n < left && n > 0 && ((unsigned char)at[n] & 0xc0) == 0x80)
        n--;
    for (size_t i = 0; i < n; i++)
        out[i] = (unsigned char)at[i] < 0x20 ? ' ' : at[i];
    memcpy(out + n, n < left ? "..." : "", n < left ? 4 : 1);
}

int es_lexer_fail(const struct es_lexer *l, const char *at, const char *what, struct esdb_error *err) {
    char near[EXCERPT_MAX + 4];

    excerpt(l, at, near);
    if (near[0] == '\0')
        return es_fail(err, ESDB_EUSAGE, "select expression: %s at the end", what);
    return es_fail(err, ESDB_EUSAGE, "select expression, character %zu: %s at '%s'", column(l, at), what, near);
}
