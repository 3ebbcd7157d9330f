/* selection.h: the options that select events: streams, filters and times, for the tools and for the REST routes.
 *
 * A new one is an id here, and a row and a case of es_selection_take() in selection.c. */
#ifndef ES_OPTIONS_SELECTION_H
#define ES_OPTIONS_SELECTION_H

#include "libcore/base/buffer.h"
#include "libcore/base/pool.h"
#include "libcore/esdb.h"
#include "libcore/options/option.h"
#include "libcore/options/value.h"

enum {
    ES_OPT_STREAM = 2100,
    ES_OPT_ALL,
    ES_OPT_LINK,
    ES_OPT_SYSTEM,
    ES_OPT_LITERAL,
    ES_OPT_REGEX,
    ES_OPT_PARTITION,
    ES_OPT_TYPE,
    ES_OPT_WHERE,
    ES_OPT_TAG,
    ES_OPT_ALL_TAGS,
    ES_OPT_ID,
    ES_OPT_GREP,
    ES_OPT_EXCLUDE,
    ES_OPT_IGNORE_CASE,
    ES_OPT_MATCH,
    ES_OPT_SELECT,
    ES_OPT_SELECT_FILE,
    ES_OPT_SELECT_TIMEOUT,
    ES_OPT_INVERT,
    ES_OPT_UPCAST,
    ES_OPT_SINCE,
    ES_OPT_UNTIL,
    ES_OPT_LOG_TIME,
    ES_OPT_LOG_TIME_FORMAT,
    ES_OPT_LOG_TIME_ONLY,
    ES_OPT_AS_OF,
    ES_OPT_UNION,
    ES_OPT_ERASURES,
    ES_OPT_PARSE,
    ES_OPT_EXTENDED_REGEXP
};

extern const struct es_option es_selection_options[], es_filter_options[], es_upcast_options[], es_time_options[];
extern const struct es_option es_erasure_options[], es_parse_options[];
extern const struct es_option es_as_of_options[];   /* --as-of alone */
extern const struct es_option es_stream_operands[]; /* the operands of a tool, as a parameter */

#define ES_GROUP_SELECTION {"Streams", es_selection_options}
#define ES_GROUP_FILTER {"Filters (an event must pass each kind that is given)", es_filter_options}
#define ES_GROUP_PARSE {"Lines of text", es_parse_options}
#define ES_GROUP_UPCAST {"Schemas", es_upcast_options}
#define ES_GROUP_ERASURES {"Read models", es_erasure_options}
#define ES_GROUP_TIME {"Time", es_time_options}

/* What was taken so far. It borrows the values. */
struct es_selection {
    struct esdb_query q;
    const char *link;                             /* NULL: none */
    struct es_buffer greps, excludes, time_paths; /* struct esdb_text: the values of --grep, --exclude and --log-time */
    bool ignores_case, greps_for_patterns;
    struct es_buffer condition; /* the `select` that es_selection_finish() has made for -E */
    struct esdb_text time_format;
    bool is_time_format_only;
    struct es_buffer grep_json, exclude_json,
        log_time_json;           /* what es_selection_finish() has made of them for `match` */
    struct es_buffer parse_json; /* the value of --parse as a JSON string; empty: none */
    uint64_t from_us, to_us;     /* the times of --from and --to, as es_selection_finish() found them in the query */
    bool has_as_of_time;
    uint64_t as_of_us;                                  /* only the store can turn it into q.as_of */
    struct es_buffer streams, types, tags, ids, wheres; /* the arrays of q */
    struct es_buffer sets;                              /* struct es_event_set: those that --union has ended */
    struct es_pool memory;                              /* of their lists, and of the `match` that has them */
};

#define ES_SELECTION_INIT                                   \
    {                                                       \
        .q = {.until_us = UINT64_MAX, .as_of = UINT64_MAX } \
    }

/* Takes an option; `value` is NULL for a switch. Errors as in value.h. ESDB_END: the id is none of the above, or --select-file,
 * whose text the caller passes as --select. */
int es_selection_take(struct es_selection *s, int id, const char *value, struct esdb_error *err);

/* Completes `q`, whose ranges and limits stay, and which then refers to `s`. Without streams and a link, it selects all streams.
 * ESDB_EUSAGE: options contradict each other. */
int es_selection_finish(struct es_selection *s, struct esdb_query *q, struct esdb_error *err);

/* Changes a copy of the finished query, as if --since and --until had these values. */
int es_selection_change_times(struct es_selection *s, struct esdb_query *q, uint64_t since_us, uint64_t until_us,
                              struct esdb_error *err);

/* Takes --log-time out of the finished query, which has neither --since nor --until. */
int es_selection_drop_log_time(struct es_selection *s, struct esdb_query *q, struct esdb_error *err);

void es_selection_release(struct es_selection *s);

/* Writes into the pool what is left of a query's `match` without its filters: the pattern of --parse, if any. 0 or a code. */
int es_match_keep_only_parse(struct es_pool *pool, struct esdb_text match, struct esdb_text *out);

/* The same, but with the paths and the format of --log-time too. Its bounds are left out. */
int es_match_keep_parse_and_time(struct es_pool *pool, struct esdb_text match, struct esdb_text *out);

/* Finds the position that a beginning stands for now. 0 or a code. */
int es_find_from(esdb *db, const struct es_from *from, uint64_t *position, struct esdb_error *err);

#endif
