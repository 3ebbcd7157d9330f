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

/* On a worker: both of these, for a route that changes only the stream r->names[0]. It must hand *out to the library with the
 * change. ESDB_ANY: nothing is expected. */
bool sv_expected_version(struct http_request *r, int64_t *out);

#endif
