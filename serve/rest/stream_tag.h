/* stream_tag.h: the headers ETag and Esdb-Version of a read of one stream, r->names[0].
 *
 * They are made before the stream is read, and the reader stops at that version. So they never name a later version than the
 * answer was made from, and an append with If-Match cannot overlook an event. */
#ifndef SV_REST_STREAM_TAG_H
#define SV_REST_STREAM_TAG_H

#include "serve/http/request.h"

/* On a worker: sets the headers for this description of the stream, and status 304 if the client has the answer already.
 * Archives can expire or go away while the stream stays the same, so an answer from them is not cached.
 * False: If-Match does not hold, and the answer is a problem. */
bool sv_tag_stream(struct http_request *r, const struct esdb_stream_info *info, bool reads_archives);

/* Runs the tool of a route that reads or folds, with these headers if it is of one stream, and with Esdb-Seen. May be used as
 * `begin`. */
void sv_read_by_tool(struct http_request *r);

#endif
