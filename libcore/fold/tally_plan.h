/* tally_plan.h: the keys and the statistics of a tally, compiled. Threads can share a plan. */
#ifndef ES_FOLD_TALLY_PLAN_H
#define ES_FOLD_TALLY_PLAN_H

#include "libcore/filter/log_time.h"
#include "libcore/filter/native/path.h"
#include "libcore/filter/native/predicate.h"
#include "libcore/fold/tally.h"
#include "libcore/fold/tally_aggregates.h"

#define ES_TALLY_NAME_ROOM 128u

/* A key that is a part of the local time. */
struct es_tally_period {
    const char *format; /* of strftime */
    uint32_t step_us;   /* the text changes only at multiples of this */
    uint32_t length_s;  /* the time of day is rounded down to a multiple of this; 0: the format does that */
};

/* One part of a key. */
struct es_tally_part {
    enum { ES_PART_PATH, ES_PART_CATEGORY, ES_PART_TIME, ES_PART_EXPRESSION } kind;
    struct esdb_text text; /* as it was given */
    struct es_path path;
    bool shows_field; /* its value is that of the field of the data at `path`, even if it is an expression */
    struct es_tally_period period;
    struct es_predicate *native;   /* of an expression; NULL: it has no native form */
    char name[ES_TALLY_NAME_ROOM]; /* in the result */
};

struct es_tally_statistic {
    const struct es_aggregate *aggregate;
    uint64_t rank;         /* of a percentile, in units of ES_TALLY_PERCENT */
    struct esdb_text text; /* the path or expression */
    bool is_expression;
    bool is_time;     /* the word time, which has no path */
    bool shows_field; /* as for a part, but only if the statistic compares values like keys */
    struct es_path path;
    struct es_predicate *native;   /* of an expression; NULL: it has no native form */
    char name[ES_TALLY_NAME_ROOM]; /* in the result */
};

struct es_tally_plan {
    char *program; /* owned; paths lead into it */
    struct es_tally_part part[ES_TALLY_PARTS_MAX];
    struct es_tally_statistic statistic[ES_TALLY_STATISTICS_MAX];
    size_t parts, statistics;
    size_t key_expressions;       /* how many of the parts are expressions */
    struct es_log_time *log_time; /* borrowed; NULL: periods use epoch_us */
    bool orders_by_time;          /* es_tally_order_by_time() */
    bool allows_jq;
    bool is_native;              /* every expression has a native form */
    struct es_buffer jq_program; /* all expressions, for the events that need libjq; empty: there are none */
};

/* Fills a plan that is all zero. Release it even after a failure. ESDB_EUSAGE, -ENOMEM. */
int es_tally_plan_init(struct es_tally_plan *t, const struct es_tally_request *r, bool allows_jq,
                       struct esdb_error *err);
void es_tally_plan_release(struct es_tally_plan *t);

#endif
