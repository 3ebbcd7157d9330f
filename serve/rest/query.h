/* query.h: the parameters that select events (libcore/options/selection.h). */
#ifndef SV_REST_QUERY_H
#define SV_REST_QUERY_H

#include "libcore/options/tools.h"
#include "libcore/options/value.h"
#include "serve/http/request.h"

#define HTTP_STREAMS HTTP_ALL(es_stream_operands), HTTP_SOME(es_selection_options, "all link literal regex")
#define HTTP_FILTERS HTTP_ALL(es_filter_options), HTTP_ALL(es_upcast_options)
#define HTTP_ARGUMENTS HTTP_ALL(es_argument_options)
#define HTTP_TIMES HTTP_ALL(es_time_options), HTTP_SOME(es_selection_options, "partition")
#define HTTP_TABLE HTTP_ALL(es_table_options)
#define HTTP_FOLD                                                                                    \
    HTTP_SOME(es_fold_instead_options, "reduce sum count"),                                          \
        HTTP_SOME(es_fold_how_options, "init deep no-finalize skip-invalid keep-state exit-status"), \
        HTTP_SOME(es_fold_instead_options, "jq-timeout"), HTTP_ARGUMENTS

struct http_query {
    struct esdb_query q;
    struct es_selection selection; /* which q refers to */
    char *select;                  /* owned: the expression of q, with its arguments; NULL: none */
    esdb_link *link;               /* owned; NULL: none */
    uint64_t start;                /* of the link */
};

/* Makes a query of the filters, since, until, partition, and either `stream` (literal; may be NULL) or the parameters that name
 * streams. It refers to the request. Release it even after a failure. False: the answer is a problem. */
bool sv_parse_query(struct http_request *r, const char *stream, struct http_query *out);
/* On a worker: completes the query with the parameter `link`. */
bool sv_join_link(struct http_request *r, struct http_query *query);
void sv_release_query(struct http_query *query);

/* Leaves *out unchanged without the parameter `from`. False: the answer is a problem. */
bool sv_parse_from(struct http_request *r, struct es_from *out);

/* Returns the first parameter that only the tool can handle, or NULL. Followers and subscriptions handle the selectors
 * `select`, `parse` and `extended-regexp` themselves. */
const char *sv_tool_parameter(const struct http_request *r, bool except_selectors);

/* Like sv_offer_list(), for events: they may also be followed, counted, or printed as something other than JSON. */
bool sv_offer_events(struct http_request *r);

#endif
