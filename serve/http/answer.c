/* answer.c: response headers and problem documents. See request.h. */
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>

#include "cmd/remote/served.h"
#include "serve/http/server.h"

#define WARNINGS_MAX 1024 /* bytes; proxies limit the size of headers */

void sv_set_header(struct http_request *r, const char *name, const char *value) {
    struct http_buffer *headers = &sv_exchange(r)->response_headers;

    sv_add(headers, name, strlen(name) + 1);
    sv_add(headers, value, strlen(value) + 1);
}

bool sv_is_owner(const struct http_request *r) {
    return r->route && r->route->resource != HTTP_ON_NOTHING && !sv_options.without_token &&
           !sv_header(r, "Authorization");
}

static void hide_directory(const struct http_request *r, char *text, size_t room) {
    if (r->store && !sv_is_owner(r))
        cmd_replace_path(text, room, r->store->path, HTTP_HIDDEN_PATH);
}

void sv_warn(struct http_request *r, const char *messages) {
    struct http_buffer value = {0};
    char text[WARNINGS_MAX + 1];

    snprintf(text, sizeof text, "%s", messages);
    hide_directory(r, text, sizeof text);
    sv_string(&value, fmt_text(text));
    sv_add(&value, "", 1);
    sv_set_header(r, "Esdb-Message", value.at);
    sv_release_buffer(&value);
}

unsigned sv_status_of(int exit_status) {
    static const unsigned statuses[] = {200, 500, 400, 409, 404, 500, 503, 403, 400, 409, 504};

    return exit_status >= 0 && exit_status <= 10 ? statuses[exit_status] : 500;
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
                  {503, "Service Unavailable"},
                  {504, "Gateway Timeout"},
                  {507, "Insufficient Storage"}};

    for (size_t i = 0; i < sizeof titles / sizeof *titles; i++)
        if (titles[i].status == status)
            return titles[i].title;
    return status < 500 ? "Bad Request" : "Internal Server Error";
}

static void put_problem(struct http_buffer *b, const struct http_request *r, unsigned status, int exit_status,
                        const char *detail) {
    sv_printf(b, "{\"title\":\"%s\",\"status\":%u,\"exit_status\":%d,\"detail\":", title_of(status), status,
              exit_status);
    sv_string(b, fmt_text(detail));
    sv_add(b, r->members.at, r->members.len);
    if (exit_status == 10)
        sv_text(b, ",\"outcome\":\"unknown\"");
}

static void break_off(struct http_exchange *x, unsigned status, int exit_status, const char *detail) {
    struct http_buffer *out = &x->r.out;
    bool is_sse = x->r.type && strcmp(x->r.type, HTTP_EVENT_STREAM) == 0;

    sv_text(out, is_sse ? "event: problem\ndata: " : "\n");
    put_problem(out, &x->r, status, exit_status, detail);
    sv_text(out, is_sse ? "}\n\n" : "}\n");
    x->is_broken = true;
}

static void replace_answer(struct http_exchange *x, unsigned status, int exit_status, const char *detail) {
    struct http_request *r = &x->r;
    struct http_buffer output = r->out;

    r->out = (struct http_buffer){0};
    put_problem(&r->out, r, status, exit_status, detail);
    if (output.len > 0) {
        sv_text(&r->out, ",\"output\":");
        sv_string(&r->out, (struct esdb_text){output.at, output.len});
    }
    sv_text(&r->out, "}\n");
    sv_release_buffer(&output);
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
        cmd_message("%s %s: %s", r->route->method, r->route->path, detail);
    hide_directory(r, detail, sizeof detail);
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
        sv_text(&r->members, ",\"stream_id\":");
        sv_string(&r->members, fmt_text(err->stream_id));
        sv_printf(&r->members, ",\"expected\":%" PRId64 ",\"actual\":%" PRId64, err->expected, err->actual);
    }
    return sv_problem(r, status, exit_status, "%s", has_cause ? err->text : esdb_strerror(code));
}
