/* eval.h: shared by the files that evaluate expressions. predicate.c has those that look at values and decide;
 * build.c has those that make values, or have several outputs. */
#ifndef ES_FILTER_NATIVE_EVAL_H
#define ES_FILTER_NATIVE_EVAL_H

#include "libcore/filter/native/input.h"
#include "libcore/filter/native/node.h"
#include "libcore/filter/native/print.h"

/* The evaluation of one event. It is all that changes, so threads can share a predicate. */
struct es_run {
    const struct esdb_event *event;
    struct es_printer room; /* for values that are made */
    int64_t budget;         /* bytes that may still be read again because of commas and .[]: only jq has a timeout */
    size_t node_count;      /* each may read each of their outputs */
    struct es_members data;
};

/* Takes the outputs of an expression. Returns false if jq must do this event. */
struct es_sink {
    bool (*take)(struct es_run *r, struct es_sink *sink, const struct es_value *v);
};

/* Starts the evaluation of an event, and returns that as a value. */
struct es_value es_run_init(struct es_run *r, const struct es_predicate *p, const struct esdb_event *e,
                            struct es_printer room);

/* Evaluates n for `input`, which is a value. ES_UNSURE if it may have several outputs. */
void es_eval(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out);

/* Passes each output of n to the sink. Returns false if jq must do this event. */
bool es_eval_each(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_sink *sink);

/* The part of es_eval() for nodes that have several outputs or make a value. */
void es_eval_build(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out);

/* Evaluates any() or all() to ES_TRUE, ES_FALSE or ES_UNSURE. Without a condition, each output is its own. */
enum es_kind es_eval_quantifier(struct es_run *r, const struct es_node *outputs, const struct es_node *condition,
                                bool is_any, const struct es_value *input);

/* Replaces *v by the result of a member, an index or, with its right operand, a comparison or arithmetic. */
void es_eval_step(struct es_run *r, const struct es_node *n, struct es_value *v, const struct es_value *right);
void es_eval_arithmetic(struct es_run *r, const struct es_node *n, struct es_value *v, const struct es_value *right);

#endif
