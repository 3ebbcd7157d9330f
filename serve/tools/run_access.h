/* run_access.h: which command lines a client may have the server run (runs.c). */
#ifndef SV_TOOLS_RUN_ACCESS_H
#define SV_TOOLS_RUN_ACCESS_H

#include "serve/http/request.h"

/* The request's parameters are the options; `operands` follow them in the same array. Checks the options, makes the operands
 * parameters too, and calls sv_allow_tool(). */
bool sv_allow_run(struct http_request *r, const char *tool, size_t operands);

#endif
