/* warnings.c: a request hears the warnings of its own steps, and ends with the step that brings a failure. See
 * request.h. */
#include "serve/http/server.h"

#define MESSAGE_MAX 1024 /* bytes; proxies limit the size of headers */
#define DOUBTS_MAX 4096  /* in a problem document */

bool sv_must_stop(const struct http_request *r) {
    return es_audience_check(&r->audience, NULL) != 0;
}

/* response_head.c joins and encodes them. */
void sv_warn(struct http_request *r, const char *messages) {
    struct http_exchange *x = sv_exchange(r);
    char text[MESSAGE_MAX + 1];

    if (messages[0] == '\0')
        return;
    if (sv_must_stop(r) && x->doubts.len < DOUBTS_MAX)
        es_buffer_printf(&x->doubts, "%s\n", messages);
    if (x->has_begun || x->response_headers.len > HTTP_HEADS_MAX)
        return;
    if (snprintf(text, sizeof text, "%s", messages) > MESSAGE_MAX)
        memset(text + MESSAGE_MAX - 3, '.', 3);
    sv_hide_directory(r, text, sizeof text);
    sv_set_header(r, HTTP_WARNINGS, text);
}

static void show(void *request, enum es_warning w, const char *text) {
    (void)w;
    sv_warn(request, text);
}

bool sv_set_audience(struct http_request *r) {
    struct es_audience *a = &r->audience;
    const char *names;

    a->show = show;
    a->context = r;
    a->sums_up = true;
    a->is_strict = sv_parameter(r, "strict");
    for (size_t at = 0; (names = sv_next_parameter(r, "no-warn", &at)) != NULL;)
        if (!sv_check_value(r, "no-warn", es_warning_set_parse(fmt_text(names), &a->silenced, sv_error())))
            return false;
    return true;
}

static void conclude_step(struct http_exchange *x) {
    struct http_request *r = &x->r;
    struct esdb_error err = {0};
    int rc = es_audience_check(&r->audience, &err);
    bool has_failed = r->status >= 400 || x->is_broken;

    if (rc != 0 || x->streams || x->next.kind == HTTP_DONE)
        es_audience_flush(&r->audience);
    if (rc != 0 && !has_failed)
        sv_problem(r, sv_status_of(ES_EXIT_INCOMPLETE), ES_EXIT_INCOMPLETE, "%.*s%s", (int)x->doubts.len,
                   x->doubts.len > 0 ? x->doubts.chars : "", err.text);
}

void sv_run_step(struct http_exchange *x, http_step *step) {
    struct es_audience *previous = es_audience_swap(&x->r.audience);

    step(&x->r);
    if (x->r.audience.heard != 0 && !x->is_releasing)
        conclude_step(x);
    es_audience_swap(previous);
}
