/* limits.h: what a client may demand of the tools that the server runs for it. For all threads. */
#ifndef SV_RUNNER_LIMITS_H
#define SV_RUNNER_LIMITS_H

#include "serve/http/request.h"

/* Checks the parameters that decide how long a jq program may run, or that report on streams beyond those that are named.
 * False: the answer is a problem. */
bool sv_allow_demands(struct http_request *r);

/* The two kinds of tools have separate limits, because those for addresses may run for months. */
enum http_tool_kind { HTTP_FOR_ROUTE, HTTP_FOR_ADDRESS };

/* The right to run a tool. All zero: none. */
struct http_turn {
    char **holder;
};

/* A client with a token gets another turn only while it has fewer than are free, so it cannot lock out the others. False: there
 * is none for it now; if `refuses` is set, the answer is a problem. */
bool sv_take_turn(struct http_request *r, enum http_tool_kind kind, bool refuses, struct http_turn *out);
void sv_end_turn(struct http_turn *t);

#endif
