/* expect.h: expected versions, from If-Match, If-None-Match and the parameter `expect`. */
#ifndef SV_REST_EXPECT_H
#define SV_REST_EXPECT_H

#include "serve/http/bookmarks.h"
#include "serve/http/request.h"

struct http_expected {
    struct esdb_import_expectation *list; /* owned; a stream_id with at == NULL: the only stream of the body */
    size_t count;
    struct http_bookmark match; /* of If-Match */
};

/* Expectations without a name are for r->names[0], if there is one. Free out->list even after a failure. False: the answer is a
 * problem. */
bool sv_parse_expected(struct http_request *r, struct http_expected *out);

/* On a worker, unless it is a bare number: checks that it is of this stream and history. Its version is left to the
 * expectation of an append. False: the answer is a problem. */
bool sv_check_match(struct http_request *r, const struct http_bookmark *m);

/* Likewise: makes the batch fail, with a conflict in "$meta:STREAM", if the stream of an ETag is deleted. */
bool sv_expect_undeleted(struct http_request *r, const struct http_bookmark *m, esdb_batch *b);

/* On a worker: evaluates If-Match for a read of r->names[0] at this version; -1: no stream. False: the answer is a problem. */
bool sv_check_read_match(struct http_request *r, int64_t version);

/* On a worker: sv_parse_expected() and sv_check_match(), for a route that changes only the stream r->names[0]. It must hand *out to the library with the
 * change. ESDB_ANY: nothing is expected. */
bool sv_expected_version(struct http_request *r, int64_t *out);

#endif
