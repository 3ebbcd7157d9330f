/* memory.h: what the server does under memory pressure. */
#ifndef SV_HTTP_MEMORY_H
#define SV_HTTP_MEMORY_H

#include "serve/http/request.h"

/* Before the server starts: watches memory, and keeps telemetry out of the messages of its tools. */
void sv_observe(void);

/* For a request that would begin to follow. False: it must come back later, and the answer is a problem. */
bool sv_admit_follower(struct http_request *r);

#endif
