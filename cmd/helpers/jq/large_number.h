/* large_number.h: finds numbers from 2^53 on, where several integers share one double, and NaN. */
#ifndef CMD_HELPERS_JQ_LARGE_NUMBER_H
#define CMD_HELPERS_JQ_LARGE_NUMBER_H

#include <jv.h>
#include <stdbool.h>
#include <stddef.h>

/* Consumes the value. Counts each value that it visits off *visits_left, and gives up when that is 0. */
bool has_large_number(jv value, size_t *visits_left);

/* Consumes the value. */
bool has_nan(jv value);

#endif
