/* local_number.c: see local_number.h. */
#include "format/text/local_number.h"

#include "format/text/compare.h"

#define MINUS_SIGN "\xe2\x88\x92"            /* U+2212 */
#define CURLY_APOSTROPHE "\xe2\x80\x99"      /* U+2019 */
#define NO_BREAK_SPACE "\xc2\xa0"            /* U+00A0 */
#define NARROW_NO_BREAK_SPACE "\xe2\x80\xaf" /* U+202F */

/* Returns how many there were. */
static size_t skip_digits(struct esdb_text *rest) {
    size_t count = 0;

    while (count < rest->len && fmt_is_digit(rest->at[count]))
        count++;
    rest->at += count;
    rest->len -= count;
    return count;
}

/* Returns whether there was a minus. */
static bool skip_sign(struct esdb_text *rest) {
    if (fmt_text_skip(rest, "+"))
        return false;
    return fmt_text_skip(rest, "-") || fmt_text_skip(rest, MINUS_SIGN);
}

/* Returns the separator of groups with which the text begins; NULL: none. */
static const char *group_separator(struct esdb_text rest, char mark) {
    const char *const all[] = {mark == ',' ? "." : ",", "'", " ", CURLY_APOSTROPHE, NO_BREAK_SPACE,
                               NARROW_NO_BREAK_SPACE};

    if (rest.len == 0 || *rest.at == mark)
        return NULL;
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (fmt_text_begins(rest, all[i]))
            return all[i];
    return NULL;
}

static bool skip_whole_part(struct esdb_text *rest, char mark) {
    if (fmt_text_skip(rest, "0"))
        return true;
    size_t digits = skip_digits(rest);

    if (digits == 0)
        return false;
    const char *separator = digits <= 3 ? group_separator(*rest, mark) : NULL;

    while (separator && fmt_text_skip(rest, separator))
        if (skip_digits(rest) != 3)
            return false;
    return true;
}

static bool is_address(struct esdb_text rest) {
    for (int part = 0; part < 4; part++) {
        if (part > 0 && !fmt_text_skip(&rest, "."))
            return false;
        const char *first = rest.at;
        size_t digits = skip_digits(&rest);

        if (digits == 0 || *first == '0' || (digits == 3 && memcmp(first, "255", 3) > 0))
            return false;
    }
    return rest.len == 0;
}

bool fmt_is_local_number(struct esdb_text text, char mark) {
    struct esdb_text rest = text;

    skip_sign(&rest);
    if (!skip_whole_part(&rest, mark))
        return false;
    if (fmt_text_skip(&rest, mark == ',' ? "," : ".") && skip_digits(&rest) == 0)
        return false;
    if (fmt_text_skip(&rest, "e") || fmt_text_skip(&rest, "E")) {
        if (!fmt_text_skip(&rest, "+"))
            fmt_text_skip(&rest, "-");
        if (skip_digits(&rest) == 0)
            return false;
    }
    return rest.len == 0 && !is_address(text);
}

bool fmt_is_any_local_number(struct esdb_text text) {
    return fmt_is_local_number(text, ',') || fmt_is_local_number(text, '.');
}

/* Removes the first of the words that is at either end of the text, and returns it; NULL: none is. */
static const char *strip_one(struct esdb_text *text, const char *const *words) {
    for (; *words; words++) {
        if (fmt_text_skip(text, *words))
            break;
        if (fmt_text_ends(*text, *words)) {
            text->len -= strlen(*words);
            break;
        }
    }
    return *words;
}

const char *fmt_strip_currency(struct esdb_text *amount) {
    static const char *const spaces[] = {" ", NO_BREAK_SPACE, NARROW_NO_BREAK_SPACE, NULL};
    static const char *const currencies[] = {"R$",  "US$", "$",   "€",   "£",   "¥",   "₹",   "₩",   "₽",   "₺",
                                             "kr",  "zł",  "Kč",  "AUD", "BRL", "CAD", "CHF", "CNY", "CZK", "DKK",
                                             "EUR", "GBP", "HUF", "INR", "JPY", "NOK", "PLN", "SEK", "USD", NULL};
    struct esdb_text rest = *amount;

    if (fmt_text_ends(rest, ")") && fmt_text_skip(&rest, "("))
        rest.len--;
    skip_sign(&rest);
    const char *currency = strip_one(&rest, currencies);

    if (currency) {
        strip_one(&rest, spaces);
        *amount = rest;
    }
    return currency;
}

static bool is_year(struct esdb_text rest) {
    return (fmt_text_skip(&rest, "19") || fmt_text_skip(&rest, "20")) && skip_digits(&rest) == 2 && rest.len == 0;
}

bool fmt_is_amount(struct esdb_text text) {
    fmt_strip_currency(&text);
    return !is_year(text) && fmt_is_any_local_number(text);
}

size_t fmt_local_number_to_json(struct esdb_text number, char mark, char *out) {
    size_t len = 0;

    if (skip_sign(&number))
        out[len++] = '-';
    for (size_t i = 0; i < number.len; i++) {
        char c = number.at[i];

        if (c == mark)
            out[len++] = '.';
        else if (fmt_is_digit(c) || c == 'e' || c == 'E' || c == '+' || c == '-')
            out[len++] = c;
    }
    return len;
}
