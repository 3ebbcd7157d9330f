/* append_parameters.h: the parameters of POST /streams/NAME and POST /events. */
#ifndef SV_REST_APPEND_PARAMETERS_H
#define SV_REST_APPEND_PARAMETERS_H

#include "libcore/options/append_options.h"
#include "serve/rest/expect.h"

#define HTTP_APPENDING                                                                                          \
    {es_append_frame_options, "expect idempotent no-archive source check atomic batch linger"},                 \
        {es_append_input_options, "on-error"}, {es_append_frame_options, "timeout"},                            \
        {es_append_input_options, "type metadata tag caused-by ignore-unknown lines raw content-type csv tsv"}, \
        HTTP_ALL(es_append_event_options),                                                                      \
        HTTP_SOME(es_append_input_options, "json map separator header-line ragged quotes exact encoding decimal-mark")

struct http_append_options {
    struct es_append_arguments request; /* its `import` is `atomic` unless the body is streamed */
    struct http_expected expected;
    const char *key;        /* Idempotency-Key; NULL: none */
    const char *media_type; /* Content-Type; NULL: none */
    bool is_binary_cloudevent;
    bool lacks_cause; /* the event of caused-by is gone, so only a repeat can succeed */
};

/* *o is zero before; release it even after a failure. False: the answer is a problem. */
bool sv_parse_append(struct http_request *r, struct http_append_options *o);
void sv_release_append(struct http_append_options *o);

/* On a worker: finds an archived event of the query that the client may read. Release *search after using it, or a failure. */
int sv_find_archived_cause(struct http_request *r, const struct esdb_query *q, esdb_cursor **cursor,
                           struct esdb_event *out, struct esdb_error *err);

/* On a worker: adds the metadata that the parameter caused-by stands for. False: the answer is a problem. */
bool sv_find_cause(struct http_request *r, struct http_append_options *o);
bool sv_refuse_missing_cause(struct http_request *r); /* returns false */

#endif
