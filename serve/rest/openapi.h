/* openapi.h: descriptions of the routes, made from their tables. */
#ifndef SV_REST_OPENAPI_H
#define SV_REST_OPENAPI_H

#include "serve/http/request.h"

/* Answers with an OpenAPI 3.0 document. */
void sv_openapi(struct http_request *r);

/* Prints the routes with their grants and parameters, for --routes. */
void sv_print_routes(struct es_buffer *out);

#endif
