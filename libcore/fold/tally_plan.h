/* tally_plan.h: the keys and the sum of a tally, compiled. Threads can share a plan. */
#ifndef ES_FOLD_TALLY_PLAN_H
#define ES_FOLD_TALLY_PLAN_H

#include "libcore/filter/log_time.h"
#include "libcore/filter/native/path.h"
#include "libcore/filter/native/predicate.h"

#define ES_TALLY_PARTS_MAX 8u

/* A key that is a part of the local time. */
struct es_tally_period {
    const char *name;
    const char *format; /* of strftime */
    uint32_t step_us;   /* the text changes only at multiples of this */
};

/* One part of a key. */
struct es_tally_part {
    enum { ES_PART_PATH, ES_PART_CATEGORY, ES_PART_TIME, ES_PART_EXPRESSION } kind;
    struct esdb_text text; /* as it was given */
    struct es_path path;
    const struct es_tally_period *period;
    struct es_predicate *native; /* of an expression; NULL: it has no native form */
    char name[128];              /* in the result */
};

struct es_tally_plan {
    char *program; /* owned; paths lead into it */
    struct es_tally_part part[ES_TALLY_PARTS_MAX];
    size_t parts;
    struct es_path sum;
    struct esdb_text sum_text; /* at == NULL: there is no sum */
    struct es_predicate *native_sum;
    struct es_log_time *log_time; /* borrowed; NULL: periods use epoch_us */
    bool allows_jq, sums_expression;
    bool is_native;                  /* every expression has a native form */
    _Atomic enum es_numbers numbers; /* see es_jq_print_natively() */
    struct es_buffer jq_program;     /* all expressions, for the events that need libjq; empty: there are none */
};

/* Fills a plan that is all zero. Release it even after a failure. ESDB_EUSAGE, -ENOMEM. */
int es_tally_plan_init(struct es_tally_plan *t, struct esdb_text keys, struct esdb_text sum, bool allows_jq,
                       struct esdb_error *err);
void es_tally_plan_release(struct es_tally_plan *t);

#endif
