/* tool.h: answers a request with exactly what a tool prints. */
#ifndef SV_RUNNER_TOOL_H
#define SV_RUNNER_TOOL_H

#include "serve/http/request.h"

/* Runs r->route->tool. Parameters become its options, the variables of the path its operands, and r->body its standard input.
 * May be used as `begin`. */
void sv_run_tool(struct http_request *r);

#endif
