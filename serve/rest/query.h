/* query.h: the parameters that select events, as cmd/select/query_options.c has them for the tools. */
#ifndef SV_REST_QUERY_H
#define SV_REST_QUERY_H

#include "serve/http/request.h"

extern const struct http_parameter sv_stream_parameters[]; /* stream, all, link ... */
extern const struct http_parameter sv_filter_parameters[]; /* type, where, tag ... */
extern const struct http_parameter sv_time_parameters[];   /* since, until, as-of, partition */
extern const struct http_parameter sv_output_parameters[]; /* output, fields, jq ... */
extern const struct http_parameter sv_fold_parameters[];   /* reduce, sum, init ... (tool_routes.c) */

struct http_query {
    struct esdb_query q;
    struct esdb_text *texts;  /* owned */
    struct esdb_where *where; /* owned */
    esdb_link *link;          /* owned; NULL: none */
    uint64_t start;           /* of the link */
};

/* Makes a query of the filters, since, until, partition, and either `stream` (literal; may be NULL) or the parameters that name
 * streams. It refers to the request. Release it even after a failure. False: the answer is a problem. */
bool sv_parse_query(struct http_request *r, const char *stream, struct http_query *out);
/* On a worker: completes the query with the parameter `link`. */
bool sv_join_link(struct http_request *r, struct http_query *query);
void sv_release_query(struct http_query *query);

/* Where to begin: start, end, a position or a time. */
struct http_from {
    uint64_t position; /* ESDB_FROM_END: the end */
    uint64_t epoch_us; /* if not 0, this time instead */
};
/* Leaves *out unchanged without the parameter `from`. False: the answer is a problem. */
bool sv_parse_from(struct http_request *r, struct http_from *out);

/* Returns whether the query is for exactly one stream, which it names without escapes: q->streams[0]. */
bool sv_is_single(const struct esdb_query *q);

/* Returns the first parameter that only the tool can handle, or NULL. */
const char *sv_tool_parameter(const struct http_request *r, const char *except);

/* Runs the tool of a route that prints events, with the media type that fits its output parameters. */
void sv_print_by_tool(struct http_request *r);

#endif
