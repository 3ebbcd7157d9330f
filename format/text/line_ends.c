/* line_ends.c: see line_ends.h. */
#include "format/text/line_ends.h"

#include "format/text/compare.h"
#include "format/text/encoding.h"
#include "format/text/table_start.h"

#define EXAMINED_MAX (1u << 20) /* bytes; the caller has to keep them */

static bool is_separator(const struct fmt_line_ends *e, char c) {
    return e->separator ? c == e->separator : c != '\0' && strchr(FMT_SEPARATORS, c);
}

/* Advances over a byte, and returns whether it is outside quotes. A quote opens only at the beginning of a field. */
static bool pass_byte(struct fmt_line_ends *e, char c) {
    bool is_escaped = e->is_escaped;

    e->is_escaped = e->has_backslashes && c == '\\' && !is_escaped;
    if (is_escaped)
        return e->place != FMT_IN_QUOTES;
    if (e->place == FMT_IN_QUOTES)
        e->place = c == '"' ? FMT_AFTER_QUOTE : FMT_IN_QUOTES;
    else if (c == '"' && e->has_quotes && e->place != FMT_IN_FIELD)
        e->place = FMT_IN_QUOTES;
    else if (c == '\r' || c == '\n' || is_separator(e, c))
        e->place = FMT_AT_FIELD;
    else if (c != ' ' || e->place != FMT_AT_FIELD)
        e->place = FMT_IN_FIELD;
    return e->place != FMT_IN_QUOTES;
}

static enum fmt_line_end find_kind(struct fmt_line_ends *e, const char *text, size_t len, bool is_all) {
    while (e->examined < len && e->examined < EXAMINED_MAX) {
        char c = text[e->examined++];
        bool is_outside = pass_byte(e, c);

        if (c == '\n' && is_outside)
            return FMT_ENDS_ARE_KEPT;
        e->cr_lines += e->is_after_cr && c != '\r';
        e->is_after_cr = c == '\r' && is_outside;
        if (e->cr_lines == 2 && !e->has_preamble)
            return FMT_ENDS_ARE_CR;
        if (e->examined == fmt_bom(text, len))
            e->place = FMT_AT_FIELD;
    }
    if (!is_all && e->examined < EXAMINED_MAX)
        return FMT_ENDS_ARE_UNKNOWN;
    return e->cr_lines > 0 ? FMT_ENDS_ARE_CR : FMT_ENDS_ARE_KEPT;
}

/* Prepares for converting the text from its beginning, where a line like "sep=;" may name the separator. */
static void start_again(struct fmt_line_ends *e, struct esdb_text text) {
    e->place = FMT_AT_FIELD;
    e->is_escaped = false;
    if (!e->separator && fmt_text_skip(&text, "sep=") && text.len > 1 && text.at[1] == '\r')
        e->separator = *text.at;
}

void fmt_line_ends_convert(struct fmt_line_ends *e, char *text, size_t len, size_t added, bool is_all) {
    size_t first = len - added;

    if (e->kind == FMT_ENDS_ARE_UNKNOWN) {
        e->kind = find_kind(e, text, len, is_all);
        first = fmt_bom(text, len);
        if (e->kind == FMT_ENDS_ARE_CR)
            start_again(e, (struct esdb_text){text + first, len - first});
    }
    if (e->kind != FMT_ENDS_ARE_CR)
        return;
    for (size_t i = first; i < len; i++)
        if (pass_byte(e, text[i]) && text[i] == '\r')
            text[i] = '\n';
}
