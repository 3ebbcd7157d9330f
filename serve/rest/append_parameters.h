/* append_parameters.h: the parameters of POST /streams/NAME and POST /events. */
#ifndef SV_REST_APPEND_PARAMETERS_H
#define SV_REST_APPEND_PARAMETERS_H

#include "libcore/base/json_object.h"
#include "serve/rest/expect.h"

extern const struct http_parameter sv_append_parameters[];

struct http_append_options {
    struct esdb_import_options import; /* `atomic` unless the body is streamed; refers to the members below */
    struct http_expected expected;
    uint64_t timeout_ms;
    const char *key; /* Idempotency-Key; NULL: none */
    bool is_binary_cloudevent;
    bool lacks_cause; /* the event of caused-by is gone, so only a repeat can succeed */
    struct es_buffer metadata;
    struct esdb_import_map *maps; /* owned */
    struct esdb_text *columns;    /* owned */
};

/* *o is zero before; release it even after a failure. False: the answer is a problem. */
bool sv_parse_append(struct http_request *r, struct http_append_options *o);
void sv_release_append(struct http_append_options *o);

/* On a worker: adds the metadata that the parameter caused-by stands for. False: the answer is a problem. */
bool sv_find_cause(struct http_request *r, struct http_append_options *o);
bool sv_refuse_missing_cause(struct http_request *r); /* returns false */

#endif
