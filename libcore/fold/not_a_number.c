/* not_a_number.c: see not_a_number.h. */
#include "libcore/fold/not_a_number.h"

#include <stdio.h>

#include "format/text/json.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/native/text_order.h"
#include "libcore/filter/syntax/lexer.h"

#define SHOWN_MAX 40u /* bytes of a value; a longer one is no amount */
#define RECIPE_ROOM 160

/* ---- amounts ---- */

static bool skip_blank(struct esdb_text *text) {
    return fmt_text_skip(text, " ") || fmt_text_skip(text, "\u00a0") || fmt_text_skip(text, "\u202f");
}

static size_t skip_range(struct esdb_text *text, char first, char last) {
    size_t count = 0;
    while (count < text->len && text->at[count] >= first && text->at[count] <= last)
        count++;
    *text = (struct esdb_text){text->at + count, text->len - count};
    return count;
}

static void skip_sign(struct esdb_text *text) {
    if (!fmt_text_skip(text, "-"))
        fmt_text_skip(text, "+");
}

/* Takes a symbol, or a code like CHF. The result is empty if there is none. */
static struct esdb_text take_currency(struct esdb_text *text) {
    static const char *const symbols[] = {"$", "€", "£", "¥", "₹", "₩", "₽", "₺", "R$", "US$", "kr", "zł", "Kč"};
    struct esdb_text rest = *text;
    for (size_t i = 0; i < sizeof symbols / sizeof *symbols; i++)
        if (fmt_text_skip(text, symbols[i]))
            return fmt_text(symbols[i]);
    if (skip_range(&rest, 'A', 'Z') != 3)
        return FMT_TEXT("");
    *text = rest;
    return (struct esdb_text){rest.at - 3, 3};
}

static bool skip_group(struct esdb_text *text, const char *separator) {
    struct esdb_text rest = *text;
    const bool has_separator = fmt_text_skip(&rest, separator) || fmt_text_skip(&rest, "'") || skip_blank(&rest);
    if (!has_separator || skip_range(&rest, '0', '9') != 3)
        return false;
    *text = rest;
    return true;
}

struct amount {
    bool is_valid;
    struct esdb_text currency;
};

static struct amount read_amount(struct esdb_text text, const char *decimal_mark, const char *separator) {
    struct amount a = {0};
    skip_sign(&text);
    a.currency = take_currency(&text);
    skip_blank(&text);
    skip_sign(&text);
    const bool begins_with_zero = fmt_text_begins(text, "0");
    const size_t digits = skip_range(&text, '0', '9');
    if (digits == 0 || (begins_with_zero && digits > 1))
        return (struct amount){0};
    while (digits <= 3 && !begins_with_zero && skip_group(&text, separator))
        continue;
    if (fmt_text_skip(&text, decimal_mark) && skip_range(&text, '0', '9') == 0)
        return (struct amount){0};
    skip_blank(&text);
    if (a.currency.len == 0)
        a.currency = take_currency(&text);
    a.is_valid = text.len == 0;
    return a.is_valid ? a : (struct amount){0};
}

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
static const char *filter_for_marks(struct amount with_point, struct amount with_comma) {
    if (!with_point.is_valid)
        return "gsub(\"[.]\"; \"\") | sub(\",\"; \".\")";
    if (!with_comma.is_valid)
        return "gsub(\",\"; \"\")";
    return "gsub(\"[.,](?=[0-9]{3}([.,]|$))\"; \"\") | sub(\",\"; \".\")";
}

static void put_currency_recipe(struct es_buffer *b, const struct es_path *path, struct amount with_point,
                                struct amount with_comma) {
    const struct esdb_text currency = with_point.is_valid ? with_point.currency : with_comma.currency;
    char filter[RECIPE_ROOM];
    snprintf(filter, sizeof filter,
             "numbers, (strings | select(. != \"\") | gsub(\"[%.*s+\\\\s\\u0027]\"; \"\") | %s | tonumber)",
             (int)currency.len, currency.at, filter_for_marks(with_point, with_comma));
    put_recipe(b, path, filter);
    if (with_point.is_valid && with_comma.is_valid)
        es_buffer_add_string(b, " (assuming that no amount has three decimals)");
}

static void put_advice(struct es_buffer *b, const struct es_path *path, struct esdb_text text) {
    const struct amount with_point = read_amount(text, ".", ","), with_comma = read_amount(text, ",", ".");
    char room[ES_CONVERSION_ROOM];
    const char *conversion = es_number_conversion(text, room);
    if (with_point.currency.len > 0 || with_comma.currency.len > 0)
        put_currency_recipe(b, path, with_point, with_comma);
    else if (conversion)
        put_recipe(b, path, conversion);
    else if (with_point.is_valid && with_comma.is_valid)
        es_buffer_add_string(b, "; import the table with esdb-append --decimal-mark , if it has decimal commas, or "
                                "else with --decimal-mark .");
    else if (with_point.is_valid || with_comma.is_valid)
        es_buffer_printf(b, "; import the table with esdb-append --decimal-mark %c", with_point.is_valid ? '.' : ',');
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
