/* held.h: the subscriptions that the server holds for its clients.
 *
 * Each belongs to the worker that sv_work_on() chooses for its name; call these functions there. It is held from the first
 * request that needs it until it has been idle for a while. */
#ifndef SV_REST_HELD_H
#define SV_REST_HELD_H

#include "libcore/consumer/durable_answers.h"
#include "serve/http/request.h"

/* Follows the message that a subscription is unavailable. */
#define HTTP_HOLDER_ADVICE "behind a load balancer, all requests for a subscription must reach one server"

/* Returns the subscription r->names[0], if the client may read its events. NULL: the answer is a problem. */
struct es_answers *sv_hold(struct http_request *r);

/* Releases it, if it is held. Events that clients have taken are delivered again. */
void sv_release_held(const struct http_request *r);

/* Call after damage. Releases the request's subscription if it still reads a file that was replaced. Returns whether it did. */
bool sv_release_if_healed(const struct http_request *r);

#endif
