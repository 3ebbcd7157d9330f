/* response_head.c: fits status and headers to the client and to what lies on the way, whatever the route. See server.h. */
#include <strings.h>

#include "serve/http/server.h"

#define PROXY_HEAD_MAX 4096u /* nginx answers 502 in place of a larger one */
#define OWN_HEADERS 288      /* the status line, what libmicrohttpd and connection.c add, and line ends */
#define WARNING_MIN 128      /* room that is kept for the beginning of the warnings */
#define RETRY_MS 1000

/* ---- lists of headers ---- */

static size_t entry_size(const char *name) {
    size_t size = strlen(name) + 1;

    return size + strlen(name + size) + 1;
}

void sv_remove_header(struct es_buffer *headers, const char *name) {
    size_t kept = 0;

    for (size_t at = 0, size; at < headers->len; at += size) {
        size = entry_size(headers->chars + at);
        if (strcasecmp(headers->chars + at, name) == 0)
            continue;
        memmove(headers->chars + kept, headers->chars + at, size);
        kept += size;
    }
    headers->len = kept;
}

static size_t response_head_size(const struct http_exchange *x) {
    return OWN_HEADERS + x->response_headers.len + (x->r.type ? strlen(x->r.type) : 0);
}

/* ---- refusing ---- */

static bool is_read(const struct http_exchange *x) {
    return x->r.is_head || strcmp(x->method, "GET") == 0;
}

static void discard_output(struct http_request *r) {
    es_buffer_clear(&r->out);
    es_buffer_clear(&r->members);
}

/* Warnings do not count, since they can be cut. */
static void check_size(struct http_exchange *x) {
    const struct es_buffer *headers = &x->response_headers;
    size_t max = x->is_http_1_0 ? PROXY_HEAD_MAX : HTTP_HEADS_MAX - x->head_size;
    size_t size = response_head_size(x) + WARNING_MIN, longest = 0;
    char culprit[HTTP_WORD_ROOM];

    if (size <= max || x->head_size > HTTP_HEAD_MAX)
        return;
    for (size_t at = 0, entry; at < headers->len; at += entry) {
        entry = entry_size(headers->chars + at);
        if (strcmp(headers->chars + at, HTTP_WARNINGS) == 0) {
            size -= entry;
        } else if (entry > longest) {
            longest = entry;
            snprintf(culprit, sizeof culprit, "%s", headers->chars + at);
        }
    }
    if (size <= max || longest == 0)
        return;
    sv_remove_header(&x->response_headers, culprit);
    discard_output(&x->r);
    if (x->is_http_1_0)
        sv_invalid(&x->r,
                   "the header %s of the answer would have %zu bytes, too many for a proxy that speaks HTTP/1.0; "
                   "name fewer streams, types and tags, or let the proxy use HTTP/1.1 and a larger buffer",
                   culprit, longest);
    else
        sv_problem(&x->r, 431, ES_EXIT_USAGE,
                   "the URL and the headers leave no room for the %zu bytes of the header %s of the answer", longest,
                   culprit);
}

/* In HTTP/1.0, only a reset tells the client that an answer was cut, and a Unix socket has none. Server-sent events need no end. */
static void check_framing(struct http_exchange *x) {
    if (!x->is_http_1_0 || !x->streams || !sv_has_body(x) || (x->r.type && strcmp(x->r.type, HTTP_EVENT_STREAM) == 0))
        return;
    sv_identify(x->peer);
    if (!x->peer->is_unix)
        return;
    discard_output(&x->r);
    sv_invalid(&x->r, "over a Unix socket, HTTP/1.0 cannot show whether a long answer is complete; "
                      "use HTTP/1.1 (nginx: proxy_http_version 1.1)");
}

/* ---- warnings ---- */

static bool has_line(const struct es_buffer *lines, struct esdb_text line) {
    for (size_t at = 0, len; at < lines->len; at += len + 1) {
        const char *end = memchr(lines->chars + at, '\n', lines->len - at);

        len = end ? (size_t)(end - lines->chars) - at : lines->len - at;
        if (len == line.len && memcmp(lines->chars + at, line.at, len) == 0)
            return true;
    }
    return false;
}

