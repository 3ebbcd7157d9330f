#include "libcore/filter/native/number.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/number.h"
#include "libcore/filter/native/builtin.h"
#include "libcore/os/c_locale.h"

#define DIGITS_EXACT 15      /* so many survive the way into a double and back */
#define DIGITS_MAX 17        /* so many identify a double; jq 1.7 rounds to them before it converts */
#define DIGITS_DISTINCT 4e15 /* under 2^52: up to here, neighbouring decimals are different doubles */
#define ABSENT ((struct esdb_text){NULL, 0})

/* All of them are exact. */
static const double powers[] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
                                1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};

/* A number without an exponent. */
struct decimal {
    uint64_t digits; /* valid up to DIGITS_MAX */
    size_t count;    /* of digits, from the first that is not 0 */
    size_t decimals;
};

static bool take_apart(struct esdb_text text, struct decimal *out) {
    const char *point = NULL, *end = text.at + text.len;
    struct decimal d = {0};
    for (const char *p = text.at + (*text.at == '-'); p < end; p++) {
        if (*p == '.') {
            point = p;
            continue;
        }
        if (!fmt_is_digit(*p))
            return false;
        d.digits = d.digits * 10 + (uint64_t)(*p - '0');
        d.count += d.count > 0 || *p != '0';
    }
    d.decimals = point ? (size_t)(end - point - 1) : 0;
    *out = d;
    return text.len < ES_DOUBLE_ROOM;
}

bool es_number_to_double(const struct es_value *v, double *out) {
    char room[ES_NUMBER_ROOM], copy[ES_DOUBLE_ROOM];
    if (v->kind != ES_NUMBER)
        return false;
    struct esdb_text text = es_value_number_text(v, room);
    struct decimal d;
    if (!take_apart(text, &d) || d.count > DIGITS_MAX)
        return false;
    if (v->negated && d.count == 0)
        return false; /* versions differ in the sign of a negated 0 */
    if (d.digits <= (uint64_t)ES_NUMBER_SMALL && d.decimals < sizeof powers / sizeof *powers) {
        double magnitude = (double)d.digits / powers[d.decimals]; /* of exact operands, so correctly rounded */
        *out = *text.at == '-' ? -magnitude : magnitude;
        return true;
    }
    *(char *)mempcpy(copy, text.at, text.len) = '\0';
    *out = es_strtod(copy, NULL);
    return true;
}

/* Prints digits / 10^decimals, without zeros at the end of its fraction. Returns the end. */
static char *print_decimal(char *p, uint64_t digits, size_t decimals) {
    char text[ES_NUMBER_ROOM];
    for (; decimals > 0 && digits % 10 == 0; decimals--)
        digits /= 10;
    size_t len = (size_t)(es_number_print(text, digits) - text), whole = len > decimals ? len - decimals : 0;
    p = whole > 0 ? mempcpy(p, text, whole) : mempcpy(p, "0", 1);
    if (decimals > 0)
        *p++ = '.';
    for (size_t i = len; i < decimals; i++)
        *p++ = '0';
    return mempcpy(p, text + whole, len - whole);
}

static struct esdb_text print_double(double x, char room[ES_DOUBLE_ROOM]) {
    double size = fabs(x);
    char *p = signbit(x) ? mempcpy(room, "-", 1) : room;
    /* 2^53 itself may be what the next integer was rounded to, and only outputs of libjq are searched for that. */
    if (size < (double)ES_NUMBER_SMALL && size == (double)(int64_t)size)
        return (struct esdb_text){room, (size_t)(es_number_print(p, (uint64_t)size) - room)};
    if (!(size >= 1e-4 && size < powers[DIGITS_EXACT]))
        return ABSENT;
    size_t decimals = 0;
    while (size * powers[decimals + 1] < DIGITS_DISTINCT)
        decimals++;
    uint64_t digits = (uint64_t)(size * powers[decimals] + 0.5);
    if ((double)digits / powers[decimals] == size)
        return (struct esdb_text){room, (size_t)(print_decimal(p, digits, decimals) - room)};
    es_print_significant(room, ES_DOUBLE_ROOM, x, DIGITS_MAX - 1);
    if (es_strtod(room, NULL) != x)
        es_print_significant(room, ES_DOUBLE_ROOM, x, DIGITS_MAX);
    return fmt_text(room);
}

bool es_number_is_long_integer(struct esdb_text number) {
    int64_t small;
    fmt_text_skip(&number, "-");
    if (number.len <= DIGITS_EXACT)
        return false;
    for (size_t i = 0; i < number.len; i++)
        if (!fmt_is_digit(number.at[i]))
            return false;
    return !es_number_small(number, &small);
}

