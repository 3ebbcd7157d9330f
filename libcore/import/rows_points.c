/* rows_points.c: see rows_points.h. */
#include "libcore/import/rows_points.h"

#include "format/text/compare.h"

#define AHEAD_BYTES (1u << 20)  /* of the rows that may settle a doubt */
#define START_BYTES (64u << 10) /* of the first rows, which each run of a resumed import examines again */
#define NAME_SHOWN 60u          /* bytes */

enum point { POINT_NONE, POINT_IS_DECIMAL, POINT_IS_AMBIGUOUS };

static const char *after_digits(const char *at, const char *end) {
    while (at < end && fmt_is_digit(*at))
        at++;
    return at;
}

/* Each field passes here, and most leave at their first byte. */
static inline enum point point_of(struct esdb_text value) {
    const char *end = value.at + value.len, *whole = value.at + (value.len > 0 && *value.at == '-');
    const char *point = after_digits(whole, end);

    if (point == whole || end - point < 2 || *point != '.' || (*whole == '0' && point - whole > 1) ||
        after_digits(point + 1, end) != end)
        return POINT_NONE;
    return *whole != '0' && point - whole <= 3 && end - point == 4 ? POINT_IS_AMBIGUOUS : POINT_IS_DECIMAL;
}

/* Marks the columns that have a fraction within so many bytes. Returns whether input that has not arrived could mark others. */
static bool find_fractions(struct es_ingest *g, struct place p, size_t most) {
    struct es_rows *r = &g->rows;
    const bool is_cut = (size_t)(p.end - p.at) > most;
    enum es_ingest_result answer = ES_INGEST_EVENT;
    struct row_field f;

    if (is_cut)
        p = (struct place){p.at, p.at + most, false};
    for (size_t i = 0; p.at < p.end && (answer = next_field(g, &p, &f)) == ES_INGEST_EVENT; i = f.is_last ? 0 : i + 1)
        if (i < r->count && !r->columns[i].has_fraction)
            r->columns[i].has_fraction = point_of(trimmed(f.text)) == POINT_IS_DECIMAL;
    return !is_cut && !p.eof && answer != ES_INGEST_BAD;
}

void es_rows_watch_points(struct es_ingest *g, struct place p) {
    g->rows.may_group_by_points = g->rows.separator == ';' && !g->dialect.decimal_mark && !g->dialect.is_exact &&
                                  !es_is_accepted(ES_WARN_WRONG_FORMAT);
    if (g->rows.may_group_by_points && g->o->resume)
        find_fractions(g, p, START_BYTES);
}

static enum es_ingest_result settle(struct es_ingest *g, struct place p, const struct es_column *c,
                                    const struct row_field *f) {
    const struct esdb_text number = trimmed(f->text);
    const bool may_come = find_fractions(g, p, AHEAD_BYTES);

    if (c->has_fraction)
        return ES_INGEST_EVENT;
    g->rows.awaits_fraction = may_come && !g->cannot_await_fraction;
    if (g->rows.awaits_fraction)
        return ES_INGEST_MORE;
    return es_ingest_doubt(
        g, ES_WARN_WRONG_FORMAT, f->begin,
        "column %.*s has %.*s, whose point may separate thousands; if it does, use --decimal-mark ',', "
        "and otherwise --decimal-mark '.'",
        (int)(c->len <= NAME_SHOWN ? c->len - 1 : NAME_SHOWN), c->key, (int)number.len, number.at);
}

enum es_ingest_result es_rows_check_points(struct es_ingest *g, struct place p) {
    struct es_rows *r = &g->rows;
    const struct row_field *fields = (const void *)r->fields.at;
    enum es_ingest_result answer = ES_INGEST_EVENT;

    r->awaits_fraction = false;
    for (size_t i = 0; answer == ES_INGEST_EVENT && i < r->count && i < r->fields.len / sizeof *fields; i++) {
        struct es_column *c = &r->columns[i];

        if (c->has_fraction || c->is_text || !c->key)
            continue;
        const enum point point = point_of(trimmed(fields[i].text));

        c->has_fraction = point == POINT_IS_DECIMAL;
        if (point == POINT_IS_AMBIGUOUS)
            answer = settle(g, p, c, &fields[i]);
    }
    return answer;
}