/* A tool may repeat what the server has found before it ran the tool. */
static void add_new_lines(struct es_buffer *lines, const char *text) {
    while (*text) {
        const struct esdb_text line = {text, strcspn(text, "\n")};

        if (!has_line(lines, line))
            es_buffer_printf(lines, "%s%.*s", lines->len > 0 ? "\n" : "", (int)line.len, line.at);
        text += line.len + strspn(text + line.len, "\n");
    }
}

/* Takes what sv_warn() has left out of the headers, as lines. */
static void take_warnings(struct es_buffer *headers, struct es_buffer *lines) {
    for (size_t at = 0; at < headers->len; at += entry_size(headers->chars + at))
        if (strcmp(headers->chars + at, HTTP_WARNINGS) == 0)
            add_new_lines(lines, headers->chars + at + sizeof HTTP_WARNINGS);
    for (size_t i = 0; i < lines->len; i++)
        if (lines->at[i] == 0x7f) /* JSON does not escape it, and a header must not have it */
            lines->at[i] = '?';
    headers->failed |= lines->failed;
}

/* Leaves one header with all warnings, or with as much of them as fits. */
static void join_warnings(struct http_exchange *x) {
    struct es_buffer *headers = &x->response_headers, lines = {0};

    take_warnings(headers, &lines);
    if (lines.len > 0)
        sv_remove_header(headers, HTTP_WARNINGS);
    for (size_t before = headers->len; lines.len > 0 && !headers->failed;) {
        headers->len = before;
        es_buffer_add(headers, HTTP_WARNINGS, sizeof HTTP_WARNINGS);
        es_put_text(headers, NULL, es_buffer_text(&lines));
        es_buffer_add(headers, "", 1);
        if (headers->len - before <= WARNING_MIN || response_head_size(x) <= PROXY_HEAD_MAX)
            break;
        lines.len = lines.len * 3 / 4;
        while (lines.len > 1 && (lines.at[lines.len] & 0xc0) == 0x80) /* inside a character */
            lines.len--;
        es_buffer_add_string(&lines, "...");
    }
    es_buffer_release(&lines);
}

/* ---- server-sent events ---- */

static bool is_event_source(const struct http_exchange *x) {
    const char *accept = sv_header(&x->r, "Accept");
    unsigned quality = accept ? sv_quality(accept, HTTP_EVENT_STREAM) : 0;

    return strcmp(x->method, "GET") == 0 && quality > 0 && quality > sv_quality(accept, HTTP_LINES) &&
           quality > sv_quality(accept, HTTP_JSON);
}

/* An EventSource gives up for good on any status but 200, and comes back after an answer that breaks off (HTML, section 9.2).
 * So a passing refusal gets the form that it would have had a moment later, which all other clients know as a failure. */
static void invite_back(struct http_exchange *x) {
    struct http_request *r = &x->r;
    struct es_buffer problem = r->out;

    r->out = (struct es_buffer){.failed = problem.failed};
    es_buffer_printf(&r->out, "retry: %d\n\nevent: problem\ndata: ", RETRY_MS);
    es_buffer_add_text(&r->out, es_buffer_text(&problem));
    es_buffer_add_string(&r->out, "\n");
    es_buffer_release(&problem);
    sv_remove_header(&x->response_headers, "ETag");
    r->status = 200;
    r->type = HTTP_EVENT_STREAM;
    x->streams = x->is_broken = true;
}

/* ---- after each step ---- */

/* When an answer breaks off, nginx may drop what it has buffered last, which is the problem document. */
static void forbid_buffering(struct http_exchange *x) {
    sv_remove_header(&x->response_headers, "X-Accel-Buffering");
    sv_set_header(&x->r, "X-Accel-Buffering", "no");
}

bool sv_has_body(const struct http_exchange *x) {
    return !x->r.is_head && x->r.status != 204 && x->r.status != 304;
}

/* A change is only refused between two steps that precede it: on its way to a worker, before any append. */
void sv_fit_head(struct http_exchange *x) {
    if (is_read(x) || (x->next.kind == HTTP_WORK && !x->has_appended && !x->streams))
        check_size(x);
    if (is_read(x))
        check_framing(x);
    if (!x->streams && x->next.kind != HTTP_DONE)
        return;
    if ((x->r.status == 503 || x->r.status == 429 || x->r.status == 504) && is_event_source(x))
        invite_back(x);
    if (x->streams && (x->is_http_1_0 || x->is_broken))
        forbid_buffering(x);
    join_warnings(x);
}
