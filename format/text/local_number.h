/* local_number.h: reads numbers as a country writes them, like -1.234,50 or 1'234.50.
 *
 * A number has an optional sign, digits without a leading zero that may be in groups of three, and an optional fraction and
 * exponent. One character separates all groups: the other mark, an apostrophe or a space. An IPv4 address is no number. */
#ifndef FMT_TEXT_LOCAL_NUMBER_H
#define FMT_TEXT_LOCAL_NUMBER_H

#include <stdbool.h>

#include "libcore/esdb/text.h"

/* Returns whether all of the text is a number with this decimal mark, which is ',' or '.'. */
bool fmt_is_local_number(struct esdb_text text, char mark);

/* The same for either mark. */
bool fmt_is_any_local_number(struct esdb_text text);

/* Reduces an amount like -$7.80 or 7,80 EUR to what should be its number, and returns the currency, which is a constant.
 * NULL: it has no common currency, and is unchanged. A sign before the currency is dropped, and so are the brackets of ($7.80). */
const char *fmt_strip_currency(struct esdb_text *amount);

/* Returns whether the text is a local number, with or without a currency. A year is none, since 2024 or EUR 2024 names a column. */
bool fmt_is_amount(struct esdb_text text);

/* Writes a local number as JSON, with all its digits. Returns the length, which is at most that of `number`. */
size_t fmt_local_number_to_json(struct esdb_text number, char mark, char *out);

#endif
