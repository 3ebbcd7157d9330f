#include "libcore/schema/large_numbers.h"

#include <errno.h>
#include <float.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/base/number.h"
#include "libcore/filter/libjq/jq_numbers.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/memory_budget.h"

#define DIGITS_MAX 768u /* of those that follow, it only matters to a double whether all are 0 */

struct number {
    double value;
    struct esdb_text text;
    bool kept;         /* the result has exactly this text */
    bool is_ambiguous; /* a different number has the same value */
};

/* Returns what jq makes of a number. Moves the decimal point into the exponent, so that excess digits can be dropped. */
static double value_of(struct esdb_text n) {
    char text[DIGITS_MAX + 32];
    bool is_negative = n.at[0] == '-', in_fraction = false, has_more = false;
    size_t len = 0, i = is_negative;
    long long exponent = 0;
    for (; i < n.len && n.at[i] != 'e' && n.at[i] != 'E'; i++) {
        exponent -= in_fraction;
        if (n.at[i] == '.') {
            in_fraction = true;
        } else if (len == DIGITS_MAX) {
            has_more |= n.at[i] != '0';
            exponent++;
        } else if (len > 0 || n.at[i] != '0') {
            text[len++] = n.at[i];
        }
    }
    if (i + 1 < n.len)
        exponent += es_exponent_parse(n.at + i + 1, n.at + n.len);
    snprintf(text + len, sizeof text - len, "%de%lld", has_more, exponent - 1);
    double value = es_strtod(text, NULL);
    if (value > DBL_MAX)
        value = DBL_MAX;
    return is_negative ? -value : value;
}

static bool may_be_rounded(struct esdb_text n) {
    int64_t value;
    return !es_number_is_short(n) && !es_number_small(n, &value);
}

static bool has_any(struct esdb_text json) {
    for (struct esdb_text n; es_json_next_number(&json, &n);)
        if (may_be_rounded(n))
            return true;
    return false;
}

static void note(struct esdb_text json, struct es_buffer *list) {
    for (struct esdb_text n; es_json_next_number(&json, &n);) {
        es_buffer_add_text(list, n);
        es_buffer_add_string(list, ",");
    }
}

int es_large_numbers_note(const struct esdb_event *e, struct es_buffer *list) {
    struct esdb_text data = e->binary ? FMT_TEXT("") : e->data;
    if (has_any(data) || has_any(e->metadata)) {
        note(data, list);
        note(e->metadata, list);
    }
    return es_buffer_check(list);
}

/* ---- putting them back ---- */

static int by_value(const void *a, const void *b) {
    const struct number *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

static int by_text(const void *a, const void *b) {
    const struct number *x = a, *y = b;
    int order = by_value(a, b);
    return order ? order : fmt_text_compare(x->text, y->text);
}

/* Fills `numbers` in order and without repetitions, and returns their count. */
static size_t sort_list(struct esdb_text list, struct number *numbers) {
    size_t count = 0, distinct = 0;
    for (struct esdb_text n; es_json_next_number(&list, &n);)
        numbers[count++] = (struct number){.value = value_of(n), .text = n};
    qsort(numbers, count, sizeof *numbers, by_text);
    for (size_t i = 0; i < count; i++)
        if (distinct == 0 || by_text(&numbers[distinct - 1], &numbers[i]) != 0)
            numbers[distinct++] = numbers[i];
    return distinct;
}

static void mark_ambiguous(struct number *numbers, size_t count) {
    for (size_t first = 0, end = 0; first < count; first = end) {
        bool differ = false;
        for (end = first + 1; end < count && by_value(&numbers[first], &numbers[end]) == 0; end++)
            differ |= es_number_compare(numbers[first].text, numbers[end].text) != 0;
        for (size_t i = first; i < end; i++)
            numbers[i].is_ambiguous = differ;
    }
}

/* Returns whether jq has kept all of them, as later versions do. */
static bool are_kept(struct number *numbers, size_t count, struct esdb_text json) {
    for (struct number n = {0}; es_json_next_number(&json, &n.text);) {
        n.value = value_of(n.text);
        struct number *found = bsearch(&n, numbers, count, sizeof n, by_text);
        if (found)
            found->kept = true;
    }
    for (size_t i = 0; i < count; i++)
        if (!numbers[i].kept && (numbers[i].is_ambiguous || may_be_rounded(numbers[i].text)))
            return false;
    return true;
}

static bool is_small_integer(double value) {
    return value > -(double)ES_NUMBER_SMALL && value < (double)ES_NUMBER_SMALL && value == (double)(int64_t)value;
}

/* jq 1.6 would write it with an exponent, which programs that expect an integer refuse. */
static bool is_large_integer(struct esdb_text n) {
    for (size_t i = 1; i < n.len; i++)
        if (!fmt_is_digit(n.at[i]))
            return false;
    return may_be_rounded(n);
}

static int replace(const struct number *numbers, size_t count, struct esdb_text *json, struct es_buffer *room) {
    struct esdb_text rest = *json;
    const char *copied = json->at;
    es_buffer_clear(room);
    for (struct number n = {0}; es_json_next_number(&rest, &n.text);) {
        n.value = value_of(n.text);
        const struct number *found = bsearch(&n, numbers, count, sizeof n, by_value);
        if (!found)
            continue;
        bool is_rounded = es_number_compare(found->text, n.text) != 0;
        if (found->is_ambiguous || (is_rounded && is_small_integer(n.value)))
            return ESDB_EINVALID;
        if (!is_rounded && !is_large_integer(found->text))
            continue;
        es_buffer_add(room, copied, (size_t)(n.text.at - copied));
        es_buffer_add_text(room, found->text);
        copied = rest.at;
    }
    es_buffer_add(room, copied, (size_t)(json->at + json->len - copied));
    *json = es_buffer_text(room);
    return es_buffer_check(room);
}

int es_large_numbers_restore(struct esdb_text list, struct esdb_text *json, struct es_buffer *room) {
    if (list.len == 0)
        return 0;
    size_t count = 0;
    for (size_t i = 0; i < list.len; i++)
        count += list.at[i] == ',';
    struct number *numbers = es_calloc(count, sizeof *numbers);
    if (!numbers)
        return -ENOMEM;
    count = sort_list(list, numbers);
    mark_ambiguous(numbers, count);
    int rc = are_kept(numbers, count, *json) ? 0 : replace(numbers, count, json, room);
    free(numbers);
    return rc;
}
