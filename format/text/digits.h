/* digits.h: unsigned numbers as decimal digits. */
#ifndef FMT_TEXT_DIGITS_H
#define FMT_TEXT_DIGITS_H

#include <stdint.h>

#include "format/text/compare.h"

/* Writes a string and the digits of n, at most 20, without a NUL. Returns their end. */
char *fmt_digits_print(char *at, const char *before, uint64_t n);

/* Takes the digits at the beginning of *text. False, and nothing is changed: there are none, or they exceed 64 bits. */
bool fmt_digits_take(struct esdb_text *text, uint64_t *out);

#endif
