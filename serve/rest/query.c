/* query.c: see query.h. */
#include "serve/rest/query.h"

#include "libcore/base/error.h"
#include "libcore/options/read_options.h"
#include "serve/auth/access.h"
#include "serve/http/server.h"

/* Returns whether followers and subscriptions apply an option without the tool, although a read leaves it to that. */
static bool is_selector(const struct es_option *o) {
    return o->id == ES_OPT_SELECT || o->id == ES_OPT_PARSE || o->id == ES_OPT_EXTENDED_REGEXP;
}

/* What is for the tool stays out of the query, so that a regular expression is never run in this process. The expression of
 * `select` is only stored here, or run by the helper. */
static bool take(struct http_request *r, const struct http_pair *p, struct es_selection *s) {
    const struct es_option *o = sv_find_parameter(r->route, p->name);

    if (o->flags & ES_BY_TOOL && !is_selector(o))
        return true;
    return sv_check_value(r, p->name, es_selection_take(s, o->id, p->value, sv_error()));
}

static bool take_arguments(struct http_request *r, struct es_buffer *arguments) {
    bool has_program = false;

    for (size_t i = 0; i < r->target.pair_count; i++) {
        const struct http_pair *p = &r->target.pairs[i];
        const struct es_option *o = sv_find_parameter(r->route, p->name);

        has_program |= es_option_takes_program(o) || es_option_makes_groups(o);
        if (!sv_check_value(r, p->name, es_argument_option_take(arguments, o->id, p->value, sv_error())))
            return false;
    }
    return arguments->len == 0 || has_program || sv_invalid(r, "arg and argjson need a jq program in the same request");
}

static bool bind_select(struct http_request *r, struct http_query *query) {
    struct esdb_text *select = &query->selection.q.select;
    struct es_buffer arguments = {0};
    bool is_valid = take_arguments(r, &arguments);

    if (is_valid && select->at) {
        if (!sv_parameter(r, "seen")) /* with `seen`, the tool warns */
            es_jq_warn_of_environment(*select, NULL);
        query->select = es_jq_bind(*select, &arguments);
        *select = fmt_text(query->select);
        if (!query->select)
            is_valid = sv_ok(r, es_fail(sv_error(), -ENOMEM, "select"));
    }
    es_buffer_release(&arguments);
    return is_valid;
}

bool sv_parse_query(struct http_request *r, const char *stream, struct http_query *out) {
    struct es_selection *s = &out->selection;

    *s = (struct es_selection)ES_SELECTION_INIT;
    esdb_query_init(&out->q);
    if (stream && !sv_check_value(r, "stream", es_selection_take(s, ES_OPT_STREAM, stream, sv_error())))
        return false;
    if (stream)
        s->q.flags = ESDB_LITERAL;
    for (size_t i = 0; i < r->target.pair_count; i++)
        if (!take(r, &r->target.pairs[i], s))
            return false;
    return bind_select(r, out) && sv_ok(r, es_selection_finish(s, &out->q, sv_error()));
}

bool sv_join_link(struct http_request *r, struct http_query *query) {
    const char *name = sv_parameter(r, "link");
    struct esdb_error err = {0};
    struct esdb_query own;

    if (!name)
        return true;
    if (!sv_allow_named(r, ESDB_STREAM_READ) ||
        !sv_ok(r, esdb_link_open(r->db, fmt_text(name), &query->link, sv_error())))
        return false;
    int rc = esdb_link_narrow(query->link, &query->q, &err);

    if (rc == ESDB_EUSAGE)
        return sv_invalid(r, "--link %s", err.text);
    if (rc != 0)
        return sv_fail(r, rc, &err);
    esdb_link_query(query->link, &own);
    query->start = own.from_position;
    return sv_allow_query(r, ESDB_STREAM_READ, &query->q); /* it may have been replaced since the request began */
}

void sv_release_query(struct http_query *query) {
    esdb_link_close(query->link);
    free(query->select);
    es_selection_release(&query->selection);
}

bool sv_parse_from(struct http_request *r, struct es_from *out) {
    const char *text = sv_parameter(r, "from");

    return !text || sv_check_value(r, "from", es_parse_from(text, out, sv_error()));
}

const char *sv_tool_parameter(const struct http_request *r, bool except_selectors) {
    for (size_t i = 0; i < r->target.pair_count; i++) {
        const char *name = r->target.pairs[i].name;
        const struct es_option *o = sv_find_parameter(r->route, name);

        if (o->flags & ES_BY_TOOL && !(except_selectors && is_selector(o)))
            return name;
    }
    return NULL;
}

/* Returns the media type of output that is not JSON, or NULL. */
static const char *other_type(const struct http_request *r) {
    const char *output = sv_parameter(r, "output");

    if (sv_table_type(r))
        return sv_table_type(r);
    if (sv_parameter(r, "null") || (output && strcmp(output, "data") == 0))
        return "application/octet-stream";
    return sv_parameter(r, "raw-output") || (output && es_has_word("table raw", output)) ? HTTP_TEXT : NULL;
}

bool sv_offer_events(struct http_request *r) {
    const char *other = other_type(r);
    const char *types[] = {HTTP_LINES, HTTP_JSON, NULL, NULL};
    int chosen;

    if (other)
        return sv_offer_chosen(r, other);
    if (sv_find_parameter(r->route, "follow")) {
        types[1] = HTTP_EVENT_STREAM;
        types[2] = sv_parameter(r, "follow") && sv_accepts_lines(r) ? NULL : HTTP_JSON; /* an array might never end */
    }
    if ((chosen = sv_negotiate(r, types)) < 0)
        return false;
    r->type = types[chosen];
    r->is_array = strcmp(r->type, HTTP_JSON) == 0 && !sv_parameter(r, "count");
    return true;
}
