/* sources.h: a grant covers data wherever it was copied to, so a request is judged by the sources of what it reads.
 *
 * A link or a subscription is only a name, which can be given other streams at any time. Whatever admits a request to one goes
 * through the functions here, which note it in the exchange. No step hands anything to the client until
 * sv_check_sources() has looked at those names again (http/workers.c), so neither a route nor a tool in a child
 * process has to. */
#ifndef SV_AUTH_SOURCES_H
#define SV_AUTH_SOURCES_H

#include "serve/auth/access.h"

/* All of these are for workers. False: the answer is a problem. */

/* Checks that the client may read the link with this name. */
bool sv_allow_link(struct http_request *r, const char *name);

/* For a link that it may read: returns whether it may read snapshots of all the link's sources, without answering. */
bool sv_may_read_link_snapshots(struct http_request *r, const char *name);

/* For a request that was admitted to the log: returns whether it may also read what archives add, without answering. The sources
 * of archived copies are not known, so it may not if it reads a link that has lost copies which its definition does not cover. */
bool sv_may_read_archives(struct http_request *r);

/* Checks that the client may read all that the subscription or projection r->names[0] selects. exists: NULL if it must. */
bool sv_allow_selector(struct http_request *r, bool *exists);
int sv_read_selector(esdb *db, const char *name, esdb_selector **out, struct esdb_error *err);

/* Likewise for the streams of its parked events, which an earlier selector may have selected. Sets r->parked_end. */
bool sv_allow_parked(struct http_request *r);

/* The same in two parts, for whoever keeps the list. Before a refusal it is read again, since events may have been dropped. */
bool sv_list_parked(struct http_request *r, struct es_buffer *list);
bool sv_allow_listed_parked(struct http_request *r, struct es_buffer *list);

/* For a request that turns out to read nothing by that selector. */
void sv_unwatch_subscription(const struct http_request *r);

/* Checks that the client may still read all that the request was admitted to. */
bool sv_check_sources(struct http_request *r);

/* For a cursor that is older than the request, and may still give copies that were deleted with their link: returns
 * ESDB_EUNAVAILABLE for those. */
int sv_check_copy(const struct http_request *r, const struct esdb_event *e, struct esdb_error *err);

#endif
