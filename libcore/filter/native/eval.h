/* eval.h: shared by the files that evaluate expressions. predicate.c has those that look at values and decide;
 * build.c has those that make values, or have several outputs. */
#ifndef ES_FILTER_NATIVE_EVAL_H
#define ES_FILTER_NATIVE_EVAL_H

#include "libcore/filter/native/input.h"
#include "libcore/filter/native/mixed_types.h"
#include "libcore/filter/native/node.h"
#include "libcore/filter/native/print.h"

/* The evaluation of one event. It is all that changes, so threads can share a predicate. */
struct es_run {
    const struct esdb_event *event;
    struct es_value_printer room; /* for values that are made */
    int64_t budget;    /* bytes that may still be read again because of commas and .[]: only jq has a timeout */
    size_t node_count; /* each may read each of their outputs */
    unsigned depth;    /* of the values that `..` is inside */
    struct es_mixed_types mixed_types;
    struct es_mixed_types left_out; /* a word that has made the current condition false */
    bool has_ordered_null;          /* against a number */
    bool defers_parsed_integers;    /* as the predicate does */
    struct es_data_members data;
    struct es_value variable[ES_SLOTS_MAX];
};

static inline void es_run_pass_on_mixed_types(const struct es_run *r, struct es_mixed_types *noted) {
    if (!noted)
        return;
    if (r->mixed_types.is_found && !noted->is_found)
        *noted = r->mixed_types;
    noted->has_ordered_null = r->has_ordered_null;
}

/* Takes the outputs of an expression. Returns false if jq must do this event. */
struct es_sink {
    bool (*take)(struct es_run *r, struct es_sink *sink, const struct es_value *v);
};

/* ---- run.c: a function that returns false or NULL leaves the event to jq ---- */

/* Starts the evaluation of an event, and returns that as a value. */
struct es_value es_run_init(struct es_run *r, const struct es_predicate *p, const struct esdb_event *e,
                            struct es_value_printer room);

/* Counts against the budget that a value is read so many times. */
bool es_run_spend(struct es_run *r, const struct es_value *v, size_t times);

/* Takes bytes of the free room. */
char *es_run_take(struct es_run *r, size_t size);

/* Makes a value of the JSON that `p`, a copy of r->room, has written, and takes the room that it occupies. */
bool es_run_keep(struct es_run *r, const struct es_value_printer *p, struct es_value *out);

/* Makes v->text the JSON that jq prints for the value. This and the next two functions may take room. */
bool es_run_print(struct es_run *r, struct es_value *v);

/* Finds the decoded text of a value, which must be a string. */
bool es_run_text(struct es_run *r, const struct es_value *v, struct esdb_text *out);

/* An iterator over the elements of an array or the members of an object. */
struct es_parts {
    struct fmt_json_walk walk;
    bool is_object, printed;
    struct es_value key, value; /* set by es_parts_next(); elements have no key */
};
bool es_run_walk(struct es_run *r, const struct es_value *container, struct es_parts *out);
bool es_parts_next(struct es_parts *parts); /* false at the end */

/* ---- evaluating ---- */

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

/* Replaces an object by one of its members; the last of duplicates wins. False: there is none, and *v is null. */
bool es_eval_member(const struct es_run *r, struct esdb_text key, struct es_value *v);

/* These return false if jq must do this event. The first two replace *v by the result. */
bool es_eval_arithmetic(struct es_run *r, char sign, struct es_value *v, const struct es_value *right);
bool es_eval_slice(struct es_run *r, struct es_value *v, int64_t from, int64_t to);
bool es_eval_assignment(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out);
bool es_eval_regex(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out);
bool es_eval_deletion(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out);

/* Replaces *v by split(separator)[index], without making the array. False: jq must do this event. */
bool es_eval_piece(struct es_run *r, struct es_value *v, const struct es_value *separator, int64_t index);

#endif
