#include "format/text/digits.h"

#include <stdckdint.h>

char *fmt_digits_print(char *at, const char *before, uint64_t n) {
    char digits[20];
    size_t first = sizeof digits;
    do
        digits[--first] = (char)('0' + n % 10);
    while ((n /= 10) > 0);
    return mempcpy(mempcpy(at, before, strlen(before)), digits + first, sizeof digits - first);
}

bool fmt_digits_take(struct esdb_text *text, uint64_t *out) {
    uint64_t n = 0;
    size_t len = 0;
    for (; len < text->len && fmt_is_digit(text->at[len]); len++)
        if (ckd_mul(&n, n, 10) || ckd_add(&n, n, (uint64_t)(text->at[len] - '0')))
            return false;
    if (len == 0)
        return false;
    *text = (struct esdb_text){text->at + len, text->len - len};
    *out = n;
    return true;
}
