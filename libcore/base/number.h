/* number.h: numbers as decimal text: parsing, printing, and comparing JSON numbers exactly, whatever their size. */
#ifndef ES_BASE_NUMBER_H
#define ES_BASE_NUMBER_H

#include <stdbool.h>
#include <stdint.h>

#include "format/event.h"

#define ES_NUMBER_SMALL (INT64_C(1) << 53) /* up to here a double holds every integer */

/* Is `text` (a JSON number) a plain integer of at most 2^53 in magnitude? Then *out is its value. Others are no error. */
bool es_number_small(struct esdb_text text, int64_t *out);

/* The value of decimal digits. False: there is something else, or nothing, or it is too large. */
bool es_digits_parse(struct esdb_text digits, uint64_t *out);

/* Reads a member of a JSON object that is an integer from 0 to 2^63 - 1. Otherwise returns false and sets *out to 0. */
bool es_json_number(struct esdb_text object, const char *key, uint64_t *out);

/* The exponent of a JSON number, from after its 'e' on; at most 10^17 in magnitude. */
int64_t es_exponent_parse(const char *p, const char *end);

/* Prints n and returns its end. Needs room for 20 bytes, whatever the number. */
char *es_number_print(char *p, uint64_t n);

/* < 0, 0, > 0: the exact order of two JSON numbers (exponents up to 10^17). -0 is 0, 1.0 is 1. */
int es_number_compare(struct esdb_text a, struct esdb_text b);

/* Does every version of jq order these two as es_number_compare does? jq 1.6 compares doubles, 1.7 decimals: they agree
 * when both have at most 15 digits (two such decimals are the same double only when they are equal), are integers of at
 * most 2^53, or when they are far from each other. */
bool es_number_certain(struct esdb_text a, struct esdb_text b);

/* For qsort() and bsearch(): the order of uint64_t, or of structures by such a first member. */
int es_by_number(const void *a, const void *b);

/* 16 bytes <-> 8-4-4-4-12 hexadecimal digits. */
void es_uuid_print(const unsigned char id[16], char out[37]);
bool es_uuid_parse(const char *text, unsigned char out[16]);

#endif
