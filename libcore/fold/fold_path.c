/* fold_path.c: adds up the numbers at a path. */
#include "libcore/fold/fold_path.h"

#include <stdio.h>

#include "libcore/filter/parse.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/fold/fold.h"
#include "libcore/fold/not_a_number.h"

bool es_is_lone_dash(const struct es_value *v) {
    return v->kind == ES_STRING && v->stored && fmt_text_is(v->text, "\"-\"");
}

bool es_selects_events(struct esdb_text expression) {
    for (struct es_jq_words w = {.rest = expression}; es_jq_words_next(&w);)
        if (es_jq_word_is_among(w.word, "select if capture match scan"))
            return true;
    return false;
}

void es_warn_of_no_values(const char *option, struct esdb_text program) {
    size_t len = 0;
    while (len < program.len && program.at[len] != '\n' && (len < 100 || !es_starts_character(program.at[len])))
        len++;
    es_warn(ES_WARN_NO_VALUES,
            "--%s: events matched, but none has a value for %.*s%s; print one of them to check the name of the field",
            option, (int)len, program.at, len < program.len ? "..." : "");
}

void es_unwrap_summand(struct es_value *v) {
    static const struct esdb_text tag = {"$sum", 4};
    struct esdb_text tagged;
    if (v->kind == ES_OBJECT && v->text.at && fmt_json_member(v->text, tag, &tagged) &&
        (*tagged.at == '-' || fmt_is_digit(*tagged.at)))
        es_value_of_json(tagged, v);
}

int es_path_sum(const struct es_path *p, struct esdb_text text, const struct esdb_event *e, struct es_decimal *sum,
                bool *is_found, struct es_tagged_why *why) {
    char room[ES_NUMBER_ROOM];
    struct es_value value;
    struct es_decimal d;
    if (!es_path_find(p, e, &value) || value.kind == ES_NULL || (es_event_is_parsed(e) && es_is_lone_dash(&value)))
        return 0;
    *is_found = true;
    es_unwrap_summand(&value);
    if (value.kind != ES_NUMBER) {
        char explanation[ES_NOT_A_NUMBER_ROOM];
        snprintf(why->text, sizeof why->text, "%.*s is not a number: %s", text.len > 100 ? 100 : (int)text.len, text.at,
                 es_explain_not_a_number(&value, p, explanation));
        return ESDB_EINVALID;
    }
    if (!es_decimal_parse(es_value_number_text(&value, room), &d) || !es_decimal_add(sum, &d)) {
        snprintf(why->text, sizeof why->text, "the sum has more than 38 digits");
        return ESDB_EINVALID;
    }
    return 0;
}
