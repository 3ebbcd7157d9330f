/* small_fold.h: GET /state/NAME without starting esdb-fold, for what a command does before it decides: one short stream, folded
 * whole. Its programs stay compiled between requests. */
#ifndef SV_REST_SMALL_FOLD_H
#define SV_REST_SMALL_FOLD_H

#include "serve/http/request.h"

/* On a worker: answers with the state of the stream as `info` describes it. False: the answer is untouched and left to the tool,
 * because the request is of another kind, would keep a worker busy, or has an error or a warning to report. */
bool sv_fold_small(struct http_request *r, const struct esdb_stream_info *info);

#endif
