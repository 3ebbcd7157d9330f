/* run_access.h: which command lines a client may have the server run (runs.c). */
#ifndef SV_TOOLS_RUN_ACCESS_H
#define SV_TOOLS_RUN_ACCESS_H

#include "serve/http/request.h"

/* On a worker. The request's parameters are the options; `operands` follow them in the same array, as values of the parameter
 * "stream". Sets r->names[0] to the subscription that the tool consumes or folds, or to NULL. False: the answer is a problem. */
bool sv_allow_run(struct http_request *r, const char *tool, size_t operands);

#endif
