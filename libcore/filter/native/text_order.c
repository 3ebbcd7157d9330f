/* text_order.c: see text_order.h. */
#include "libcore/filter/native/text_order.h"

#include <stdio.h>
#include <string.h>

#include "format/text/compare.h"
#include "format/text/digits.h"

#define EXAMPLE_MAX 30 /* bytes; a longer text may have been cut off */
#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* Removes these characters from the beginning of a text, and returns their number. */
static size_t skip(struct esdb_text *text, const char *characters) {
    size_t count = 0;
    while (count < text->len && text->at[count] && strchr(characters, text->at[count]))
        count++;
    *text = (struct esdb_text){text->at + count, text->len - count};
    return count;
}

/* ---- numbers ---- */

const char *es_number_conversion(struct esdb_text text, char room[ES_CONVERSION_ROOM]) {
    struct esdb_text rest = text;
    fmt_text_skip(&rest, "-");
    const bool has_number = skip(&rest, DIGITS) > 0;
    if (has_number && fmt_text_skip(&rest, "."))
        skip(&rest, DIGITS);
    const struct esdb_text unit = rest;
    skip(&rest, has_number ? LETTERS " /%" : LETTERS " /-?");
    if (rest.len > 0 || text.len > EXAMPLE_MAX)
        return NULL;
    if (has_number && unit.len == 0)
        return "values | tonumber";
    if (has_number)
        snprintf(room, ES_CONVERSION_ROOM, "numbers, (strings | rtrimstr(\"%.*s\") | tonumber)", (int)unit.len,
                 unit.at);
    else
        snprintf(room, ES_CONVERSION_ROOM, "values | select(. != \"%.*s\") | tonumber", (int)text.len, text.at);
    return room;
}

/* ---- dates ---- */

/* A date as YYYYMMDD in both of its readings; 0: it cannot be read so. */
struct readings {
    unsigned day_first, month_first;
};

/* Takes up to so many digits. 0: there is none. */
static unsigned take_number(struct esdb_text *text, unsigned digits) {
    unsigned number = 0;
    for (; digits > 0 && text->len > 0 && fmt_is_digit(*text->at); digits--, text->len--)
        number = number * 10 + (unsigned)(*text->at++ - '0');
    return number;
}

static unsigned take_month_name(struct esdb_text *text) {
    static const char names[][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    for (unsigned i = 0; i < 12; i++)
        if (fmt_text_skip(text, names[i]))
            return i + 1;
    return 0;
}

static unsigned number_date(unsigned year, unsigned month, unsigned day) {
    return year >= 1900 && month <= 12 && day <= 31 ? year * 10000 + month * 100 + day : 0;
}

static struct readings read_date(struct esdb_text text) {
    const unsigned first = take_number(&text, 2);
    if (first == 0 || skip(&text, "/.- ") != 1)
        return (struct readings){0};
    const unsigned named_month = take_month_name(&text), second = named_month ? named_month : take_number(&text, 2);
    if (second == 0 || skip(&text, "/.- ") != 1)
        return (struct readings){0};
    const unsigned year = take_number(&text, 4);
    return (struct readings){number_date(year, second, first), named_month ? 0 : number_date(year, first, second)};
}

static bool contradict(unsigned a, unsigned b, bool is_less) {
    return a > 0 && b > 0 && a != b && (a < b) != is_less;
}

bool es_dates_may_sort_wrongly(struct esdb_text a, struct esdb_text b) {
    const struct readings of_b = read_date(b);
    if (of_b.day_first == 0 && of_b.month_first == 0)
        return false;
    const struct readings of_a = read_date(a);
    const bool is_less = fmt_text_compare(a, b) < 0;
    return contradict(of_a.day_first, of_b.day_first, is_less) ||
           contradict(of_a.month_first, of_b.month_first, is_less);
}
