/* lists.c: lists as JSON lines or as an array. See request.h.
 *
 * Routes and tools only write lines. They become an array on their way out, so the form cannot depend on who has written them. */
#include "libcore/base/event_json.h"
#include "serve/http/server.h"

const char *sv_table_type(const struct http_request *r) {
    const char *output = sv_parameter(r, "output");

    if (output && strcmp(output, "csv") == 0)
        return HTTP_CSV;
    return output && strcmp(output, "tsv") == 0 ? HTTP_TSV : NULL;
}

bool sv_accepts_lines(const struct http_request *r) {
    const char *accept = sv_header(r, "Accept");

    return !accept || *accept == '\0' || sv_quality(accept, HTTP_LINES) > 0;
}

bool sv_offer_chosen(struct http_request *r, const char *type) {
    r->type = type;
    return sv_accepts_lines(r) || sv_negotiate(r, (const char *const[]){type, NULL}) == 0;
}

bool sv_offer_list(struct http_request *r) {
    static const char *const types[] = {HTTP_LINES, HTTP_JSON, NULL};
    int chosen;

    if (sv_table_type(r))
        return sv_offer_chosen(r, sv_table_type(r));
    if ((chosen = sv_negotiate(r, types)) < 0)
        return false;
    r->type = types[chosen];
    r->is_array = chosen == 1;
    return true;
}

void sv_list_event(struct http_request *r, const struct esdb_event *e) {
    es_event_json(e, &r->out);
    r->listed++;
}

/* A part may end within a line. An empty line keeps the connection alive, and stays as white space. */
static void add_elements(struct http_exchange *x, struct esdb_text lines, struct es_buffer *out) {
    for (size_t at = 0, len; at < lines.len; at += len + 1) {
        const char *end = memchr(lines.at + at, '\n', lines.len - at);

        len = end ? (size_t)(end - lines.at) - at : lines.len - at;
        if (!x->array.is_in_line && len == 0) {
            es_buffer_add(out, "\n", 1);
        } else if (!x->array.is_in_line) {
            es_buffer_add(out, x->array.is_open ? ",\n" : "[\n", 2);
            x->array.is_open = true;
        }
        es_buffer_add(out, lines.at + at, len);
        x->array.is_in_line = !end;
    }
}

void sv_make_array(struct http_exchange *x) {
    struct http_request *r = &x->r;
    struct es_buffer part = {.failed = r->out.failed};
    bool is_last = x->next.kind == HTTP_DONE;

    if ((!is_last && !x->streams) || r->status == 204 || r->status >= 300 || strcmp(r->type, HTTP_JSON) != 0)
        return;
    es_buffer_reserve(&part, r->out.len + r->out.len / 32 + sizeof "[\n]\n");
    add_elements(x, es_buffer_text(&r->out), &part);
    if (x->is_broken) /* it stays open, so that it does not look whole */
        es_buffer_add_string(&part, "\n");
    else if (is_last)
        es_buffer_add_string(&part, x->array.is_open ? "\n]\n" : "[]\n");
    es_buffer_release(&r->out);
    r->out = part;
}
