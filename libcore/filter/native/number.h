/* number.h: numbers as libjq computes and prints them.
 *
 * All versions compute with doubles, and print the results with the fewest digits that identify them. They differ in a
 * number that passes through unchanged: jq 1.6 prints 12.50 as 12.5, later versions keep its digits. Here an integer always
 * keeps them. Other numbers that jq would print with an exponent are left to it. */
#ifndef ES_FILTER_NATIVE_NUMBER_H
#define ES_FILTER_NATIVE_NUMBER_H

#include "libcore/filter/native/json_value.h"
#include "libcore/filter/native/predicate.h"

#define ES_DOUBLE_ROOM 32u

/* A comment goes wherever the program goes: into every tool, a subscription, and a request to a server. */
#define ES_ACCEPTS_ROUNDING "# may round"

/* Returns the text that jq prints for a number; it may be in `room`. Absent: jq must tell. If that is only because
 * *numbers is ES_NUMBERS_UNKNOWN, that becomes ES_NUMBERS_WANTED. */
struct esdb_text es_number_as_printed(const struct es_value *v, enum es_numbers *numbers, char room[ES_DOUBLE_ROOM]);

/* Returns whether a number is written as an integer, and lies beyond 2^53. Only for these does the evaluator differ from jq 1.6. */
bool es_number_is_long_integer(struct esdb_text number);

/* Makes the predicate leave an event to jq if tonumber or fromjson may find such an integer in a string. */
void es_predicate_defer_parsed_integers(struct es_predicate *p);
bool es_text_may_have_long_integer(struct esdb_text text);

/* Returns false if the value is no number, or if versions of jq may convert it differently. */
bool es_number_to_double(const struct es_value *v, double *out);

/* Applies one of + - * / % to two numbers. Returns the text of the result, in `room`. Absent: jq must tell. */
struct esdb_text es_number_compute(const struct es_value *a, char sign, const struct es_value *b,
                                   char room[ES_DOUBLE_ROOM]);

/* Returns how a libjq prints numbers, given what it prints for ES_NUMBERS_SAMPLE. */
#define ES_NUMBERS_SAMPLE "12.50"
static inline enum es_numbers es_numbers_of_sample(struct esdb_text printed) {
    if (fmt_text_is(printed, ES_NUMBERS_SAMPLE))
        return ES_NUMBERS_KEPT;
    return fmt_text_is(printed, "12.5") ? ES_NUMBERS_ROUNDED : ES_NUMBERS_OTHER;
}

#endif
