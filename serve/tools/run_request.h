/* run_request.h: the body of POST /tools/TOOL (serve/wire/run_protocol.h), taken apart and checked. */
#ifndef SV_TOOLS_RUN_REQUEST_H
#define SV_TOOLS_RUN_REQUEST_H

#include "serve/http/request.h"
#include "serve/wire/run_protocol.h"

/* In the buffers, each word ends with a NUL. */
struct run_request {
    struct es_buffer *words;     /* gets --OPTION..., "--", OPERAND... */
    struct es_buffer *variables; /* gets those for the tool's environment */
    struct esdb_text input;      /* points into the body. at == NULL: it is sent later */
    bool confirms;               /* it has the variable CONFIRM, or --consistent */
    bool at_once;                /* it has the variable AT_ONCE */

    /* The words again, for the checks: the options, then the operands as values of "stream". */
    struct http_pair *pairs;
    size_t options, operands;
    struct es_buffer texts; /* of the pairs */
};

/* Fills *out, which has only the two buffers, and must be released in any case. Returns NULL, or what is wrong: a static string. */
const char *sv_run_request_parse(struct esdb_text body, struct run_request *out);
void sv_run_request_release(struct run_request *q);

/* On a worker: checks the options, makes the pairs the request's parameters, and calls sv_allow_tool(). */
bool sv_allow_run(struct http_request *r, const char *tool, const struct run_request *q);

#endif
