#include "libcore/base/number.h"

#include <stdlib.h>
#include <string.h>

#include "format/bytes.h"
#include "format/text/compare.h"
#include "format/text/digits.h"
#include "format/text/hex.h"
#include "format/text/json_path.h"

#define DIGITS_CERTAIN 15               /* DBL_DIG: so many survive the way into a double and back */
#define EXPONENT_CERTAIN 290            /* well inside the range of doubles, whose denormal ones lose digits */
#define EXPONENT_MAX 100000000000000000 /* 10^17: larger ones are taken for this */

bool es_number_small(struct esdb_text text, int64_t *out) {
    const char *p = text.at, *end = text.at + text.len;
    bool negative = p < end && *p == '-';
    int64_t value = 0;

    p += negative;
    if (p == end || end - p > 16)
        return false;
    for (; p < end; p++) {
        unsigned digit = (unsigned)(*p - '0');

        if (digit > 9)
            return false;
        value = value * 10 + digit;
    }
    if (value > ES_NUMBER_SMALL)
        return false;
    *out = negative ? -value : value;
    return true;
}

bool es_digits_parse(struct esdb_text digits, uint64_t *out) {
    uint64_t n;
    if (!fmt_digits_take(&digits, &n) || digits.len > 0)
        return false;
    *out = n;
    return true;
}

bool es_json_number(struct esdb_text object, const char *key, uint64_t *out) {
    struct esdb_text value;
    bool found =
        object.at && fmt_json_member(object, fmt_text(key), &value) && es_digits_parse(value, out) && *out <= INT64_MAX;
    if (!found)
        *out = 0;
    return found;
}

/* The eight digits of a number below 100,000,000, the first in the lowest byte: divides in all halves at once. */
static inline uint64_t digits_of(uint32_t n) {
    uint64_t x = n / 10000 | (uint64_t)(n % 10000) << 32;
    uint64_t hundreds = (x * 10486 >> 20) & 0x0000007f0000007f;
    x = hundreds | (x - hundreds * 100) << 16;
    uint64_t tens = (x * 103 >> 10) & 0x000f000f000f000f;
    return tens | (x - tens * 10) << 8;
}

#define ZEROS 0x3030303030303030u

char *es_number_print(char *p, uint64_t n) {
    if (n >= 100000000) {
        p = es_number_print(p, n / 100000000);
        fmt_put64((unsigned char *)p, digits_of((uint32_t)(n % 100000000)) | ZEROS);
        return p + 8;
    }
    uint64_t digits = digits_of((uint32_t)n);
    unsigned leading = n ? (unsigned)__builtin_ctzll(digits) / 8 : 7;
    fmt_put64((unsigned char *)p, (digits | ZEROS) >> leading * 8);
    return p + 8 - leading;
}

/* A number taken apart: 0.d1d2d3... * 10^exponent, d1 not 0. */
struct decimal {
    bool negative, zero;
    const char *digits, *end; /* from d1 to the last digit that is not 0, with the point perhaps among them */
    int64_t exponent;
    size_t count; /* of digits */
};

int64_t es_exponent_parse(const char *p, const char *end) {
    bool negative = p < end && *p == '-';
    int64_t value = 0;

    if (p < end && (*p == '-' || *p == '+'))
        p++;
    for (; p < end && fmt_is_digit(*p); p++)
        if (value < EXPONENT_MAX)
            value = value * 10 + (*p - '0');
    if (value > EXPONENT_MAX)
        value = EXPONENT_MAX;
    return negative ? -value : value;
}

static struct decimal take_apart(struct esdb_text text) {
    const char *p = text.at, *end = text.at + text.len, *point = NULL;
    struct decimal d = {.zero = true};

    if (p < end && *p == '-') {
        d.negative = true;
        p++;
    }
    for (; p < end && (fmt_is_digit(*p) || *p == '.'); p++) {
        if (*p == '.') {
            point = p;
        } else if (*p != '0') {
            if (d.zero)
                d.digits = p;
            d.zero = false;
            d.end = p + 1;
        }
    }
    if (d.zero)
        return d;
    /* p is past the digits. */
    if (point == NULL)
        d.exponent = p - d.digits;
    else
        d.exponent = d.digits < point ? point - d.digits : point + 1 - d.digits;
    d.count = (size_t)(d.end - d.digits) - (point && point > d.digits && point < d.end);
    if (p < end)
        d.exponent += es_exponent_parse(p + 1, end);
    return d;
}