void es_predicate_defer_parsed_integers(struct es_predicate *p) {
    p->defers_parsed_integers = true;
}

bool es_text_may_have_long_integer(struct esdb_text text) {
    size_t digits = 0;
    for (size_t i = 0; i < text.len && digits <= DIGITS_EXACT; i++)
        digits = fmt_is_digit(text.at[i]) ? digits + 1 : 0;
    return digits > DIGITS_EXACT;
}

struct esdb_text es_number_as_printed(const struct es_value *v, enum es_numbers *numbers, char room[ES_DOUBLE_ROOM]) {
    struct esdb_text text = es_value_number_text(v, room);
    struct decimal d;
    double x;
    if (v->small)
        return v->negated && v->integer == 0 ? ABSENT : text; /* jq 1.8 drops the sign of the literal -0 */
    if (es_number_is_long_integer(text)) /* it keeps its digits, even where jq 1.6 would round them */
        return text;
    if (!take_apart(text, &d) || d.decimals > d.count + 5) /* 0.0000001 is kept as 1E-7 */
        return ABSENT;
    if (d.count <= DIGITS_EXACT && d.decimals <= d.count + 3 && text.at[text.len - 1] != '0')
        return text;
    if (v->negated)
        return ABSENT;
    if (*numbers == ES_NUMBERS_UNKNOWN)
        *numbers = ES_NUMBERS_WANTED;
    if (*numbers == ES_NUMBERS_ROUNDED && es_number_to_double(v, &x))
        return print_double(x, room);
    return *numbers == ES_NUMBERS_KEPT ? text : ABSENT;
}

struct esdb_text es_number_compute(const struct es_value *a, char sign, const struct es_value *b,
                                   char room[ES_DOUBLE_ROOM]) {
    double x, y;
    if (!es_number_to_double(a, &x) || !es_number_to_double(b, &y))
        return ABSENT;
    /* A remainder consists of the very digits that were lost. What goes to libjq is checked for that. */
    if (sign == '%' && fabs(x) >= (double)ES_NUMBER_SMALL)
        return ABSENT;
    switch (sign) {
    case '+':
        return print_double(x + y, room);
    case '-':
        return print_double(x - y, room);
    case '*':
        return print_double(x * y, room);
    case '/':
        return y == 0 ? ABSENT : print_double(x / y, room);
    default: /* with DIGITS_MAX digits, both fit into integers */
        return (int64_t)y == 0 ? ABSENT : print_double((double)((int64_t)x % (int64_t)y), room);
    }
}

/* jq 1.8 keeps the digits of a number that it negates, as in -1.10, and gives 0 no sign. Earlier versions compute with a double.
 * So the result is certain only for another number than 0, whose digits are those that its double is printed with. */
bool es_fn_negate(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    char room[ES_DOUBLE_ROOM];
    enum es_numbers any_version = ES_NUMBERS_OTHER;
    double x;
    if (!es_number_to_double(argument, &x) || x == 0 || !es_number_as_printed(argument, &any_version, room).at)
        return false;
    struct esdb_text text = print_double(-x, room);
    struct es_value_printer p = r->room;
    return text.at && es_print_bytes(&p, text) && es_run_keep(r, &p, v);
}

/* ---- rounding ---- */

enum rounding { DOWN, UP, NEAREST };

static bool round_to_integer(struct es_run *r, struct es_value *v, enum rounding rounding) {
    char room[ES_DOUBLE_ROOM];
    double x;
    if (!es_number_to_double(v, &x))
        return false;
    double size = fabs(x), whole = (double)(int64_t)size; /* DIGITS_MAX digits fit into an integer */
    enum rounding away_from_zero = signbit(x) ? DOWN : UP;
    if (rounding == NEAREST ? size - whole >= 0.5 : rounding == away_from_zero && size > whole)
        whole++;
    struct esdb_text text = print_double(signbit(x) ? -whole : whole, room);
    struct es_value_printer p = r->room;
    return text.at && es_print_bytes(&p, text) && es_run_keep(r, &p, v);
}

bool es_fn_floor(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    (void)argument;
    return round_to_integer(r, v, DOWN);
}

bool es_fn_ceil(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    (void)argument;
    return round_to_integer(r, v, UP);
}

bool es_fn_round(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    (void)argument;
    return round_to_integer(r, v, NEAREST);
}
