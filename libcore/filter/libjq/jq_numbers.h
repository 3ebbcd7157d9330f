/* jq_numbers.h: finds the numbers in JSON that libjq, which computes with doubles, may not keep. */
#ifndef ES_FILTER_LIBJQ_JQ_NUMBERS_H
#define ES_FILTER_LIBJQ_JQ_NUMBERS_H

#include "libcore/esdb.h"

/* Finds the next number of a JSON text, and removes everything up to its end. */
bool es_json_next_number(struct esdb_text *json, struct esdb_text *out);

/* Returns whether a number has so few digits, and no exponent, that jq certainly keeps its value. */
bool es_number_is_short(struct esdb_text n);

/* Returns whether its magnitude is 2^53 or more, where several integers share one double. */
bool es_number_is_beyond_doubles(struct esdb_text n);

/* Returns whether a double would be printed as the same number. */
bool es_number_survives_double(struct esdb_text number);

#endif
