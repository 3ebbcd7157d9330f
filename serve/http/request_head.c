/* request_head.c: takes the head of a request over from libmicrohttpd, and checks it against RFC 9112 and the limits. The versions
 * of the library differ in what they check themselves. See server.h. */
#include <assert.h>
#include <microhttpd.h>
#include <strings.h>

#include "serve/http/server.h"

/* Each header and trailer counts this much besides its text, so that the limit on their size also limits their number. */
#define FIELD_SURCHARGE 64
#define HEADERS_MAX (HTTP_HEAD_MAX / FIELD_SURCHARGE)

/* ---- the limits ---- */

static size_t count_values(const struct http_exchange *x, enum MHD_ValueKind kind) {
    return (size_t)MHD_get_connection_values(x->connection, kind, NULL, NULL);
}

static size_t measure_head(const struct http_exchange *x) {
    size_t text = MHD_get_connection_info(x->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size;

    return text + FIELD_SURCHARGE * count_values(x, MHD_HEADER_KIND);
}

static bool check_limits(struct http_exchange *x) {
    struct http_request *r = &x->r;
    size_t pairs = count_values(x, MHD_GET_ARGUMENT_KIND) + count_values(x, MHD_COOKIE_KIND);

    if (strlen(x->raw_target) > HTTP_TARGET_MAX)
        return sv_problem(r, 414, ES_EXIT_USAGE, "the URL is longer than %u bytes", HTTP_TARGET_MAX);
    if (x->head_size > HTTP_HEAD_MAX)
        return sv_problem(r, 431, ES_EXIT_USAGE, "the URL and the headers take %zu bytes; the limit is %u",
                          x->head_size, HTTP_HEAD_MAX);
    if (pairs > HTTP_PAIRS_MAX)
        return sv_problem(r, 431, ES_EXIT_USAGE, "the request has %zu parameters and cookies; the limit is %d", pairs,
                          HTTP_PAIRS_MAX);
    return true;
}

static enum MHD_Result add_trailer_size(void *context, enum MHD_ValueKind kind, const char *name, const char *value) {
    size_t *size = context;

    (void)kind;
    *size += FIELD_SURCHARGE + strlen(name) + strlen(": \r\n") + (value ? strlen(value) : 0);
    return MHD_YES;
}

bool sv_check_trailers(struct http_exchange *x) {
    size_t size = x->head_size;

    assert(x->connection && x->is_received);
    MHD_get_connection_values(x->connection, MHD_FOOTER_KIND, add_trailer_size, &size);
    if (size <= HTTP_HEAD_MAX)
        return true;
    return sv_problem(&x->r, 431, ES_EXIT_USAGE,
                      "the URL, the headers and the trailers take %zu bytes; the limit is %u", size, HTTP_HEAD_MAX);
}

/* ---- headers ---- */

static void add_header(struct http_exchange *x, const char *name, struct esdb_text value) {
    struct es_buffer *b = &x->request_headers;

    if (es_buffer_reserve(b, strlen(name) + value.len + 2) != 0)
        return;
    const char *earlier = sv_header(&x->r, name);

    if (!earlier) {
        es_buffer_add(b, name, strlen(name) + 1);
        es_buffer_add_text(b, value);
        es_buffer_add(b, "", 1);
        return;
    }
    size_t at = (size_t)(earlier - b->chars) + strlen(earlier);

    memmove(b->chars + at + 1 + value.len, b->chars + at, b->len - at);
    b->chars[at] = ',';
    memcpy(b->chars + at + 1, value.at, value.len);
    b->len += value.len + 1;
}

static bool consists_of(const char *text, const char *punctuation) {
    for (; *text; text++)
        if (!fmt_is_digit(*text) && (unsigned)((*text | 0x20) - 'a') >= 26 && !strchr(punctuation, *text))
            return false;
    return true;
}

struct copy {
    struct http_exchange *x;
    size_t count;
    bool is_malformed;
};

/* Stops at a number of headers that check_limits() refuses, because each one is compared with all before it. */
static enum MHD_Result copy_header(void *context, enum MHD_ValueKind kind, const char *name, const char *value) {
    struct esdb_text text = fmt_text(value ? value : "");
    struct copy *copy = context;

    (void)kind;
    while (text.len > 0 && (text.at[text.len - 1] == ' ' || text.at[text.len - 1] == '\t'))
        text.len--;
    copy->is_malformed |= *name == '\0' || !consists_of(name, "-!#$%&'*+.^_`|~") || strchr(text.at, '\r');
    add_header(copy->x, name, text);
    copy->count++;
    return copy->count < HEADERS_MAX ? MHD_YES : MHD_NO;
}

static bool take_body_size(struct http_exchange *x) {
    const char *length = sv_header(&x->r, "Content-Length"), *coding = sv_header(&x->r, "Transfer-Encoding");

    x->body_size = length || coding ? UINT64_MAX : 0;
    if (coding)
        return strcasecmp(coding, "chunked") == 0 && !length && !x->is_http_1_0;
    return !length || (es_digits_parse(fmt_text(length), &x->body_size) && x->body_size != UINT64_MAX);
}

/* The answer will be sent without reading the body, and the connection closed after it. */
static void make_last_request(struct http_exchange *x) {
    x->body_size = UINT64_MAX;
    sv_set_header(&x->r, "Connection", "close");
}

/* A proxy might see the end of this request elsewhere than the server does (RFC 9112, section 6.3), so it is the last. */
static bool refuse_framing(struct http_exchange *x, const char *why) {
    make_last_request(x);
    return sv_invalid(&x->r, "%s", why);
}

/* ---- the host ---- */

/* The authority of an absolute URL takes the place of Host (RFC 9112, section 3.2.2). Only path and query remain as the target. */
static void take_authority(struct http_exchange *x) {
    char *authority = strchr(x->raw_target, '/') + 2;
    size_t len = strcspn(authority, "/?");

    sv_remove_header(&x->request_headers, "Host");
    add_header(x, "Host", (struct esdb_text){authority, len});
    x->raw_target = authority + len;
    if (*x->raw_target != '/')
        *--x->raw_target = '/';
}

/* A comma means that there were two. Clients of a Unix socket have no host, and some send its path. */
static bool check_host(struct http_exchange *x) {
    const char *host = sv_header(&x->r, "Host");

    if (!host && !x->is_http_1_0)
        return sv_invalid(&x->r, "the header Host is missing");
    if (*x->raw_target != '/' &&
        (strncasecmp(x->raw_target, "http://", 7) == 0 || strncasecmp(x->raw_target, "https://", 8) == 0)) {
        take_authority(x);
        host = sv_header(&x->r, "Host");
    }
    if (!host || consists_of(host, ".:-[]_~%!$&'()*+;="))
        return true;
    sv_identify(x->peer);
    return x->peer->is_unix || sv_invalid(&x->r, "Host must be one name or address, with or without a port");
}

/* ---- the head ---- */

static const char *static_method(const char *method) {
    static const char *const methods[] = {"POST", "GET", "HEAD", "PUT", "DELETE", "OPTIONS"};

    for (size_t i = 0; i < sizeof methods / sizeof *methods; i++)
        if (strcmp(method, methods[i]) == 0)
            return methods[i];
    return "OTHER";
}

bool sv_take_head(struct http_exchange *x, const char *method, const char *version) {
    struct http_request *r = &x->r;
    struct copy copy = {.x = x};

    x->method = static_method(method);
    r->is_head = strcmp(method, "HEAD") == 0;
    x->is_http_1_0 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0;
    x->head_size = measure_head(x);
    MHD_get_connection_values(x->connection, MHD_HEADER_KIND, copy_header, &copy);
    if (!take_body_size(x))
        return refuse_framing(x, "a body needs either one Content-Length, or Transfer-Encoding: chunked in HTTP/1.1");
    if (copy.is_malformed)
        return refuse_framing(x, "a header is malformed; its name must be one word, directly before the colon");
    if (x->head_size > HTTP_HEAD_MAX) /* not all of its headers may have been checked */
        make_last_request(x);
    return check_limits(x) && sv_check_buffer(r, &x->request_headers) && check_host(x);
}
