/* cell_form.c: see cell_form.h. */
#include "libcore/import/cell_form.h"

#include "format/text/compare.h"
#include "format/text/local_number.h"
#include "libcore/base/time_scan.h"

/* A date has three fields, which a clock may follow, or only two of which one is the name of a month. */
static bool is_date(struct esdb_text cell) {
    struct es_time_scan s = {.at = cell.at, .end = cell.at + cell.len};
    struct es_date_field field;
    unsigned fields = 0, months = 0;

    while (fields < 3 && es_time_take_date_field(&s, &field)) {
        fields++;
        months += field.digits == 0;
        while (next(&s) != '\0' && strchr(" -/.,", next(&s)))
            s.at++;
    }
    if (fields < 3)
        return fields == 2 && months == 1 && s.at == s.end;
    take(&s, 'T');
    return months <= 1 && (s.at == s.end || fmt_is_digit(next(&s)));
}

/* Removes any of the words from both ends of the text, and returns whether there was one. */
static bool strip(struct esdb_text *text, const char *const *words) {
    size_t len = text->len;

    for (; *words; words++) {
        fmt_text_skip(text, *words);
        if (fmt_text_ends(*text, *words))
            text->len -= strlen(*words);
    }
    return text->len < len;
}

static bool is_amount(struct esdb_text cell) {
    static const char *const padding[] = {"(", ")", "-", "+", " ", "\xc2\xa0", "\xe2\x80\xaf", NULL};
    static const char *const currencies[] = {"R$", "$",   "€",   "£",   "¥",   "₹",   "zł", "Kč",
                                             "kr", "Fr.", "USD", "EUR", "GBP", "CHF", NULL};

    strip(&cell, padding);
    if (!strip(&cell, currencies))
        return false;
    strip(&cell, padding);
    bool is_year =
        cell.len == 4 && (fmt_text_begins(cell, "19") || fmt_text_begins(cell, "20")) && fmt_is_digit(cell.at[2]);

    return !is_year && fmt_is_any_local_number(cell); /* "EUR 2024" rather names a column of amounts */
}

enum es_cell_form es_cell_form_of(struct esdb_text cell) {
    if (cell.len == 0)
        return ES_CELL_OTHER;
    if (is_date(cell))
        return ES_CELL_DATE;
    return is_amount(cell) ? ES_CELL_AMOUNT : ES_CELL_OTHER;
}
