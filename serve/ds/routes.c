/* routes.c: /ds/NAME, the Durable Streams protocol. See stream.h. */
#include "format/text/utf8.h"
#include "serve/ds/stream.h"

#define PATH "/ds/{name...}"
#define RESERVED "__ds" /* for the protocol's subscriptions */
#define EXPOSED                                                                                                      \
    "Location, Stream-Next-Offset, Stream-Up-To-Date, Stream-Closed, Stream-Cursor, Stream-TTL, Stream-Expires-At, " \
    "Stream-SSE-Data-Encoding, Producer-Epoch, Producer-Seq, Producer-Expected-Seq, Producer-Received-Seq"

static const struct es_option read_parameters[] = {
    {0, "offset", "OFFSET", "where to begin: -1 (default), now, or a Stream-Next-Offset", .flags = ES_REST},
    {0, "live", "MODE", "wait for new messages: long-poll or sse", .flags = ES_REST},
    {0, "cursor", "N", "the Stream-Cursor of the previous answer", .flags = ES_REST},
    {0, "timeout", "SECONDS", "how long a long poll waits; default 15", .flags = ES_REST},
    {0},
};

static const char *const read_headers[] = {"If-None-Match", NULL};
static const char *const create_headers[] = {"Stream-TTL", "Stream-Expires-At", "Stream-Closed", NULL};
static const char *const append_headers[] = {"Stream-Seq",     "Stream-Closed", "Producer-Id",
                                             "Producer-Epoch", "Producer-Seq",  NULL};

/* Headers that must not be ignored: a request that changes a stream is refused unless its route takes them. */
static const char *const binding_headers[] = {"Stream-Forked-From",
                                              "Stream-Fork-Offset",
                                              "Stream-Fork-Sub-Offset",
                                              "Stream-TTL",
                                              "Stream-Expires-At",
                                              "Stream-Seq",
                                              "Producer-Id",
                                              "Producer-Epoch",
                                              "Producer-Seq",
                                              "Idempotency-Key",
                                              NULL};

static bool check_name(struct http_request *r) {
    const char *name = r->names[0];
    size_t len = strlen(name);

    if (len > FMT_STREAM_ID_MAX || fmt_has_control(name, len))
        return sv_problem(r, 400, ES_EXIT_INVALID, "a stream's name has at most %u bytes, and no control characters",
                          FMT_STREAM_ID_MAX);
    if (fmt_text_is((struct esdb_text){name, strcspn(name, "/")}, RESERVED))
        return sv_invalid(r, "the subscriptions of Durable Streams are not supported; see /subscriptions");
    return true;
}

/* Clients choose content types and contents, so a browser must not run, show or embed what it gets from here. */
static bool admit(struct http_request *r) {
    sv_set_header(r, "Content-Security-Policy", "sandbox; default-src 'none'");
    sv_set_header(r, "Cross-Origin-Resource-Policy", "same-origin");
    return check_name(r);
}

static void begin_read(struct http_request *r) {
    sv_set_header(r, "Content-Disposition", "attachment");
    if (admit(r))
        sv_ds_begin_read(r);
}

static void begin_create(struct http_request *r) {
    if (admit(r) && sv_check_headers(r, binding_headers))
        sv_ds_begin_create(r);
}

static void begin_append(struct http_request *r) {
    if (admit(r) && sv_check_headers(r, binding_headers))
        sv_ds_begin_append(r);
}

static void begin_delete(struct http_request *r) {
    if (admit(r) && sv_check_headers(r, binding_headers))
        sv_ds_begin_delete(r);
}

/* The protocol has its own specification, so the routes are not in /openapi.json. Its clients may send unknown
 * parameters. */
const struct http_route sv_ds_routes[] = {
    {"GET", PATH, NULL, "Durable Streams: read or follow a stream", "esdb-read", begin_read,
     .parameters = {HTTP_ALL(read_parameters)}, .ignores_unknown = true, .headers = read_headers, .exposes = EXPOSED},
    {"PUT", PATH, NULL, "Durable Streams: create a stream", "esdb-append", begin_create, .ignores_unknown = true,
     .headers = create_headers, .exposes = EXPOSED, .takes = "*/*"},
    {"POST", PATH, NULL, "Durable Streams: append to a stream, or close it", "esdb-append", begin_append,
     .ignores_unknown = true, .headers = append_headers, .exposes = EXPOSED, .takes = "*/*"},
    {"DELETE", PATH, NULL, "Durable Streams: delete a stream", "esdb-stream delete", begin_delete,
     .ignores_unknown = true},
    {0},
};
