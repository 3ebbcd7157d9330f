/* text_order.c: see text_order.h. */
#include "libcore/filter/native/text_order.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "format/text/digits.h"
#include "libcore/base/number.h"
#include "libcore/base/printed_time.h"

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

static size_t count_digits(struct esdb_text text, size_t from) {
    size_t end = from;
    while (end < text.len && fmt_is_digit(text.at[end]))
        end++;
    return end - from;
}

/* Takes the sign and the leading zeros from a decimal number, which leaves one of JSON. False: it is none. */
static bool take_sign(struct esdb_text *text, int *sign) {
    *sign = fmt_text_skip(text, "-") ? -1 : 1;
    size_t whole = count_digits(*text, 0);
    const bool has_point = whole + 1 < text->len && text->at[whole] == '.';
    if (whole == 0 || (has_point ? whole + 1 + count_digits(*text, whole + 1) : whole) < text->len)
        return false;
    while (whole-- > 1 && fmt_text_skip(text, "0"))
        continue;
    if (*text->at == '0' && es_number_compare(*text, FMT_TEXT("0")) == 0)
        *sign = 0;
    return true;
}

bool es_order_as_numbers(struct esdb_text a, struct esdb_text b, int *order) {
    int a_sign, b_sign;
    if (!take_sign(&b, &b_sign) || !take_sign(&a, &a_sign))
        return false;
    *order = a_sign != b_sign ? a_sign - b_sign : a_sign * es_number_compare(a, b);
    return true;
}

/* ---- ISO times ---- */

bool es_begins_with_iso_date(struct esdb_text t) {
    return t.len >= strlen("2024-03-05") && (t.at[4] == '-' || t.at[4] == '/') && t.at[7] == t.at[4] &&
           fmt_is_digit(t.at[0]) && fmt_is_digit(t.at[9]);
}

/* Returns the "+01:00" or "+0100" at the end of an ISO time, or an empty text. */
static struct esdb_text offset_of(struct esdb_text time) {
    size_t len = time.at[time.len - 3] == ':' ? strlen("+01:00") : strlen("+0100");
    const char *sign = time.at + time.len - len;
    return (struct esdb_text){sign, *sign == '+' || *sign == '-' ? len : 0};
}

bool es_iso_time_has_zone(struct esdb_text time) {
    return time.at[time.len - 1] == 'Z' || offset_of(time).len > 0;
}

/* Numbers the day of an ISO date from an arbitrary start, as if every month had 31 days. */
static int rough_day(const char *date) {
    int year = ((date[0] * 10 + date[1]) * 10 + date[2]) * 10 + date[3];
    return (year * 12 + date[5] * 10 + date[6]) * 31 + date[8] * 10 + date[9];
}

bool es_order_across_offsets(struct esdb_text a, struct esdb_text b, int *order) {
    char wrong[200];
    uint64_t a_us, b_us;
    if (fmt_text_equal(offset_of(a), offset_of(b)) || abs(rough_day(a.at) - rough_day(b.at)) > 7)
        return false;
    if (!es_printed_time(a, FMT_TEXT(""), &a_us, wrong, sizeof wrong) ||
        !es_printed_time(b, FMT_TEXT(""), &b_us, wrong, sizeof wrong))
        return false;
    *order = (a_us > b_us) - (a_us < b_us);
    return true;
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

static struct readings read_iso_date(struct esdb_text text) {
    const unsigned year = take_number(&text, 4);
    skip(&text, "/-");
    const unsigned month = take_number(&text, 2);
    skip(&text, "/-");
    const unsigned date = number_date(year, month, take_number(&text, 2));
    return (struct readings){date, date};
}

static struct readings read_date(struct esdb_text text) {
    if (es_begins_with_iso_date(text))
        return read_iso_date(text);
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
