/* long_sum.h: an exact sum of decimals that may have far more digits than each of them, as 1e6 + 2.7755575615628914e-17 has. */
#ifndef ES_FOLD_LONG_SUM_H
#define ES_FOLD_LONG_SUM_H

#include "libcore/base/decimal.h"

#define ES_LONG_SUM_LIMBS 96u /* of 8 digits, half of them behind the point: enough for all doubles */
#define ES_LONG_SUM_ROOM (8 * ES_LONG_SUM_LIMBS + 8)

/* All zero: 0. */
struct es_long_sum {
    struct es_decimal value; /* while there are no limbs */
    int64_t *limbs;          /* owned; the least significant first, with signs, and not yet carried */
    uint64_t count;          /* of the summands */
};

/* Returns 0, -ENOMEM, or -ERANGE if the sum would have too many digits. After a failure it is unchanged. */
int es_long_sum_add(struct es_long_sum *s, const struct es_decimal *d);

/* Writes the sum as JSON. Returns the length. */
size_t es_long_sum_print(const struct es_long_sum *s, char out[ES_LONG_SUM_ROOM]);

/* Returns the sum divided by a positive number, rounded to so many significant digits, at most 37. Halves round away from 0. */
struct es_decimal es_long_sum_divide(const struct es_long_sum *s, uint64_t divisor, unsigned digits);

void es_long_sum_release(struct es_long_sum *s);

#endif
