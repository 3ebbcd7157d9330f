/* answer.c: response headers and problem documents, whoever has read the store. See request.h. */
#include <errno.h>
#include <stdarg.h>

#include "format/text/base64.h"
#include "serve/http/audit.h"
#include "serve/http/server.h"
#include "serve/wire/run_protocol.h"

void sv_set_header(struct http_request *r, const char *name, const char *value) {
    struct es_buffer *headers = &sv_exchange(r)->response_headers;

    es_buffer_add(headers, name, strlen(name) + 1);
    es_buffer_add(headers, value, strlen(value) + 1);
}

void sv_print_header(struct http_request *r, const char *name, const char *format, ...) {
    struct es_buffer *headers = &sv_exchange(r)->response_headers;
    va_list args;

    es_buffer_add(headers, name, strlen(name) + 1);
    va_start(args, format);
    es_buffer_vprintf(headers, format, args);
    va_end(args);
    es_buffer_add(headers, "", 1);
}

bool sv_set_tag(struct http_request *r, const char *tag) {
    const char *known = sv_header(r, "If-None-Match");

    sv_set_header(r, "ETag", tag);
    return known && sv_has_tag(known, tag);
}

uint64_t sv_keep_alive(struct http_request *r, struct esdb_text filler, uint64_t interval_ms) {
    struct http_exchange *x = sv_exchange(r);
    uint64_t now = es_monotonic_ms();

    if (r->out.len == 0 && x->sent_ms != 0 && now >= x->sent_ms + interval_ms)
        es_buffer_add_text(&r->out, filler);
    if (r->out.len > 0 || x->sent_ms == 0)
        x->sent_ms = now;
    return x->sent_ms + interval_ms;
}

void sv_add_base64(struct es_buffer *b, struct esdb_text bytes, const char *quote) {
    es_buffer_add_string(b, quote);
    if (es_buffer_reserve(b, fmt_base64_encoded_size(bytes.len) + 1) == 0)
        b->len += fmt_base64_encode(bytes.at, bytes.len, b->chars + b->len);
    es_buffer_add_string(b, quote);
}

bool sv_is_owner(const struct http_request *r) {
    return r->route && !r->route->is_public && !sv_options.without_token && !sv_header(r, "Authorization");
}

void sv_hide_directory(const struct http_request *r, char *text, size_t room) {
    if (r->store && !sv_is_owner(r))
        sv_replace_path(text, room, r->store->path, HTTP_HIDDEN_PATH);
}

unsigned sv_status_of(int exit_status) {
    static const unsigned statuses[] = {200, 500, 400, 409, 404, 500, 503, 403, 400, 409, 504};

    return exit_status >= 0 && exit_status <= ES_EXIT_UNKNOWN ? statuses[exit_status] : 500;
}

static const char *title_of(unsigned status) {
    static const struct {
        unsigned status;
        const char *title;
    } titles[] = {{400, "Bad Request"},
                  {401, "Unauthorized"},
                  {403, "Forbidden"},
                  {404, "Not Found"},
                  {405, "Method Not Allowed"},
                  {406, "Not Acceptable"},
                  {409, "Conflict"},
                  {410, "Gone"},
                  {412, "Precondition Failed"},
                  {413, "Content Too Large"},
                  {414, "URI Too Long"},
                  {415, "Unsupported Media Type"},
                  {421, "Misdirected Request"},
                  {431, "Request Header Fields Too Large"},
                  {503, "Service Unavailable"},
                  {504, "Gateway Timeout"},
                  {507, "Insufficient Storage"}};

    for (size_t i = 0; i < sizeof titles / sizeof *titles; i++)
        if (titles[i].status == status)
            return titles[i].title;
    return status < 500 ? "Bad Request" : "Internal Server Error";
}

static void put_problem(struct es_buffer *b, const struct http_request *r, unsigned status, int exit_status,
                        const char *detail) {
    es_put_object(b, NULL);
    es_put_string(b, "title", title_of(status));
    es_put_number(b, "status", status);
    es_put_signed(b, "exit_status", exit_status);
    es_put_string(b, "detail", detail);
    if (r->members.len > 0)
        es_put_json(b, NULL, es_buffer_text(&r->members));
    if (exit_status == ES_EXIT_UNKNOWN)
        es_put_string(b, "outcome", "unknown");
}

static void break_off(struct http_exchange *x, unsigned status, int exit_status, const char *detail) {
    struct es_buffer *out = &x->r.out;
    bool is_sse = x->r.type && strcmp(x->r.type, HTTP_EVENT_STREAM) == 0;

    es_buffer_add_string(out, is_sse ? "event: problem\ndata: " : "\n");
    put_problem(out, &x->r, status, exit_status, detail);
    es_buffer_add_string(out, is_sse ? "}\n\n" : "}\n");
    x->is_broken = true;
}

static void replace_answer(struct http_exchange *x, unsigned status, int exit_status, const char *detail) {
    struct http_request *r = &x->r;
    struct es_buffer output = r->out;

    r->out = (struct es_buffer){.failed = output.failed};
    put_problem(&r->out, r, status, exit_status, detail);
    if (output.len > 0)
        es_put_text(&r->out, "output", es_buffer_text(&output));
    es_buffer_add_string(&r->out, "}\n");
    es_buffer_release(&output);
    r->status = status;
    r->type = "application/problem+json";
    x->streams = false;
    if (status == 401)
        sv_set_header(r, "WWW-Authenticate",
                      sv_header(r, "Authorization") ? "Bearer error=\"invalid_token\"" : "Bearer");
    if (status == 503)
        sv_set_header(r, "Retry-After", "1");
}

bool sv_problem(struct http_request *r, unsigned status, int exit_status, const char *format, ...) {
    struct http_exchange *x = sv_exchange(r);
    char detail[8192];
    va_list args;

    va_start(args, format);
    vsnprintf(detail, sizeof detail, format, args);
    va_end(args);
    if (status >= 500 && status != 503 && r->route)
        sv_options.message("%s %s: %s", r->route->method, r->route->path, detail);
    sv_hide_directory(r, detail, sizeof detail);
    sv_log_exit(r, exit_status);
    if (x->has_begun)
        break_off(x, status, exit_status, detail);
    else
        replace_answer(x, status, exit_status, detail);
    x->next.kind = HTTP_DONE;
    return false;
}

bool sv_fail(struct http_request *r, int code, const struct esdb_error *err) {
    int exit_status = esdb_exit_status(code);
    unsigned status = code == -ENOSPC || code == -EDQUOT ? 507 : sv_status_of(exit_status);
    bool has_cause = err && err->code != 0;

    if (code == ESDB_ECONFLICT && has_cause && err->stream_id[0] != '\0' && err->expected != ESDB_ANY &&
        err->expected != err->actual) {
        status = 412;
        es_put_string(&r->members, "stream_id", err->stream_id);
        es_put_signed(&r->members, "expected", err->expected);
        es_put_signed(&r->members, "actual", err->actual);
    }
    return sv_problem(r, status, exit_status, "%s", has_cause ? err->text : esdb_strerror(code));
}

static _Thread_local struct esdb_error error;

struct esdb_error *sv_error(void) {
    error.code = 0;
    error.text[0] = error.stream_id[0] = '\0';
    return &error;
}

bool sv_ok(struct http_request *r, int rc) {
    return rc == 0 || sv_fail(r, rc, &error);
}

bool sv_check_value(struct http_request *r, const char *name, int rc) {
    return rc == ESDB_EUSAGE ? sv_invalid(r, "--%s: %s", name, error.text) : rc == ESDB_END || sv_ok(r, rc);
}
