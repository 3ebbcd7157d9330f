/* rules.h: the grants that a command needs, whether a route or a tool by address asks for it. */
#ifndef SV_AUTH_RULES_H
#define SV_AUTH_RULES_H

#include "serve/http/request.h"

/* On the event loop, once the client is known: refuses the request, or leads to sv_begin_route(). */
void sv_admit_to_route(struct http_request *r);

/* Returns the action that a route needs in the first place, for descriptions. */
enum esdb_action sv_route_action(const struct http_route *route);

/* On a worker, for a tool by address. The request's parameters are its options, followed by its operands as values of "stream";
 * operands that are no streams are removed. Sets r->names[0] to the subscription that it consumes or folds, or to NULL. False:
 * the answer is a problem. */
bool sv_allow_tool(struct http_request *r, const char *tool);

#endif
