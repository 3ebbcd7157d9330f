/* openapi.h: descriptions of the routes, made from their tables. */
#ifndef CMD_HTTP_OPENAPI_H
#define CMD_HTTP_OPENAPI_H

#include "serve/http/request.h"

/* Answers with an OpenAPI 3.0 document. */
void cmd_http_openapi(struct http_request *r);

/* Prints the routes with their grants and parameters, for --routes. */
void cmd_http_print_routes(struct cmd_out *out);

#endif
