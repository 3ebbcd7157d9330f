/* long_sum.c: see long_sum.h. */
#include "libcore/fold/long_sum.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/number.h"

#define BASE 100000000 /* so a limb can take 10^10 summands without a carry */
#define DIGITS (8 * (int)ES_LONG_SUM_LIMBS)
#define PLACES (DIGITS / 2)

/* Leaves room for the coefficient and for the carries of 2^64 summands. */
static bool fits_limbs(const struct es_decimal *d) {
    return d->exponent >= -PLACES && d->exponent <= PLACES - 64;
}

static void add_to_limbs(int64_t *limbs, const struct es_decimal *d) {
    int64_t *limb = limbs + (d->exponent + PLACES) / 8, factor = 1;
    for (int i = 0; i < (d->exponent + PLACES) % 8; i++)
        factor *= 10;
    for (__int128 rest = d->coefficient; rest != 0; rest /= BASE, limb++) {
        int64_t shifted = (int64_t)(rest % BASE) * factor;
        limb[0] += shifted % BASE;
        limb[1] += shifted / BASE;
    }
}

int es_long_sum_add(struct es_long_sum *s, const struct es_decimal *d) {
    if (!s->limbs && es_decimal_add(&s->value, d)) {
        s->count++;
        return 0;
    }
    if (!fits_limbs(d) || !fits_limbs(&s->value))
        return -ERANGE;
    if (!s->limbs) {
        if (!(s->limbs = calloc(ES_LONG_SUM_LIMBS, sizeof *s->limbs)))
            return -ENOMEM;
        add_to_limbs(s->limbs, &s->value);
    }
    add_to_limbs(s->limbs, d);
    s->count++;
    return 0;
}

/* Writes all digits of the sum times `sign`. Returns false if that is negative. */
static bool put_digits(const int64_t *limbs, int sign, char digits[DIGITS]) {
    int64_t carry = 0;
    int at = DIGITS;
    for (size_t i = 0; i < ES_LONG_SUM_LIMBS; i++) {
        int64_t total = sign * limbs[i] + carry, rest = (total % BASE + BASE) % BASE;
        carry = (total - rest) / BASE;
        for (int n = 0; n < 8; n++, rest /= 10)
            digits[--at] = (char)('0' + rest % 10);
    }
    return carry == 0;
}

size_t es_long_sum_print(const struct es_long_sum *s, char out[ES_LONG_SUM_ROOM]) {
    char digits[DIGITS], *at = out;
    int begin = 0, end = DIGITS;
    if (!s->limbs)
        return es_decimal_print(&s->value, out);
    if (!put_digits(s->limbs, 1, digits)) {
        put_digits(s->limbs, -1, digits);
        *at++ = '-';
    }
    while (begin < PLACES - 1 && digits[begin] == '0')
        begin++;
    while (end > PLACES && digits[end - 1] == '0')
        end--;
    for (int i = begin; i < end; i++) {
        if (i == PLACES)
            *at++ = '.';
        *at++ = digits[i];
    }
    return (size_t)(at - out);
}

/* This is long division of the printed sum, to one digit more than is wanted. */
struct es_decimal es_long_sum_divide(const struct es_long_sum *s, uint64_t divisor, unsigned digits) {
    char text[ES_LONG_SUM_ROOM];
    size_t len = es_long_sum_print(s, text);
    const char *e = memchr(text, 'e', len), *point = memchr(text, '.', len);
    const char *at = text + (*text == '-'), *end = e ? e : text + len;
    struct es_decimal q = {0, (int32_t)((point ? point : end) - at + (e ? es_exponent_parse(e + 1, text + len) : 0))};
    __int128 rest = 0;
    assert(divisor > 0 && digits < ES_DECIMAL_DIGITS);
    if (len == 1 && *text == '0')
        return (struct es_decimal){0, 0};
    for (unsigned found = 0; found <= digits; found += q.coefficient > 0) {
        at += at == point;
        rest = rest * 10 + (at < end ? *at++ - '0' : 0);
        q.coefficient = q.coefficient * 10 + rest / divisor;
        q.exponent--;
        rest %= divisor;
    }
    return (struct es_decimal){(q.coefficient + 5) / 10 * (*text == '-' ? -1 : 1), q.exponent + 1};
}

void es_long_sum_release(struct es_long_sum *s) {
    free(s->limbs);
    *s = (struct es_long_sum){0};
}
