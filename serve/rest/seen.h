/* seen.h: decisions on what was read (esdb/decisions.h). A condition travels in the header Esdb-Seen, in base64url,
 * or as a query and a position in the parameters fail-if and after. */
#ifndef SV_REST_SEEN_H
#define SV_REST_SEEN_H

#include "serve/http/request.h"

extern const struct es_option sv_seen_parameters[];
extern const struct es_option sv_fail_if_parameters[];

/* These run on a worker. False: the answer is a problem. */

/* Before reading: sets the header if the request has the parameter `seen`. */
bool sv_put_seen(struct http_request *r, const struct esdb_query *q);

/* Likewise for the query that its parameters make. */
bool sv_see(struct http_request *r);

/* Adds the conditions in the request's header to a batch. */
bool sv_expect_seen(struct http_request *r, esdb_batch *b);

/* Likewise for conditions as esdb_seen() writes them, one after the other. */
bool sv_expect_conditions(struct http_request *r, esdb_batch *b, struct esdb_text text);

/* Likewise for the condition in the parameter fail-if, if the request has it. */
bool sv_expect_fail_if(struct http_request *r, esdb_batch *b);

/* Prints where the store ended before the read that the request's header describes, which must be a single one. */
bool sv_print_seen_end(struct http_request *r, char out[ESDB_BOOKMARK_SIZE]);

/* Keeps r->appended from telling of streams that the client must not know. */
bool sv_screen_appended(struct http_request *r);

#endif
