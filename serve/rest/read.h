/* read.h: what reading (read.c) and following (follow.c) share. */
#ifndef SV_REST_READ_H
#define SV_REST_READ_H

#include "serve/rest/query.h"

#define HTTP_STEP_EVENTS 20000 /* examined in one step */

/* Completes a query with to, versions, limit and first. False: the answer is a problem. */
bool sv_parse_range(struct http_request *r, struct esdb_query *q);

/* Checks that the streams exist that the query names without wildcards. False: the answer is a problem. */
bool sv_check_streams(struct http_request *r, const struct esdb_query *q);

/* Warns if `from` or `to` is a position that looks like a Unix time. */
void sv_warn_of_unix_times(struct http_request *r);

/* For a state that begins with a struct http_query. */
void sv_release_reader(struct http_request *r);

/* The first step of following; r->type says in which form. */
void sv_follow(struct http_request *r);

#endif
