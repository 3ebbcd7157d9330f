/* tally_doubts.c: see tally_doubts.h. */
#include "libcore/fold/tally_doubts.h"

#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "format/text/json.h"
#include "libcore/filter/log_time.h"
#include "libcore/filter/native/text_order.h"
#include "libcore/fold/tally_plan.h"

#define EXAMPLE_MAX 40u  /* bytes of a value that a warning shows */
#define ID_LENGTH_MIN 7u /* that of an abbreviated commit */

struct example {
    char text[6 * EXAMPLE_MAX + sizeof "..."];
};

static struct example example_of(struct esdb_text value) {
    struct example e = {""};
    size_t len = value.len < EXAMPLE_MAX ? value.len : EXAMPLE_MAX;
    while (len > 0 && len < value.len && !es_starts_character(value.at[len]))
        len--;
    size_t end = fmt_json_escape(value.at, len, e.text);
    snprintf(e.text + end, sizeof e.text - end, "%s", len < value.len ? "..." : "");
    return e;
}

/* ---- the forms of texts ---- */

static bool is_letter(char c) {
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

static bool is_separator(char c) {
    return c == '-' || c == '/' || c == '.' || c == ' ' || c == ',';
}

static bool is_in_id(char c) {
    return fmt_is_digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'f') || c == '-';
}

/* Removes the characters of a class from the beginning of a text, and returns their number. */
static inline size_t skip(struct esdb_text *text, bool (*is_in_class)(char)) {
    size_t count = 0;
    while (count < text->len && is_in_class(text->at[count]))
        count++;
    *text = (struct esdb_text){text->at + count, text->len - count};
    return count;
}

/* Returns what follows the number at the beginning of a text. It is absent if there is no number. */
static struct esdb_text after_number(struct esdb_text text) {
    fmt_text_skip(&text, "-");
    if (skip(&text, fmt_is_digit) == 0)
        return fmt_text(NULL);
    if (fmt_text_skip(&text, "."))
        skip(&text, fmt_is_digit);
    return text;
}

/* Removes the English name of a month or weekday, which may be abbreviated, and the separators that must follow it. */
static bool skip_calendar_name(struct esdb_text *text) {
    static const char names[][10] = {"January",   "February",  "March",   "April",    "May",      "June",   "July",
                                     "August",    "September", "October", "November", "December", "Monday", "Tuesday",
                                     "Wednesday", "Thursday",  "Friday",  "Saturday", "Sunday"};
    struct esdb_text rest = *text;
    size_t len = rest.len > 0 && *rest.at <= 'Z' ? skip(&rest, is_letter) : 0;
    if (len < 3 || len >= sizeof *names || skip(&rest, is_separator) == 0)
        return false;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (*names[i] == *text->at && (len == 3 || !names[i][len]) && memcmp(names[i], text->at, len) == 0) {
            *text = rest;
            return true;
        }
    return false;
}

/* Recognizes dates like "Mar 5", "Tue Mar 05", "05/Mar/2024", "05.03.2024" and "03/05/24". */
static bool begins_with_day_or_month(struct esdb_text text) {
    if (skip_calendar_name(&text))
        return skip_calendar_name(&text) || skip(&text, fmt_is_digit) > 0;
    size_t digits = skip(&text, fmt_is_digit);
    const bool has_slash = fmt_text_begins(text, "/");
    if (digits == 0 || digits > 2 || skip(&text, is_separator) != 1)
        return false;
    if (skip_calendar_name(&text))
        return true;
    if (skip(&text, fmt_is_digit) > 2 || skip(&text, is_separator) != 1)
        return false;
    digits = skip(&text, fmt_is_digit);
    return digits == 4 || (digits == 2 && has_slash);
}

/* Most words and paths show by their first character that they are neither a number nor a date. */
static bool is_plainly_text(struct esdb_text t) {
    return t.len == 0 || *t.at == '/' || (unsigned char)*t.at > 'Z';
}

static bool do_offsets_reverse(struct esdb_text a, struct esdb_text b) {
    int order;
    return es_order_across_offsets(a, b, &order) && order != 0 && (order < 0) != (fmt_text_compare(a, b) < 0);
}

