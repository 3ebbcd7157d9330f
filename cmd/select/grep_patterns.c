/* grep_patterns.c: see grep_patterns.h. */
#include "cmd/select/grep_patterns.h"

#include <ctype.h>

#include "cmd/options/arguments.h"
#include "cmd/process/process.h"
#include "cmd/select/sample.h"
#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/warning.h"
#include "libcore/filter/grep.h"

static const char *const options[] = {"grep", "exclude"};

static const struct cmd_given *first_pattern(const char *option) {
    return cmd_was_given("extended-regexp") ? cmd_first(option) : NULL;
}

/* ---- the syntax ---- */

/* An invalid regular expression fails only when it meets an event, and by then a subscription would have saved it. */
static void check_validity(const char *option, const char *pattern) {
    struct esdb_error err = {0};

    if (es_grep_check_pattern(fmt_text(pattern), cmd_has("ignore-case"), &err) < 0)
        cmd_usage_error("--%s '%s': %s; for plain text, leave out -E", option, pattern, err.text);
}

/* These forms are valid in jq too, but there they stand for plain text. */
static void check_syntax_of_grep(const char *pattern) {
    bool has_word_edge = false, lacks_minimum = false;

    for (const char *at = pattern; at[0] && at[1]; at += *at == '\\' ? 2 : 1) {
        has_word_edge |= at[0] == '\\' && (at[1] == '<' || at[1] == '>');
        lacks_minimum |= at[0] == '{' && at[1] == ',' && fmt_is_digit(at[2]);
    }
    if (has_word_edge)
        es_failure(ES_WARN_DOUBTFUL_ARGUMENT,
                   "-E: unlike in grep, \\< and \\> are not the edges of a word; write \\b for "
                   "an edge, and < or > for the sign itself");
    if (lacks_minimum)
        es_failure(ES_WARN_DOUBTFUL_ARGUMENT,
                   "-E: unlike in grep, {,N} is plain text; for at most N repetitions, write {0,N}");
}

void cmd_check_grep_patterns(void) {
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        for (const struct cmd_given *g = first_pattern(options[i]); g; g = cmd_next(g)) {
            check_validity(options[i], g->value);
            check_syntax_of_grep(g->value);
        }
}

/* ---- spaces between the tokens of JSON ---- */

struct spaced_piece {
    struct esdb_text text; /* of the pattern, up to the space, as in level": */
    bool lacks_space;      /* in the sampled objects that have it */
};

static bool needs_space_after_mark(const char *quote) {
    if ((quote[1] != ':' && quote[1] != ',') || quote[2] != ' ')
        return false;
    return quote[3] != '?' && quote[3] != '*' && !fmt_begins(quote + 3, "{0");
}

/* Begins with the word before the quote, but not with the letter of an escape such as \w. */
static struct esdb_text piece_at(const char *pattern, const char *quote) {
    const char *begin = quote;

    while (begin > pattern && (isalnum((unsigned char)begin[-1]) || begin[-1] == '_') &&
           (begin - 1 == pattern || begin[-2] != '\\'))
        begin--;
    return (struct esdb_text){begin, (size_t)(quote - begin) + FMT_LEN("\":")};
}

static bool seek_piece(void *context, const struct esdb_event *e) {
    struct spaced_piece *piece = context;

    if (e->binary || !fmt_text_begins(e->data, "{") || !fmt_text_find(e->data, piece->text))
        return true;
    piece->lacks_space = !fmt_text_find(e->data, (struct esdb_text){piece->text.at, piece->text.len + 1});
    return piece->lacks_space; /* otherwise the piece is inside a string, which keeps its spaces */
}

static void check_spaces(esdb *db, const struct esdb_query *q, const char *pattern) {
    struct spaced_piece piece = {0};

    for (const char *quote = strchr(pattern, '"'); quote && !piece.lacks_space; quote = strchr(quote + 1, '"'))
        if (needs_space_after_mark(quote)) {
            piece.text = piece_at(pattern, quote);
            cmd_sample(db, q, seek_piece, &piece);
        }
    if (piece.lacks_space)
        es_failure(ES_WARN_DOUBTFUL_ARGUMENT,
                   "-E: JSON is stored without a space after '%.*s'; leave that space out, or write ' ?' for it",
                   (int)piece.text.len, piece.text.at);
}

void cmd_check_spaces_of_patterns(esdb *db, const struct esdb_query *q) {
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        for (const struct cmd_given *g = first_pattern(options[i]); g && !cmd_was_given("parse"); g = cmd_next(g))
            check_spaces(db, q, g->value);
}
