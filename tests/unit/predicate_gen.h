/* predicate_gen.h: generates random expressions and events, from few keys and values so that they often match, and
 * covering every edge case. */
#ifndef TEST_PREDICATE_GEN_H
#define TEST_PREDICATE_GEN_H

#include <stdbool.h>
#include <stddef.h>

#include "libcore/esdb.h"

/* A growable string. */
struct gen_text {
    char at[8192];
    size_t len;
};

void gen_add(struct gen_text *t, const char *s);

/* A random jq expression, mostly of the natively evaluated forms. Uses test_random. */
void gen_expression(struct gen_text *out);

/* A random program that also computes, constructs, formats and iterates. */
void gen_program(struct gen_text *out);

/* A random program for a fold: it computes the next state from `.` and $event. */
void gen_reducer(struct gen_text *out);

/* One of these, often with a syntax error: a token dropped, duplicated or swapped. */
void gen_broken(void (*generate)(struct gen_text *out), struct gen_text *out);

/* An event, with room for what it points to. */
struct gen_event {
    struct esdb_event event;
    struct gen_text data, metadata, names;
    struct gen_text json; /* the event as the object that jq sees */
};
void gen_event(struct gen_event *out);

/* NULL-terminated JSON values of every kind. Those before *literals can be used as literals in an expression. */
const char *const *gen_values(size_t *literals);

#endif
