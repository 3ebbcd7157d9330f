/* value.h: the values of options and parameters, as people write them. The tools and the server share these parsers, and so
 * their messages.
 *
 * Each takes all of `text`. It returns 0 and sets the result, or ESDB_EUSAGE with a text in `err` (may be NULL) that does not
 * name the option: the caller puts "--limit: " before it. */
#ifndef ES_OPTIONS_VALUE_H
#define ES_OPTIONS_VALUE_H

#include "libcore/esdb.h"

int es_parse_number(const char *text, uint64_t *out, struct esdb_error *err);
int es_parse_number_in(const char *text, uint64_t least, uint64_t most, uint64_t *out, struct esdb_error *err);
int es_parse_position(const char *text, uint64_t *out, struct esdb_error *err); /* "5" or "pos:5" */
int es_parse_size(const char *text, uint64_t *bytes, struct esdb_error *err);   /* with K, M or G: powers of 1024 */

/* "250", "250ms", "2s", "1min", "1h"; at most INT32_MAX. */
int es_parse_duration(const char *text, uint64_t *ms, struct esdb_error *err);

/* "90d", "1h30min", "0". */
int es_parse_age(const char *text, uint64_t *us, struct esdb_error *err);

/* A point in time, as for esdb_time_parse(), relative to now. */
int es_parse_time(const char *text, uint64_t *epoch_us, struct esdb_error *err);

/* The same two for a removal, where a slip destroys events. They refuse a number without a unit, an "m" that may mean months, and a
 * time with "+", which find(1) would take for an age. es_cutoff_check() has the limit for times in the future. */
int es_parse_removal_age(const char *text, uint64_t *us, struct esdb_error *err);
int es_parse_cutoff(const char *text, uint64_t *epoch_us, struct esdb_error *err);

/* A position or a time. A number that could also be a year or a date is refused. */
int es_parse_position_or_time(const char *text, bool *is_position, uint64_t *out, struct esdb_error *err);

/* Only checks that the text is UTF-8, and not empty. */
int es_parse_text(const char *text, struct esdb_error *err);

/* One of a list like "stop, skip". */
int es_parse_choice(const char *text, const char *choices, int *index, struct esdb_error *err);

/* "3..7", "3..", "..7" or "3": sets q->from_version and, unless the range is open, q->to_version. */
int es_parse_versions(const char *text, struct esdb_query *q, struct esdb_error *err);

/* "K/N": sets q->partition and q->partitions. */
int es_parse_partition(const char *text, struct esdb_query *q, struct esdb_error *err);

/* A version, "any" (-2), "no-stream" (-1) or "exists". */
int es_parse_expected(const char *text, int64_t *out, struct esdb_error *err);

/* Such a version, or "STREAM=VERSION". Without a stream, out->stream_id.at is NULL. */
int es_parse_expectation(const char *text, struct esdb_import_expectation *out, struct esdb_error *err);

/* Where to begin: "start", "end" (ESDB_FROM_END), a position or a time. */
struct es_from {
    uint64_t position;
    uint64_t epoch_us; /* if not 0, the first event at or after this time instead */
    bool is_position;  /* it was given as a number */
};
int es_parse_from(const char *text, struct es_from *out, struct esdb_error *err);

/* One end of a range. A number sets *position, and a time sets *epoch_us. */
int es_parse_bound(const char *text, uint64_t *position, uint64_t *epoch_us, struct esdb_error *err);

/* "KEY=VALUE", where KEY is not empty. Both results point into the text. */
int es_parse_pair(const char *text, struct esdb_text *key, struct esdb_text *value, struct esdb_error *err);

/* Digits, followed by one of the units, for a value that has units of its own. False: anything else, or an overflow. */
struct es_unit {
    const char *name; /* "": the digits alone. NULL ends the list */
    uint64_t factor;
};
bool es_scaled_parse(const char *text, const struct es_unit *units, bool ignores_case, uint64_t *out);

#endif
