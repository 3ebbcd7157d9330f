/* cell_form.c: see cell_form.h. */
#include "libcore/import/cell_form.h"

#include "format/text/compare.h"
#include "format/text/local_number.h"
#include "libcore/base/number.h"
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

enum es_cell_form es_cell_form_of(struct esdb_text cell) {
    if (cell.len == 0)
        return ES_CELL_OTHER;
    if (is_date(cell))
        return ES_CELL_DATE;
    if (!fmt_is_amount(cell) || es_digits_parse(cell, &(uint64_t){0}))
        return ES_CELL_OTHER;
    return fmt_strip_currency(&cell) ? ES_CELL_MONEY : ES_CELL_NUMBER;
}
