/* grep_patterns.c: see grep_patterns.h. */
#include "cmd/select/grep_patterns.h"

#include <ctype.h>
#include <stdio.h>

#include "cmd/options/arguments.h"
#include "cmd/process/process.h"
#include "cmd/select/sample.h"
#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/warning.h"
#include "libcore/filter/grep.h"
#include "libcore/filter/mistakes.h"

static const char *const options[] = {"grep", "exclude"};

static const struct cmd_given *first_pattern(const char *option) {
    return cmd_was_given("extended-regexp") ? cmd_first(option) : NULL;
}

/* An invalid regular expression fails only when it meets an event, and by then a subscription would have saved it. */
void cmd_check_grep_patterns(void) {
    struct esdb_error err = {0};

    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        for (const struct cmd_given *g = first_pattern(options[i]); g; g = cmd_next(g)) {
            if (es_grep_check_pattern(fmt_text(g->value), cmd_has("ignore-case"), &err) < 0)
                cmd_usage_error("--%s '%s': %s; for plain text, leave out -E", options[i], g->value, err.text);
            es_warn_of_mistakes_in_pattern(fmt_text(g->value));
        }
}

/* ---- spaces between the tokens of JSON ---- */

#define WORD_MAX 60

struct spaced_piece {
    char text[WORD_MAX + sizeof "\": "]; /* as in level": , with its space */
    bool lacks_space;                    /* in the sampled objects that have it */
};

static bool needs_space(const char *at) {
    const char *after = *at == ' ' ? at + 1 : fmt_begins(at, "\\s") ? at + 2 : NULL;

    return after && *after != '?' && *after != '*' && !fmt_begins(after, "{0");
}

/* Begins with the word before the quote, but not with the letter of an escape such as \w, nor with a word whose case is open. */
static struct esdb_text piece_at(const char *pattern, const char *quote) {
    const char *begin = quote;

    while (begin > pattern && quote - begin < WORD_MAX && (isalnum((unsigned char)begin[-1]) || begin[-1] == '_') &&
           (begin - 1 == pattern || begin[-2] != '\\') && !cmd_has("ignore-case"))
        begin--;
    return (struct esdb_text){begin, (size_t)(quote - begin) + FMT_LEN("\":")};
}

/* An alternative of the pattern may have the piece as it is stored. */
static bool always_needs_space(const char *pattern, struct esdb_text piece) {
    for (const char *at = pattern; (at = fmt_text_find(fmt_text(at), piece)); at++)
        if (!needs_space(at + piece.len))
            return false;
    return true;
}

static bool seek_piece(void *context, const struct esdb_event *e) {
    struct spaced_piece *piece = context;
    const struct esdb_text spaced = fmt_text(piece->text), stored = {spaced.at, spaced.len - 1};

    if (e->binary || !fmt_text_begins(e->data, "{") || !fmt_text_find(e->data, stored))
        return true;
    piece->lacks_space = !fmt_text_find(e->data, spaced);
    return piece->lacks_space; /* otherwise the piece is inside a string, which keeps its spaces */
}

static void check_spaces(esdb *db, const struct esdb_query *q, const char *pattern) {
    struct spaced_piece piece = {0};

    for (const char *quote = strchr(pattern, '"'); quote && !piece.lacks_space; quote = strchr(quote + 1, '"')) {
        const struct esdb_text text = piece_at(pattern, quote);

        if ((quote[1] != ':' && quote[1] != ',') || !always_needs_space(pattern, text))
            continue;
        snprintf(piece.text, sizeof piece.text, "%.*s ", (int)text.len, text.at);
        cmd_sample(db, q, seek_piece, &piece);
    }
    if (piece.lacks_space)
        es_failure(ES_WARN_DOUBTFUL_ARGUMENT,
                   "-E: JSON is stored without a space after '%.*s'; leave that space out, or write ' ?' for it",
                   (int)strlen(piece.text) - 1, piece.text);
}

void cmd_check_spaces_of_patterns(esdb *db, const struct esdb_query *q) {
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        for (const struct cmd_given *g = first_pattern(options[i]); g && !cmd_was_given("parse"); g = cmd_next(g))
            check_spaces(db, q, g->value);
}
