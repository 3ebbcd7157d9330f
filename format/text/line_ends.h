/* line_ends.h: recognizes a table whose lines end in CR, and converts them to line feeds.
 *
 * The lines end in CR if, outside quotes, the first two do so before any line feed comes. The text may arrive in any pieces, and
 * each byte keeps its offset. */
#ifndef FMT_TEXT_LINE_ENDS_H
#define FMT_TEXT_LINE_ENDS_H

#include <stdbool.h>
#include <stddef.h>

enum fmt_line_end { FMT_ENDS_ARE_KEPT, FMT_ENDS_ARE_UNKNOWN, FMT_ENDS_ARE_CR };

/* All zero: nothing is converted. Otherwise begin with FMT_ENDS_ARE_UNKNOWN, and describe the table. */
struct fmt_line_ends {
    enum fmt_line_end kind;
    char separator;       /* '\0': any usual one */
    bool has_quotes;      /* that may span lines */
    bool has_backslashes; /* that escape quotes and separators */
    bool has_preamble;    /* its first lines may contain anything, so all lines of the first MiB must end in CR */

    size_t examined; /* bytes */
    size_t cr_lines; /* among them */
    bool is_after_cr;
    enum { FMT_AT_FIELD, FMT_IN_FIELD, FMT_IN_QUOTES, FMT_AFTER_QUOTE } place;
    bool is_escaped;
};

/* Takes the text, whose last `added` bytes are new, and converts it in place. While the kind is unknown, the text must begin
 * where the table does. `is_all`: nothing follows it. */
void fmt_line_ends_convert(struct fmt_line_ends *e, char *text, size_t len, size_t added, bool is_all);

/* Returns whether there is a CR that more text may turn into a line feed. */
static inline bool fmt_line_ends_are_pending(const struct fmt_line_ends *e) {
    return e->kind == FMT_ENDS_ARE_UNKNOWN && e->cr_lines > 0;
}

#endif
