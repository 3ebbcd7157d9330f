/* binary_cloudevent.h: the binary mode of the CloudEvents HTTP binding (section 3.1), in which the attributes are ce- headers
 * and the body is the data. Such a request is rewritten in structured mode, so that one parser checks and maps both. */
#ifndef SV_REST_BINARY_CLOUDEVENT_H
#define SV_REST_BINARY_CLOUDEVENT_H

#include "serve/http/request.h"

/* For the table of a route. */
#define HTTP_CLOUDEVENT_HEADERS "ce-specversion, ce-id, ce-source, ce-type, ce-subject, ce-time, ce-dataschema"

/* Returns whether any of the required attributes is a header. */
bool sv_has_cloudevent_headers(const struct http_request *r);

/* Replaces the body, which is complete, by the event in JSON. False: the answer is a problem. */
bool sv_structure_cloudevent(struct http_request *r, struct es_buffer *body);

#endif
