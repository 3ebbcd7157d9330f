/* routes.c: /ds/NAME, the Durable Streams protocol. See stream.h. */
#include "serve/ds/stream.h"

#define PATH "/ds/{name...}"
#define EXPOSED                                                                                                      \
    "Location, Stream-Next-Offset, Stream-Up-To-Date, Stream-Closed, Stream-Cursor, Stream-TTL, Stream-Expires-At, " \
    "Stream-SSE-Data-Encoding, Producer-Epoch, Producer-Seq, Producer-Expected-Seq, Producer-Received-Seq"

static const struct es_option read_parameters[] = {
    {0, "offset", "OFFSET", "where to begin: -1 (default), now, or a Stream-Next-Offset", .flags = ES_REST},
    {0, "live", "MODE", "wait for new messages: long-poll or sse", .flags = ES_REST},
    {0, "cursor", "N", "the Stream-Cursor of the previous answer", .flags = ES_REST},
    {0, "timeout", "SECONDS", "how long a long poll waits; default 15", .flags = ES_REST},
    {0, "no-archive", NULL, "with offset -1: begin after the archived messages", .flags = ES_REST},
    {0},
};

/* The protocol has its own specification, so the routes are not in /openapi.json. Its clients may send unknown
 * parameters. */
const struct http_route sv_ds_routes[] = {
    {"GET", PATH, NULL, "Durable Streams: read or follow a stream", "esdb-read", sv_ds_begin_read,
     .parameters = {HTTP_ALL(read_parameters)}, .ignores_unknown = true, .headers = "If-None-Match, Last-Event-ID",
     .exposes = EXPOSED},
    {"PUT", PATH, NULL, "Durable Streams: create a stream", "esdb-append", sv_ds_begin_create, .ignores_unknown = true,
     .headers = "Stream-TTL, Stream-Expires-At, Stream-Closed", .exposes = EXPOSED, .takes = "*/*"},
    {"POST", PATH, NULL, "Durable Streams: append to a stream, or close it", "esdb-append", sv_ds_begin_append,
     .ignores_unknown = true, .headers = "Stream-Seq, Stream-Closed, Producer-Id, Producer-Epoch, Producer-Seq",
     .exposes = EXPOSED, .takes = "*/*"},
    {"DELETE", PATH, NULL, "Durable Streams: delete a stream", "esdb-stream delete", sv_ds_begin_delete,
     .ignores_unknown = true},
    {0},
};
