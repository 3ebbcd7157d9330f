#include "libcore/schema/large_numbers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"

#define LARGE 9007199254740992.0 /* 2^53 */
#define LARGE_DIGITS 16u
#define NUMBER_MAX 320u /* longer integers are beyond a double */

struct number {
    double value;
    struct esdb_text text;
    bool kept; /* the result has exactly this text */
};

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

/* Moves the decimal point into the exponent, since strtod() takes it from the locale. 0: the number is too long. */
static double value_of(struct esdb_text n) {
    char text[NUMBER_MAX + 24];
    size_t len = 0, i = 0;
    int decimals = 0, exponent = 0;
    if (n.len > NUMBER_MAX)
        return 0;
    for (bool fraction = false; i < n.len && n.at[i] != 'e' && n.at[i] != 'E'; i++) {
        decimals += fraction;
        fraction |= n.at[i] == '.';
        if (n.at[i] != '.')
            text[len++] = n.at[i];
    }
    for (size_t k = i; k < n.len && exponent < 10000; k++)
        exponent = fmt_is_digit(n.at[k]) ? exponent * 10 + (n.at[k] - '0') : 0;
    snprintf(text + len, sizeof text - len, "e%d",
             (i + 1 < n.len && n.at[i + 1] == '-' ? -exponent : exponent) - decimals);
    return strtod(text, NULL);
}

static bool is_large_integer(struct esdb_text n) {
    if (n.len < LARGE_DIGITS)
        return false;
    for (size_t i = 1; i < n.len; i++)
        if (!fmt_is_digit(n.at[i]))
            return false;
    double value = value_of(n);
    return value >= LARGE || value <= -LARGE;
}

static void note(struct esdb_text json, struct es_buffer *list) {
    for (struct esdb_text n; es_json_next_number(&json, &n);)
        if (is_large_integer(n))
            es_buffer_printf(list, "%.*s,", (int)n.len, n.at);
}

int es_large_numbers_note(const struct esdb_event *e, struct es_buffer *list) {
    if (!e->binary)
        note(e->data, list);
    note(e->metadata, list);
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
        numbers[count++] = (struct number){value_of(n), n, false};
    qsort(numbers, count, sizeof *numbers, by_text);
    for (size_t i = 0; i < count; i++)
        if (distinct == 0 || by_text(&numbers[distinct - 1], &numbers[i]) != 0)
            numbers[distinct++] = numbers[i];
    return distinct;
}

/* Returns whether jq has kept all of them, as later versions do. */
static bool are_kept(struct number *numbers, size_t count, struct esdb_text json) {
    size_t kept = 0;
    for (struct number n = {0}; es_json_next_number(&json, &n.text);) {
        n.value = value_of(n.text);
        struct number *found = bsearch(&n, numbers, count, sizeof n, by_text);
        if (found && !found->kept) {
            found->kept = true;
            kept++;
        }
    }
    return kept == count;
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
        if ((found > numbers && by_value(found - 1, &n) == 0) ||
            (found + 1 < numbers + count && by_value(found + 1, &n) == 0))
            return ESDB_EINVALID;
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
    struct number *numbers = calloc(list.len / LARGE_DIGITS + 1, sizeof *numbers);
    if (!numbers)
        return -ENOMEM;
    size_t count = sort_list(list, numbers);
    int rc = are_kept(numbers, count, *json) ? 0 : replace(numbers, count, json, room);
    free(numbers);
    return rc;
}
