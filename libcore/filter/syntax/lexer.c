/* lexer.c: see lexer.h. */
#include "libcore/filter/syntax/lexer.h"

#include <string.h>

static bool is_one_of(char c, const char *characters) {
    return c != '\0' && strchr(characters, c) != NULL;
}

static struct esdb_text after(struct esdb_text text, size_t len) {
    return (struct esdb_text){text.at + len, text.len - len};
}

size_t es_jq_name_length(struct esdb_text text) {
    size_t len = 0;

    for (; len < text.len; len++) {
        char c = text.at[len];
        bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';

        if (!is_letter && !(len > 0 && fmt_is_digit(c)))
            break;
    }
    return len;
}

static size_t path_length(struct esdb_text text) {
    size_t len = 0;

    while (len < text.len && text.at[len] == '.') {
        size_t name_len = es_jq_name_length(after(text, len + 1));

        if (name_len == 0)
            break;
        len += 1 + name_len;
    }
    return len;
}

/* Returns where the run of these characters ends that begins at `from`. */
static size_t run_end(struct esdb_text text, size_t from, const char *characters) {
    while (from < text.len && is_one_of(text.at[from], characters))
        from++;
    return from;
}

static size_t number_length(struct esdb_text text) {
    size_t len = run_end(text, 0, "0123456789.");

    if (len + 1 >= text.len || !is_one_of(text.at[len], "eE"))
        return len;

    size_t exponent = len + 1 + is_one_of(text.at[len + 1], "+-"), end = run_end(text, exponent, "0123456789");

    return end > exponent ? end : len;
}

/* In some versions, a final backslash continues a comment, and a carriage return ends it. */
static void skip_space_and_comments(struct es_jq_words *w) {
    bool is_comment = false;

    for (; w->rest.len > 0; w->rest = after(w->rest, 1)) {
        char c = w->rest.at[0];

        if (is_comment && c == '\r')
            w->is_ambiguous |= !fmt_text_begins(w->rest, "\r\n");
        if (is_comment && c == '\\')
            w->is_ambiguous |= w->rest.len == 1 || is_one_of(w->rest.at[1], "\r\n");
        w->has_comments |= c == '#' || c == '\r';
        is_comment = c == '#' || (is_comment && c != '\n');
        if (!is_comment && !is_one_of(c, " \t\r\n"))
            break;
    }
}

static void take(struct es_jq_words *w, enum es_jq_word_kind kind, size_t len) {
    w->word = (struct es_jq_word){kind, {w->rest.at, len}, w->rest.at};
    w->rest = after(w->rest, len);
}

/* Takes a string up to its closing quote, or up to the backslash that begins an interpolation. */
static void take_string(struct es_jq_words *w) {
    size_t len = w->is_in_string ? 0 : 1;
    bool is_escaped = false;

    w->is_in_string = true;
    for (; len < w->rest.len && w->is_in_string; len++) {
        char c = w->rest.at[len];

        if (is_escaped && c == '(')
            break;
        w->is_in_string = is_escaped || c != '"';
        is_escaped = !is_escaped && c == '\\';
    }
    take(w, ES_JQ_WORD_STRING, len);
}

static size_t sign_length(struct esdb_text text) {
    static const char *const long_signs[] = {"?//", "//=", "//", "..", "::"};

    for (size_t i = 0; i < sizeof long_signs / sizeof *long_signs; i++)
        if (fmt_text_begins(text, long_signs[i]))
            return strlen(long_signs[i]);
    return text.len > 1 && text.at[1] == '=' && is_one_of(text.at[0], "=!<>|+-*/%") ? 2 : 1;
}

static void take_sign(struct es_jq_words *w) {
    char c = w->rest.at[0];

    if (c == '(') {
        w->interpolations = w->interpolations << 1 | w->is_in_string;
        w->is_in_string = false;
    } else if (c == ')') {
        w->is_in_string = w->interpolations & 1;
        w->interpolations >>= 1;
    }
    take(w, ES_JQ_WORD_SIGN, sign_length(w->rest));
}

static void take_variable(struct es_jq_words *w) {
    const char *sign = w->rest.at;

    w->rest = after(w->rest, 1);
    skip_space_and_comments(w); /* jq 1.6 allows them after the dollar sign */
    take(w, ES_JQ_WORD_VARIABLE, es_jq_name_length(w->rest));
    w->word.at = sign;
}

bool es_jq_words_next(struct es_jq_words *w) {
    w->previous = w->word;
    if (!w->is_in_string)
        skip_space_and_comments(w);
    if (w->rest.len == 0) {
        w->word = (struct es_jq_word){ES_JQ_WORD_END, w->rest, w->rest.at};
        return false;
    }

    char c = w->rest.at[0];
    bool resumes_string = w->is_in_string && w->previous.kind != ES_JQ_WORD_STRING;

    if (resumes_string || c == '"')
        take_string(w);
    else if (c == '$')
        take_variable(w);
    else if (c == '@')
        take(w, ES_JQ_WORD_FORMAT, 1 + es_jq_name_length(after(w->rest, 1)));
    else if (fmt_is_digit(c) || (c == '.' && w->rest.len > 1 && fmt_is_digit(w->rest.at[1])))
        take(w, ES_JQ_WORD_NUMBER, number_length(w->rest));
    else if (es_jq_name_length(w->rest) > 0)
        take(w, ES_JQ_WORD_NAME, es_jq_name_length(w->rest));
    else if (path_length(w->rest) > 0)
        take(w, ES_JQ_WORD_PATH, path_length(w->rest));
    else
        take_sign(w);
    return true;
}

struct es_jq_word es_jq_words_peek(const struct es_jq_words *w) {
    struct es_jq_words ahead = *w;

    es_jq_words_next(&ahead);
    return ahead.word;
}

bool es_jq_word_is(struct es_jq_word word, const char *text) {
    return (word.kind == ES_JQ_WORD_NAME || word.kind == ES_JQ_WORD_SIGN) && fmt_text_is(word.text, text);
}

bool es_jq_word_is_among(struct es_jq_word word, const char *texts) {
    while (*texts && (word.kind == ES_JQ_WORD_NAME || word.kind == ES_JQ_WORD_SIGN)) {
        size_t len = strcspn(texts, " ");

        if (fmt_text_equal(word.text, (struct esdb_text){texts, len}))
            return true;
        texts += len + (texts[len] == ' ');
    }
    return false;
}
