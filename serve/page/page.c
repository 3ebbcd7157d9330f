/* page.c: the page for a browser. Its files, in page/, are compiled in as they are. They contain nothing of the
 * store, so anyone may get them; the page then makes the same requests as any other client. */
#include <ctype.h>

#include "serve/http/embed.h"
#include "serve/http/request.h"

#define HTML "text/html; charset=utf-8"
#define SCRIPT "text/javascript; charset=utf-8"

/* Nothing inline, nothing from elsewhere, and no way to turn a string into markup. */
#define POLICY                                                                                                       \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " \
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

#define FILES(X)                            \
    X(index, html, HTML)                    \
    X(page, css, "text/css; charset=utf-8") \
    X(icon, svg, "image/svg+xml")           \
    X(page, js, SCRIPT)                     \
    X(requests, js, SCRIPT)                 \
    X(elements, js, SCRIPT)                 \
    X(json_text, js, SCRIPT)                \
    X(times, js, SCRIPT)                    \
    X(selection, js, SCRIPT)                \
    X(timeline, js, SCRIPT)                 \
    X(live, js, SCRIPT)                     \
    X(members, js, SCRIPT)                  \
    X(data_text, js, SCRIPT)                \
    X(warnings, js, SCRIPT)                 \
    X(task, js, SCRIPT)                     \
    X(tally, js, SCRIPT)                    \
    X(chart, js, SCRIPT)                    \
    X(overview, js, SCRIPT)                 \
    X(filters, js, SCRIPT)                  \
    X(download, js, SCRIPT)                 \
    X(view_events, js, SCRIPT)              \
    X(view_event, js, SCRIPT)               \
    X(view_streams, js, SCRIPT)             \
    X(view_subscriptions, js, SCRIPT)       \
    X(view_store, js, SCRIPT)

#define DEFINE(name, suffix, type) HTTP_EMBED(sv_page_##name##_##suffix, "serve/page/" #name "." #suffix)
#define ENTRY(name, suffix, type) {#name "." #suffix, type, sv_page_##name##_##suffix},

FILES(DEFINE)

static const struct {
    const char *name, *type, *text;
} files[] = {FILES(ENTRY)};

static void send_file(struct http_request *r) {
    const char *name = r->names[0] ? r->names[0] : "index.html";

    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (strcmp(files[i].name, name) != 0)
            continue;
        r->type = files[i].type;
        sv_set_header(r, "Content-Security-Policy", POLICY);
        sv_set_header(r, "Cross-Origin-Opener-Policy", "same-origin");
        sv_set_header(r, "Referrer-Policy", "no-referrer");
        es_buffer_add_string(&r->out, files[i].text);
        return;
    }
    sv_problem(r, 404, ES_EXIT_USAGE, "%s: the page has no such file", name);
}

/* The page's links are relative, so its address must end with a slash. The redirect is relative too, for
 * proxies that add a prefix. */
static void add_slash(struct http_request *r) {
    struct es_buffer location = {0};

    r->status = 307;
    for (const unsigned char *c = (const unsigned char *)r->names[0]; *c; c++)
        es_buffer_printf(&location, isalnum(*c) || strchr("-._", *c) ? "%c" : "%%%02X", *c);
    if (sv_check_buffer(r, &location))
        sv_print_header(r, "Location", "%s/", location.chars);
    es_buffer_release(&location);
}

const struct http_route sv_page_routes[] = {
    {"GET", "/", NULL, "Get the page for a browser", .begin = send_file, .is_public = true, .ignores_unknown = true},
    {"GET", "/page/{file}", NULL, "Get a file of that page", .begin = send_file, .is_public = true},
    {"GET", "/stores/{name}", NULL, "Redirect to the page of a store", .begin = add_slash, .is_public = true},
    {0},
};