static int compare_magnitudes(const struct decimal *a, const struct decimal *b) {
    if (a->exponent != b->exponent)
        return a->exponent < b->exponent ? -1 : 1;

    const char *p = a->digits, *q = b->digits;

    for (;; p++, q++) {
        if (p < a->end && *p == '.')
            p++;
        if (q < b->end && *q == '.')
            q++;
        if (p == a->end || q == b->end)
            return (p < a->end) - (q < b->end);
        if (*p != *q)
            return *p < *q ? -1 : 1;
    }
}

static int sign(const struct decimal *d) {
    if (d->zero)
        return 0;
    return d->negative ? -1 : 1;
}

static int compare(const struct decimal *a, const struct decimal *b) {
    int s = sign(a), t = sign(b);

    if (s != t)
        return s < t ? -1 : 1;
    return s == 0 ? 0 : s * compare_magnitudes(a, b);
}

int es_number_compare(struct esdb_text a, struct esdb_text b) {
    struct decimal x = take_apart(a), y = take_apart(b);

    return compare(&x, &y);
}

/* The first twelve digits of d, and `shift` zeros behind them. */
static int64_t leading(const struct decimal *d, int64_t shift) {
    int64_t value = 0;
    const char *p = d->digits;

    for (int i = 0; i < 12 + shift; i++) {
        if (p < d->end && *p == '.')
            p++;
        value = value * 10 + (p < d->end && i < 12 ? *p++ - '0' : 0);
    }
    return value;
}

static bool has_few_digits(const struct decimal *d, struct esdb_text text) {
    int64_t value;

    if (d->zero)
        return true;
    return (d->count <= DIGITS_CERTAIN && llabs((long long)d->exponent) <= EXPONENT_CERTAIN) ||
           es_number_small(text, &value);
}

static bool is_tiny(const struct decimal *d) {
    return !d->zero && d->exponent < -EXPONENT_CERTAIN;
}

bool es_number_certain(struct esdb_text a, struct esdb_text b) {
    struct decimal x = take_apart(a), y = take_apart(b);

    if (has_few_digits(&x, a) && has_few_digits(&y, b))
        return true;
    /* A tiny one may be 0 in a double: its sign means nothing then. */
    if ((is_tiny(&x) && (y.zero || is_tiny(&y))) || (x.zero && is_tiny(&y)))
        return false;
    if (sign(&x) != sign(&y))
        return true;
    if (x.exponent > EXPONENT_CERTAIN && y.exponent > EXPONENT_CERTAIN)
        return false; /* both may be infinite */

    int64_t apart = x.exponent - y.exponent;

    if (apart < -1 || apart > 1)
        return true;
    return llabs((long long)(leading(&x, apart > 0) - leading(&y, apart < 0))) > 1000;
}

static const unsigned char uuid_groups[] = {4, 2, 2, 2, 6}; /* bytes */

void es_uuid_print(const unsigned char id[16], char out[37]) {
    for (size_t i = 0; i < sizeof uuid_groups; id += uuid_groups[i++]) {
        if (i > 0)
            *out++ = '-';
        fmt_hex_print(id, uuid_groups[i], out);
        out += 2 * uuid_groups[i];
    }
}

bool es_uuid_parse(const char *text, unsigned char out[16]) {
    unsigned char id[16], *at = id;
    for (size_t i = 0; i < sizeof uuid_groups; at += uuid_groups[i++]) {
        if ((i > 0 && *text++ != '-') || !fmt_hex_parse(text, uuid_groups[i], at))
            return false;
        text += 2 * uuid_groups[i];
    }
    if (*text == '\0')
        memcpy(out, id, sizeof id);
    return *text == '\0';
}

int es_by_number(const void *a, const void *b) {
    const uint64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}
