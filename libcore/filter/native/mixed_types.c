/* mixed_types.c: see mixed_types.h. */
#include "libcore/filter/native/mixed_types.h"

#include <inttypes.h>

#include "libcore/base/warning.h"
#include "libcore/filter/native/node.h"
#include "libcore/filter/native/text_order.h"

static void note(struct es_mixed_types *t, int kind, struct esdb_text text, const struct esdb_event *e) {
    size_t len = text.len < sizeof t->beginning ? text.len : sizeof t->beginning - 1;
    while (len > 0 && len < text.len && !es_starts_character(text.at[len]))
        len--;
    *t = (struct es_mixed_types){.is_found = true, .kind = kind, .position = e ? e->position : 0};
    memcpy(t->beginning, text.at, len);
}

static struct esdb_text text_of(const struct es_value *string) {
    return string->stored ? fmt_json_body(string->text) : string->text;
}

/* A word may still be forgotten, so it must not hide another doubt. */
static bool is_settled(const struct es_mixed_types *t) {
    return t->is_found && t->kind != ES_MIXED_ORDERED_WORD;
}

void es_mixed_types_forget_word(struct es_mixed_types *t) {
    t->is_found = is_settled(t);
}

/* Spaces, signs and symbols of currencies may come before the first digit. */
static bool begins_like_number(struct esdb_text text) {
    for (size_t i = 0; i < text.len && ((text.at[i] | 0x20) < 'a' || (text.at[i] | 0x20) > 'z'); i++)
        if (fmt_is_digit(text.at[i]))
            return true;
    return false;
}

/* Such ids are the usual case, and sort correctly. */
static bool are_digits_of_one_width(struct esdb_text a, struct esdb_text b) {
    if (a.len != b.len)
        return false;
    for (size_t i = 0; i < a.len; i++)
        if (!fmt_is_digit(a.at[i]) || !fmt_is_digit(b.at[i]))
            return false;
    return true;
}

static bool changes_result(struct esdb_text a, unsigned orders, struct esdb_text b, int true_order) {
    return (orders >> es_order_of(fmt_text_compare(a, b)) & 1) != (orders >> es_order_of(true_order) & 1);
}

void es_mixed_types_note_texts(struct es_mixed_types *t, const struct es_value *a, unsigned orders,
                               const struct es_value *b, const struct esdb_event *e) {
    if (is_settled(t) || !a->text.at || !b->text.at)
        return;
    const struct esdb_text left = text_of(a), right = text_of(b);
    int order;
    if (are_digits_of_one_width(left, right))
        return;
    if (es_begins_with_iso_date(left) && es_begins_with_iso_date(right)) {
        if (es_iso_time_has_zone(right) && es_iso_time_has_zone(left) && es_order_across_offsets(left, right, &order) &&
            changes_result(left, orders, right, order))
            note(t, ES_MIXED_OFFSETS, left, e);
    } else if (es_order_as_numbers(left, right, &order)) {
        if (changes_result(left, orders, right, order))
            note(t, ES_MIXED_TEXT_NUMBERS, left, e);
    } else if (es_dates_may_sort_wrongly(left, right)) {
        note(t, ES_MIXED_DATES, left, e);
    }
}

void es_mixed_types_note(struct es_mixed_types *t, struct es_mixed_types *left_out, const struct es_value *other,
                         unsigned orders, const struct es_value *number, const struct esdb_event *e) {
    const bool is_ordering = orders != ES_COMPARE_EQ && orders != ES_COMPARE_NE;
    char room[ES_NUMBER_ROOM];
    if (is_settled(t))
        return;
    if (other->kind == ES_NULL && is_ordering && (orders & ES_COMPARE_LT) && e && es_event_is_parsed(e))
        note(t, ES_MIXED_SMALL_NULL, FMT_TEXT(""), e);
    if (other->kind != ES_STRING || !other->text.at)
        return;
    const struct esdb_text text = text_of(other);
    if (is_ordering && !begins_like_number(text))
        note(orders & ES_COMPARE_GT ? t : left_out, ES_MIXED_ORDERED_WORD, text, e);
    else if (is_ordering)
        note(t, ES_MIXED_ORDERED_TEXT, text, e);
    else if (fmt_text_equal(text, es_value_number_text(number, room)))
        note(t, ES_MIXED_QUOTED_NUMBER, text, e);
}

bool es_may_spell_number(struct esdb_text text) {
    for (size_t i = 0; i < text.len; i++)
        if (!fmt_is_digit(text.at[i]) && !memchr("+-.eE", text.at[i], FMT_LEN("+-.eE")))
            return false;
    return true;
}

static void warn_of_ordered_text(const struct es_mixed_types *t) {
    const struct esdb_text text = fmt_text(t->beginning);
    const bool is_number = fmt_is_digit(*t->beginning) && es_may_spell_number(text);
    char room[ES_CONVERSION_ROOM], advice[2 * ES_CONVERSION_ROOM] = "";
    const char *conversion = es_number_conversion(text, room);
    if (conversion)
        snprintf(advice, sizeof advice, "; %sconvert it, as in (.data.size | %s) > 100",
                 is_number ? "if it comes from --arg, use --argjson; otherwise " : "", conversion);
    es_failure_once(ES_WARN_TEXT_ORDER,
                    "the text \"%s\" was compared with a number (first at position %" PRIu64
                    "), and in jq all text is greater%s",
                    t->beginning, t->position, advice);
}

void es_mixed_types_warn(const struct es_mixed_types *t) {
    if (t->kind == ES_MIXED_ORDERED_TEXT || t->kind == ES_MIXED_ORDERED_WORD)
        warn_of_ordered_text(t);
    else if (t->kind == ES_MIXED_DATES)
        es_failure_once(ES_WARN_TEXT_ORDER,
                        "the date \"%s\" was compared as text (first at position %" PRIu64
                        "), which is not the order of time; convert both sides with strptime and mktime",
                        t->beginning, t->position);
    else if (t->kind == ES_MIXED_TEXT_NUMBERS)
        es_failure_once(ES_WARN_TEXT_ORDER,
                        "the number \"%s\" was compared as text (first at position %" PRIu64
                        "), where \"9\" is greater than \"10\"; use --argjson instead of --arg, and convert the text, "
                        "as in (.data.size | tonumber) > 100",
                        t->beginning, t->position);
    else if (t->kind == ES_MIXED_OFFSETS)
        es_failure_once(ES_WARN_TEXT_ORDER,
                        "the time \"%s\" was compared as text with one of another offset (first at position %" PRIu64
                        "); to select by time, give its path to --log-time, and use --since or --until",
                        t->beginning, t->position);
    else if (t->kind == ES_MIXED_QUOTED_NUMBER)
        es_failure_once(ES_WARN_TEXT_ORDER,
                        "the text \"%s\" was compared with the number %s (first at position %" PRIu64
                        "), and in jq they are not equal; add or remove the quotes, or use --argjson instead of --arg",
                        t->beginning, t->beginning, t->position);
    else
        es_failure_once(ES_WARN_TEXT_ORDER,
                        "a dash or a missing field was compared with a number (first at position %" PRIu64
                        "), and in jq its value null is less than every number; leave it out, as in "
                        "(.data.size | numbers) < 100",
                        t->position);
}
