/* predicate.h: --select, --match and --jq evaluated natively on stored events. Threads can share a compiled one. */
#ifndef ES_FILTER_NATIVE_PREDICATE_H
#define ES_FILTER_NATIVE_PREDICATE_H

#include "libcore/esdb.h"

struct es_mixed_types;
struct es_predicate;

/* Compiles a jq expression of a common form (esdb-select(7), --select). Close *out with es_predicate_close(). Returns 0
 * if it can be evaluated here. ESDB_END: not a common form, so libjq must decide; *out is not set. ESDB_EUSAGE:
 * definitely a syntax error, whose place is in err. -ENOMEM. */
int es_predicate_compile(struct esdb_text expr, struct es_predicate **out, struct esdb_error *err);

/* For an expression without a native form, compiles the first operands of its `and` or `or`. Where they do not decide,
 * the result is ES_PREDICATE_ASK. ESDB_END: the expression is not such a chain; *out is not set. -ENOMEM. */
int es_predicate_compile_guard(struct esdb_text expr, struct es_predicate **out);

/* Compiles --match: JSON that an event must contain, with operators (esdb-select(7), --match). Close *out with
 * es_predicate_close(). Errors: ESDB_EUSAGE, -ENOMEM. */
int es_match_compile(struct esdb_text json, struct es_predicate **out, struct esdb_error *err);

enum {
    ES_PREDICATE_NO = 0,
    ES_PREDICATE_YES = 1,
    ES_PREDICATE_ASK = 2, /* libjq must decide: the expression fails for this event, or versions of jq differ */
};

/* Evaluates an event, without allocating memory. Never returns ES_PREDICATE_ASK after es_match_compile. */
int es_predicate_eval(const struct es_predicate *p, const struct esdb_event *e);

/* The same, and notes a doubtful comparison of mixed types, unless `noted` has one already. */
int es_predicate_eval_noting(const struct es_predicate *p, const struct esdb_event *e, struct es_mixed_types *noted);

/* How the installed libjq prints a number that a program has not changed. */
enum es_numbers {
    ES_NUMBERS_UNKNOWN,
    ES_NUMBERS_WANTED,  /* unknown, and an output depends on it */
    ES_NUMBERS_ROUNDED, /* 12.50 as 12.5 */
    ES_NUMBERS_KEPT,
    ES_NUMBERS_OTHER,
};

/* Returns the outputs of a jq expression for an event, as lines of JSON at the beginning of `room`. Absent: libjq must
 * make them, also if they do not fit. May change *numbers from ES_NUMBERS_UNKNOWN to ES_NUMBERS_WANTED. `noted` is as above, or NULL. */
struct esdb_text es_predicate_print(const struct es_predicate *p, const struct esdb_event *e, enum es_numbers *numbers,
                                    char *room, size_t size, struct es_mixed_types *noted);

void es_predicate_close(struct es_predicate *p); /* NULL is allowed */

#endif