/* Positive numbers sort as text if only their digits differ, as in "007" and "120", or "09:30" and "10:15". */
static bool have_same_form(struct esdb_text a, struct esdb_text b) {
    if (a.len != b.len || *a.at == '-')
        return false;
    for (size_t i = 0; i < a.len; i++)
        if (a.at[i] != b.at[i] && !(fmt_is_digit(a.at[i]) && fmt_is_digit(b.at[i])))
            return false;
    return true;
}

/* A hash or UUID begins with a digit only by chance. */
static bool are_ids(struct esdb_text a, struct esdb_text b) {
    const size_t len = a.len;
    return len == b.len && len >= ID_LENGTH_MIN && *a.at != '-' && skip(&a, is_in_id) == len &&
           skip(&b, is_in_id) == len;
}

/* ---- the order of texts ---- */

static void note_order(struct es_tally_doubts *d, const char *option, struct esdb_text a, struct esdb_text b,
                       const char *advice) {
    snprintf(d->text_order, sizeof d->text_order, "--%s compared \"%s\" and \"%s\" as text; %s", option,
             example_of(a).text, example_of(b).text, advice);
}

/* One word that begins with a digit, such as "3M" among names, is no reason for doubt. A number beside "n/a" is. */
static void check_numbers(struct es_tally_doubts *d, const char *option, struct esdb_text a, struct esdb_text b) {
    struct esdb_text after_a = after_number(a), after_b = after_number(b);
    const struct esdb_text unit = after_a.len > 0 ? after_a : after_b;
    const bool are_numbers = unit.len == 0 ? after_a.at || after_b.at : after_a.at && after_b.at;
    if (!are_numbers || have_same_form(a, b) || are_ids(a, b))
        return;
    char advice[sizeof(struct example) + 100] = "give an expression that makes one number of each";
    char room[ES_CONVERSION_ROOM];
    const bool is_a_number = after_a.at && after_a.len == 0;
    const char *conversion = es_number_conversion(is_a_number ? b : a, room);
    if (conversion && (unit.len == 0 || fmt_text_equal(after_a, after_b))) /* "5k" beside "300" is not 5 */
        snprintf(advice, sizeof advice, "to compare numbers%s, add: | %s", unit.len > 0 ? " of one unit" : "",
                 conversion);
    note_order(d, option, a, b, advice);
}

void es_tally_note_texts(struct es_tally_doubts *d, const char *option, struct esdb_text a, struct esdb_text b) {
    if (*d->text_order || (is_plainly_text(a) && is_plainly_text(b)))
        return;
    const bool are_iso = es_begins_with_iso_date(a) && es_begins_with_iso_date(b);
    if (are_iso ? do_offsets_reverse(a, b) : begins_with_day_or_month(a) && begins_with_day_or_month(b))
        note_order(d, option, a, b,
                   "to compare times, give their path to --log-time, and use --min time or --max time");
    else if (!are_iso)
        check_numbers(d, option, a, b);
}

void es_tally_note_mixture(struct es_tally_doubts *d, const char *option, struct esdb_text text) {
    char room[ES_CONVERSION_ROOM];
    if (*d->text_order)
        return;
    const char *conversion = after_number(text).len > 0 ? NULL : es_number_conversion(text, room);
    snprintf(d->text_order, sizeof d->text_order,
             "--%s met both numbers and strings, such as \"%s\", and every string counts as larger%s%s", option,
             example_of(text).text, conversion ? "; to compare numbers, add: | " : "", conversion ? conversion : "");
}

/* ---- periods ---- */

void es_tally_note_first_time(struct es_tally_doubts *d, const struct es_tally_plan *t, const struct esdb_event *e) {
    for (const struct es_tally_part *p = t->part; t->log_time && p < t->part + t->parts; p++)
        if (p->kind == ES_PART_TIME && strstr(p->period.format, "%H"))
            d->lacks_clock = es_log_time_is_date_alone(t->log_time, e);
}

/* ---- warning ---- */

void es_tally_warn_of_doubts(const struct es_tally_doubts *d) {
    if (*d->text_order)
        es_failure(ES_WARN_TEXT_ORDER, "%s", d->text_order);
    if (d->lacks_clock)
        es_failure(ES_WARN_GUESSED_TIME,
                   "--log-time found a date without a time of day, which was counted as midnight; "
                   "give it a field that has both, or the whole line");
}
