/* tool.h: answers a request with exactly what a tool prints. */
#ifndef SV_RUNNER_TOOL_H
#define SV_RUNNER_TOOL_H

#include "serve/http/request.h"

/* Runs r->route->tool. Parameters become its options, the variables of the path its operands, and r->body its standard input.
 * May be used as `begin`. */
void sv_run_tool(struct http_request *r);

/* What a route has found out for its tool. */
struct http_tool_extras {
    bool selects_all; /* as with the parameter `all` */
    bool has_version;
    int64_t version; /* of its only stream: the variable VERSION of wire/run_protocol.h */
    bool has_expected;
    int64_t expected;                 /* likewise, EXPECT. A conflict then has status 412 */
    const char *if_unavailable;       /* advice to follow the tool's message then; static; NULL: none */
    char history[ESDB_BOOKMARK_SIZE]; /* for the option --history; "": none. A conflict then has status 412 */
};
void sv_run_tool_with(struct http_request *r, const struct http_tool_extras *extras);

#endif
