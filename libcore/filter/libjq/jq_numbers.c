#include "libcore/filter/libjq/jq_numbers.h"

#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/number.h"

#define DIGITS_SURE 15u /* that a double preserves */

bool es_json_next_number(struct esdb_text *json, struct esdb_text *out) {
    size_t i = 0;
    for (; i < json->len && json->at[i] != '-' && !fmt_is_digit(json->at[i]); i++)
        if (json->at[i] == '"')
            for (i++; i < json->len && json->at[i] != '"'; i++)
                i += json->at[i] == '\\';
    if (i >= json->len)
        return false;
    size_t first = i;
    while (i < json->len && (fmt_is_digit(json->at[i]) || memchr("+-.eE", json->at[i], 5)))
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
