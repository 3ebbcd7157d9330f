/* not_a_number.c: see not_a_number.h. */
#include "libcore/fold/not_a_number.h"

#include <stdio.h>

#include "format/text/json.h"
#include "format/text/local_number.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/native/text_order.h"
#include "libcore/filter/syntax/lexer.h"

#define SHOWN_MAX 40u /* bytes of a value; a longer one is no amount */
#define RECIPE_ROOM 192

/* ---- advice ---- */

static void put_jq_path(struct es_buffer *b, const struct es_path *path) {
    es_buffer_printf(b, ".%s", es_field_name(path->field).at);
    for (const struct es_path_step *s = path->step; s < path->step + path->count; s++) {
        if (!s->name.at) {
            es_buffer_printf(b, "[%llu]", (unsigned long long)s->index);
        } else if (s->name.len > 0 && es_jq_name_length(s->name) == s->name.len) {
            es_buffer_printf(b, ".%.*s", (int)s->name.len, s->name.at);
        } else {
            es_buffer_add_string(b, "[");
            es_put_text(b, NULL, s->name);
            es_buffer_add_string(b, "]");
        }
    }
}

/* Only esdb-read takes an expression, and a path may need jq's quotes before a filter can follow it. */
static void put_recipe(struct es_buffer *b, const struct es_path *path, const char *filter) {
    struct es_buffer program = {0};
    if (!path) {
        es_buffer_printf(b, "; to convert a text, add: | %s", filter);
        return;
    }
    put_jq_path(&program, path);
    es_buffer_printf(&program, " | %s", filter);
    if (!program.failed)
        es_buffer_printf(b, "; to convert it, give esdb-read the expression %s",
                         ES_SHELL_TEXT(es_buffer_text(&program)));
    es_buffer_release(&program);
}

/* Returns the jq filter for the marks. An amount like $5 or $1,250 leaves the style open. Money rarely has three decimals, so the
 * filter then takes any mark before exactly three digits for a separator. */
static const char *filter_for_marks(bool fits_point, bool fits_comma) {
    if (!fits_point)
        return "gsub(\"[.]\"; \"\") | sub(\",\"; \".\")";
    if (!fits_comma)
        return "gsub(\",\"; \"\")";
    return "gsub(\"[.,](?=[0-9]{3}([.,]|$))\"; \"\") | sub(\",\"; \".\")";
}

static void put_currency_recipe(struct es_buffer *b, const struct es_path *path, const char *currency, bool fits_point,
                                bool fits_comma) {
    char filter[RECIPE_ROOM];
    snprintf(filter, sizeof filter,
             "numbers, (strings | select(. != \"\") | gsub(\"[%s+)\\\\s\\u0027\\u2019]\"; \"\") | "
             "sub(\"[(\\u2212]\"; \"-\") | %s | tonumber)",
             currency, filter_for_marks(fits_point, fits_comma));
    put_recipe(b, path, filter);
    if (fits_point && fits_comma)
        es_buffer_add_string(b, " (assuming that no amount has three decimals)");
}

static void put_advice(struct es_buffer *b, const struct es_path *path, struct esdb_text text) {
    struct esdb_text number = text;
    const char *currency = fmt_strip_currency(&number);
    const bool fits_point = fmt_is_local_number(number, '.'), fits_comma = fmt_is_local_number(number, ',');
    char room[ES_CONVERSION_ROOM];
    const char *conversion = es_number_conversion(text, room);
    if (currency && (fits_point || fits_comma))
        put_currency_recipe(b, path, currency, fits_point, fits_comma);
    else if (conversion)
        put_recipe(b, path, conversion);
    else if (fits_point && fits_comma)
        es_buffer_add_string(b, "; import the table with esdb-append --decimal-mark , if it has decimal commas, or "
                                "else with --decimal-mark .");
    else if (fits_point || fits_comma)
        es_buffer_printf(b, "; import the table with esdb-append --decimal-mark %c", fits_point ? '.' : ',');
}

/* ---- the value ---- */

static void show_value(const struct es_value *v, char room[ES_NOT_A_NUMBER_ROOM]) {
    const struct esdb_text text = v->text.at ? v->text : FMT_TEXT("binary data");
    const char *quote = v->text.at && v->kind == ES_STRING && !v->stored ? "\"" : "";
    size_t len = text.len < SHOWN_MAX ? text.len : SHOWN_MAX;
    while (len > 0 && len < text.len && !es_starts_character(text.at[len]))
        len--;
    snprintf(room, ES_NOT_A_NUMBER_ROOM, "%s%.*s%s", quote, (int)len, text.at, len < text.len ? "..." : quote);
}

const char *es_explain_not_a_number(const struct es_value *v, const struct es_path *path,
                                    char room[ES_NOT_A_NUMBER_ROOM]) {
    struct es_buffer advice = {0};
    char decoded[SHOWN_MAX];
    show_value(v, room);
    if (v->kind != ES_STRING || !v->stored || !v->text.at || v->text.len > SHOWN_MAX)
        return room;
    put_advice(&advice, path, (struct esdb_text){decoded, fmt_json_decode(v->text, decoded, sizeof decoded)});
    es_buffer_add(&advice, "", 1);
    const size_t len = strlen(room);
    if (!advice.failed && len + advice.len <= ES_NOT_A_NUMBER_ROOM) /* half a recipe is of no use */
        memcpy(room + len, advice.at, advice.len);
    es_buffer_release(&advice);
    return room;
}
