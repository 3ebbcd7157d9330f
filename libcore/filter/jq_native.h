/* jq_native.h: the attempt that --jq, reducers, schemas and links make before they give an event to libjq.
 *
 * An attempt either has the result, or has no effect. So at any doubt the caller goes on as if it had made none, and only libjq
 * reports a mistake in the program or a failure on an event. */
#ifndef ES_FILTER_JQ_NATIVE_H
#define ES_FILTER_JQ_NATIVE_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_JQ_ROOM (32u << 10) /* enough for most events */

struct es_mixed_types;
struct es_predicate;

/* What becomes of an integer beyond 2^53, which jq 1.6 rounds. */
enum es_long_integers {
    ES_KEEPS_LONG_INTEGERS,  /* the program passes on and compares all its digits */
    ES_DEFERS_LONG_INTEGERS, /* it is a doubt, for results that must never depend on which evaluator has made them */
};

/* All zero: libjq gets every event. */
struct es_jq_native {
    struct es_predicate *program; /* owned; NULL: it has no native form */
    enum es_long_integers integers;
    struct es_buffer room;
};

/* Cannot fail: without enough memory, too, the program has no native form. */
void es_jq_native_init(struct es_jq_native *n, struct esdb_text program, enum es_long_integers integers);
void es_jq_native_release(struct es_jq_native *n);

/* Returns whether a program has a native form, and never more than one output in that. */
bool es_jq_is_native_and_single(struct esdb_text program);

/* Returns the outputs for an event as lines, which are valid until the next call. Absent: libjq must do this event. */
struct esdb_text es_jq_native_lines(struct es_jq_native *n, const struct esdb_event *e);

/* The same for a program that must have exactly one output. Returns that without its newline. */
struct esdb_text es_jq_native_value(struct es_jq_native *n, const struct esdb_event *e);

/* es_predicate_print() for any thread. When an output first depends on how libjq prints numbers, it starts a helper to ask. */
struct esdb_text es_jq_print_natively(const struct es_predicate *p, const struct esdb_event *e, char *room, size_t size,
                                      struct es_mixed_types *noted);

#endif
