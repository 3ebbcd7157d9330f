/* request_head.c: takes the head of a request over from libmicrohttpd, and checks it against RFC 9112 and the limits. The versions
 * of the library differ in what they check themselves. See server.h. */
#include <microhttpd.h>
#include <strings.h>

#include "serve/http/server.h"

/* How libmicrohttpd uses the memory of a connection, besides for the text of the head. */
#define ENTRY_SIZE 64                        /* for each header and trailer */
#define FIRST_READ (HTTP_POOL_SIZE * 9 / 16) /* it reads this much at once, whatever the size of the head */
#define READ_AHEAD 1536                      /* and this much beyond a larger one */

/* ---- cookies ---- */

static const char no_cookies[] = "Cookie"; /* known by its address */

/* The library splits a copy of the first Cookie header, for which a large one leaves no room; so an empty one comes first. Since
 * 1.0, it reuses its buffer from the end of the last header's value. In case no other follows, this one is therefore the end of the
 * request line: after the target, a NUL and the version. */
void sv_hide_cookies(struct http_exchange *x, const char *target) {
    const char *empty = MHD_get_version()[0] == '0' ? "" : strchr(strchr(target, '\0') + 1, '\0');

    MHD_set_connection_value(x->connection, MHD_HEADER_KIND, no_cookies, empty);
}

/* ---- the size ---- */

static enum MHD_Result count_entry(void *context, enum MHD_ValueKind kind, const char *name, const char *value) {
    size_t *size = context;

    if (name != no_cookies)
        *size += ENTRY_SIZE;
    if (value && kind == MHD_FOOTER_KIND)
        *size += strlen(name) + strlen(value) + 4;
    return MHD_YES;
}

static size_t room_after(size_t used) {
    return used < HTTP_CONNECTION_MEMORY ? HTTP_CONNECTION_MEMORY - used : 0;
}

size_t sv_measure_head(struct http_exchange *x) {
    size_t text = MHD_get_connection_info(x->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size;
    size_t entries = 0;

    MHD_get_connection_values(x->connection, MHD_HEADER_KIND | MHD_FOOTER_KIND, count_entry, &entries);
    x->certain_room = room_after(entries + (text + READ_AHEAD > FIRST_READ ? text + READ_AHEAD : FIRST_READ));
    return text + entries;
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
    bool is_malformed;
};

static enum MHD_Result copy_header(void *context, enum MHD_ValueKind kind, const char *name, const char *value) {
    struct esdb_text text = fmt_text(value ? value : "");
    struct copy *copy = context;

    (void)kind;
    if (name == no_cookies)
        return MHD_YES;
    while (text.len > 0 && (text.at[text.len - 1] == ' ' || text.at[text.len - 1] == '\t'))
        text.len--;
    copy->is_malformed |= *name == '\0' || !consists_of(name, "-!#$%&'*+.^_`|~") || strchr(text.at, '\r');
    add_header(copy->x, name, text);
    return MHD_YES;
}

static bool take_body_size(struct http_exchange *x) {
    const char *length = sv_header(&x->r, "Content-Length"), *coding = sv_header(&x->r, "Transfer-Encoding");

    x->body_size = length || coding ? UINT64_MAX : 0;
    if (coding)
        return strcasecmp(coding, "chunked") == 0 && !length && !x->is_http_1_0;
    return !length || (es_digits_parse(fmt_text(length), &x->body_size) && x->body_size != UINT64_MAX);
}

/* A proxy might see the end of this request elsewhere than the server does (RFC 9112, section 6.3), so it is the last. */
static bool refuse_framing(struct http_exchange *x, const char *why) {
    x->body_size = UINT64_MAX;
    sv_set_header(&x->r, "Connection", "close");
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
    struct copy copy = {x, false};

    x->method = static_method(method);
    r->is_head = strcmp(method, "HEAD") == 0;
    x->is_http_1_0 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0;
    x->head_size = sv_measure_head(x);
    MHD_get_connection_values(x->connection, MHD_HEADER_KIND, copy_header, &copy);
    if (!take_body_size(x))
        return refuse_framing(x, "a body needs either one Content-Length, or Transfer-Encoding: chunked in HTTP/1.1");
    if (copy.is_malformed)
        return refuse_framing(x, "a header is malformed; its name must be one word, directly before the colon");
    if (strlen(x->raw_target) > HTTP_TARGET_MAX)
        return sv_problem(r, 414, ES_EXIT_USAGE, "the URL is longer than %u bytes", HTTP_TARGET_MAX);
    if (x->head_size > HTTP_HEAD_MAX)
        return sv_problem(r, 431, ES_EXIT_USAGE, "the URL and the headers take %zu bytes; the limit is %u",
                          x->head_size, HTTP_HEAD_MAX);
    return sv_check_buffer(r, &x->request_headers) && check_host(x);
}
