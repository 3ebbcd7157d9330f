#include "libcore/filter/libjq/jq_numbers.h"

#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/number.h"
#include "libcore/os/c_locale.h"

#define DIGITS_SURE 15u /* that a double preserves */

/* Returns where the string that begins at `opening` ends, or the length. An odd number of backslashes escapes a quote. */
static size_t closing_quote(struct esdb_text json, size_t opening) {
    const char *quote = json.at + opening, *end = json.at + json.len;
    while ((quote = memchr(quote + 1, '"', (size_t)(end - quote - 1)))) {
        const char *run = quote;
        while (run[-1] == '\\')
            run--;
        if ((quote - run) % 2 == 0)
            return (size_t)(quote - json.at);
    }
    return json.len;
}

static bool is_mark_in_number(char c) {
    return c == '.' || c == '-' || c == '+' || c == 'e' || c == 'E';
}

bool es_json_next_number(struct esdb_text *json, struct esdb_text *out) {
    size_t i = 0;
    for (; i < json->len && json->at[i] != '-' && !fmt_is_digit(json->at[i]); i++)
        if (json->at[i] == '"')
            i = closing_quote(*json, i);
    if (i >= json->len)
        return false;
    size_t first = i;
    while (i < json->len && (fmt_is_digit(json->at[i]) || is_mark_in_number(json->at[i])))
        i++;
    *out = (struct esdb_text){json->at + first, i - first};
    *json = (struct esdb_text){json->at + i, json->len - i};
    return true;
}

bool es_number_is_short(struct esdb_text n) {
    return n.len <= DIGITS_SURE && !memchr(n.at, 'e', n.len) && !memchr(n.at, 'E', n.len);
}

bool es_number_is_beyond_doubles(struct esdb_text n) {
    return es_number_compare(n, FMT_TEXT("9007199254740992")) >= 0 ||
           es_number_compare(n, FMT_TEXT("-9007199254740992")) <= 0;
}

bool es_number_survives_double(struct esdb_text number) {
    char text[400], back[40];
    if (number.len >= sizeof text)
        return false;
    memcpy(text, number.at, number.len);
    text[number.len] = '\0';
    double d = es_strtod(text, NULL);
    for (int digits = 15; digits <= 17; digits++) {
        int n = es_print_significant(back, sizeof back, d, digits);
        char *plus = strchr(back, '+');
        if (plus) { /* 1e+20 */
            memmove(plus, plus + 1, (size_t)(back + n - plus));
            n--;
        }
        if (back[n - 1] == 'f' || back[n - 1] == 'n')
            return false;
        if (es_number_compare(number, (struct esdb_text){back, (size_t)n}) == 0)
            return true;
    }
    return false;
}
