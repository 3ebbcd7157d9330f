/* page.c: the page for a browser. Its files, in page/, are compiled in as they are. They contain nothing of the
 * store, so anyone may get them; the page then makes the same requests as any other client. */
#include <ctype.h>

#include "serve/http/request.h"

#define HTML "text/html; charset=utf-8"
#define SCRIPT "text/javascript; charset=utf-8"

/* Nothing inline, nothing from elsewhere, and no way to turn a string into markup. */
#define POLICY                                                                                                       \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " \
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

static const struct {
    const char *name, *type;
    const unsigned char *text;
} files[] = {
    /* clang-format off */
    {"index.html", HTML, (const unsigned char[]){
#embed "index.html" suffix(, 0)
    }},
    {"page.css", "text/css; charset=utf-8", (const unsigned char[]){
#embed "page.css" suffix(, 0)
    }},
    {"icon.svg", "image/svg+xml", (const unsigned char[]){
#embed "icon.svg" suffix(, 0)
    }},
    {"page.js", SCRIPT, (const unsigned char[]){
#embed "page.js" suffix(, 0)
    }},
    {"requests.js", SCRIPT, (const unsigned char[]){
#embed "requests.js" suffix(, 0)
    }},
    {"elements.js", SCRIPT, (const unsigned char[]){
#embed "elements.js" suffix(, 0)
    }},
    {"json_text.js", SCRIPT, (const unsigned char[]){
#embed "json_text.js" suffix(, 0)
    }},
    {"times.js", SCRIPT, (const unsigned char[]){
#embed "times.js" suffix(, 0)
    }},
    {"selection.js", SCRIPT, (const unsigned char[]){
#embed "selection.js" suffix(, 0)
    }},
    {"timeline.js", SCRIPT, (const unsigned char[]){
#embed "timeline.js" suffix(, 0)
    }},
    {"live.js", SCRIPT, (const unsigned char[]){
#embed "live.js" suffix(, 0)
    }},
    {"members.js", SCRIPT, (const unsigned char[]){
#embed "members.js" suffix(, 0)
    }},
    {"data_text.js", SCRIPT, (const unsigned char[]){
#embed "data_text.js" suffix(, 0)
    }},
    {"warnings.js", SCRIPT, (const unsigned char[]){
#embed "warnings.js" suffix(, 0)
    }},
    {"task.js", SCRIPT, (const unsigned char[]){
#embed "task.js" suffix(, 0)
    }},
    {"tally.js", SCRIPT, (const unsigned char[]){
#embed "tally.js" suffix(, 0)
    }},
    {"chart.js", SCRIPT, (const unsigned char[]){
#embed "chart.js" suffix(, 0)
    }},
    {"overview.js", SCRIPT, (const unsigned char[]){
#embed "overview.js" suffix(, 0)
    }},
    {"filters.js", SCRIPT, (const unsigned char[]){
#embed "filters.js" suffix(, 0)
    }},
    {"download.js", SCRIPT, (const unsigned char[]){
#embed "download.js" suffix(, 0)
    }},
    {"view_events.js", SCRIPT, (const unsigned char[]){
#embed "view_events.js" suffix(, 0)
    }},
    {"view_event.js", SCRIPT, (const unsigned char[]){
#embed "view_event.js" suffix(, 0)
    }},
    {"view_streams.js", SCRIPT, (const unsigned char[]){
#embed "view_streams.js" suffix(, 0)
    }},
    {"view_subscriptions.js", SCRIPT, (const unsigned char[]){
#embed "view_subscriptions.js" suffix(, 0)
    }},
    {"view_store.js", SCRIPT, (const unsigned char[]){
#embed "view_store.js" suffix(, 0)
    }},
    /* clang-format on */
};

static void send_file(struct http_request *r) {
    const char *name = r->names[0] ? r->names[0] : "index.html";

    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (strcmp(files[i].name, name) != 0)
            continue;
        r->type = files[i].type;
        sv_set_header(r, "Content-Security-Policy", POLICY);
        sv_set_header(r, "Cross-Origin-Opener-Policy", "same-origin");
        sv_set_header(r, "Referrer-Policy", "no-referrer");
        es_buffer_add_string(&r->out, (const char *)files[i].text);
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
