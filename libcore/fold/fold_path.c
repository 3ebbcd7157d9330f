/* fold_path.c: adds up the numbers at a path. */
#include <stdio.h>

#include "libcore/fold/fold.h"

int es_path_sum(const struct es_path *p, struct esdb_text text, const struct esdb_event *e, struct es_decimal *sum,
                struct es_tagged_why *why) {
    static const struct esdb_text tag = {"$sum", 4};
    char room[ES_NUMBER_ROOM];
    struct esdb_text tagged;
    struct es_value value;
    struct es_decimal d;
    if (!es_path_find(p, e, &value) || value.kind == ES_NULL)
        return 0;
    if (value.kind == ES_OBJECT && value.text.at && fmt_json_member(value.text, tag, &tagged))
        es_value_of_json(tagged, &value);
    if (value.kind != ES_NUMBER) {
        snprintf(why->text, sizeof why->text, "%.*s is not a number", text.len > 100 ? 100 : (int)text.len, text.at);
        return ESDB_EINVALID;
    }
    if (!es_decimal_parse(es_value_number_text(&value, room), &d) || !es_decimal_add(sum, &d)) {
        snprintf(why->text, sizeof why->text, "the sum has more than 38 digits");
        return ESDB_EINVALID;
    }
    return 0;
}
