/* access.h: who the client is, and what its token allows. For all threads. See ACCESS in esdb-httpd(8). */
#ifndef SV_AUTH_ACCESS_H
#define SV_AUTH_ACCESS_H

#include "serve/http/request.h"

extern const struct http_guard sv_token_guard;

const esdb_token *sv_token(const struct http_request *r); /* NULL: none */

/* Returns whether the client may do the action on the stream or subscription with exactly this name. Never true for
 * system streams. */
bool sv_may(const struct http_request *r, enum esdb_action action, struct esdb_text name);

/* Likewise, but if not, the answer is a problem. */
bool sv_allow(struct http_request *r, enum esdb_action action, struct esdb_text name);
bool sv_allow_pattern(struct http_request *r, enum esdb_action action, struct esdb_text pattern);

/* Likewise for all streams that a query can match. On a worker, the stream of a link counts as the streams that it selects. */
bool sv_allow_query(struct http_request *r, enum esdb_action action, const struct esdb_query *q);

/* Likewise for the parameters stream, all, literal and regex and, on a worker, link. */
bool sv_allow_named(struct http_request *r, enum esdb_action action);

/* Returns whether the client may do the action on all streams or subscriptions, without answering. */
bool sv_may_all(const struct http_request *r, enum esdb_action action);

/* Returns whether the token covers the streams in those parameters, without answering. A link needs a grant for all streams. */
bool sv_may_named(const struct http_request *r, enum esdb_action action);

/* Identifies the client: the issuer of its token, or "" for the server's own user. */
const char *sv_client(const struct http_request *r);

/* Describes what a trusted issuer has granted, and to whom; "": the client has no token. Unlike the issuer of its token, a client
 * cannot change this by delegating to further keys. Free the result; NULL: no memory. */
char *sv_authority(const struct http_request *r);

/* On a worker, with a token: adds the value of the variable TOKEN (wire/run_protocol.h). False: the answer is a problem. */
bool sv_describe_token(struct http_request *r, struct es_buffer *out);

bool sv_refuse_system(struct http_request *r, struct esdb_text name); /* returns false */

/* On the event loop: checks that r is from the same client as a request that is running, with the same grants, and gives that
 * one its token. False: the answer to r is a problem. */
bool sv_take_over_token(struct http_request *running, struct http_request *r);

#endif
