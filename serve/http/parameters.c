/* parameters.c: the parameters and headers of a request. See request.h. */
#include <inttypes.h>
#include <strings.h>

#include "libcore/options/common_options.h"
#include "libcore/options/value.h"
#include "serve/http/server.h"

/* ---- the rows of a route ---- */

static bool offers(const struct http_parameters *list, const struct es_option *o) {
    return o->flags & ES_REST && (!list->names || es_has_word(list->names, o->name));
}

const struct es_option *sv_find_parameter(const struct http_route *route, const char *name) {
    for (const struct http_parameters *list = route->parameters; list->table; list++) {
        const struct es_option *o = es_option_find(list->table, name);

        if (o && offers(list, o))
            return o;
    }
    return route->is_public || route->never_warns ? NULL : es_option_find(es_warning_options, name);
}

static bool check_required(struct http_request *r) {
    for (const struct http_parameters *list = r->route->parameters; list->table; list++)
        for (const struct es_option *o = list->table; o->help; o++)
            if (o->flags & ES_REQUIRED && offers(list, o) && !sv_parameter(r, o->name))
                return sv_invalid(r, "missing parameter %s=%s", o->name, es_rest_argument(o));
    return true;
}

bool sv_check_parameters(struct http_request *r) {
    struct http_target *t = &r->target;
    size_t given = t->pair_count;
    bool wants_only_log = false;

    t->pair_count = 0;
    for (size_t i = 0; i < given; i++) {
        struct http_pair pair = t->pairs[i];
        const struct es_option *p = sv_find_parameter(r->route, pair.name);

        if (!p && r->route->ignores_unknown)
            continue;
        if (!p)
            return sv_invalid(r, "unknown parameter '%s' for %s %s", pair.name, r->route->method, r->route->path);

        const char *argument = es_rest_argument(p);

        if (!(p->flags & ES_REPEATS) && sv_parameter(r, pair.name))
            return sv_invalid(r, "--%s is given twice", pair.name);
        if (argument && argument[0] != '[' && !pair.value)
            return sv_invalid(r, "--%s needs an argument", pair.name);
        if (!argument && pair.value && es_has_word("false False 0", pair.value)) {
            wants_only_log |= strcmp(pair.name, "with-archive") == 0; /* the only switch that is on by default */
            continue;
        }
        if (!argument && pair.value && *pair.value && !es_has_word("true True 1", pair.value))
            return sv_invalid(r, "--%s: invalid value '%s'; use true, false", pair.name, pair.value);
        if (!argument || (argument[0] == '[' && pair.value && *pair.value == '\0'))
            pair.value = NULL;
        t->pairs[t->pair_count++] = pair;
    }
    if (wants_only_log && !sv_parameter(r, "no-archive"))
        t->pairs[t->pair_count++] = (struct http_pair){"no-archive", NULL};
    return check_required(r);
}

/* ---- values ---- */

const char *sv_next_parameter(const struct http_request *r, const char *name, size_t *at) {
    while (*at < r->target.pair_count) {
        const struct http_pair *p = &r->target.pairs[(*at)++];

        if (strcmp(p->name, name) == 0)
            return p->value ? p->value : "";
    }
    return NULL;
}

const char *sv_parameter(const struct http_request *r, const char *name) {
    size_t at = 0;

    return sv_next_parameter(r, name, &at);
}

bool sv_number(struct http_request *r, const char *name, uint64_t min, uint64_t max, uint64_t *out) {
    const char *value = sv_parameter(r, name);

    return !value || sv_check_value(r, name, es_parse_number_in(value, min, max, out, sv_error()));
}

bool sv_position(struct http_request *r, const char *name, uint64_t *out) {
    const char *value = sv_parameter(r, name);

    return !value || sv_check_value(r, name, es_parse_position(value, out, sv_error()));
}

bool sv_milliseconds(struct http_request *r, const char *name, uint64_t max, uint64_t *out) {
    const char *value = sv_parameter(r, name);

    if (value && !sv_check_value(r, name, es_parse_duration(value, out, sv_error())))
        return false;
    return !value || *out <= max || sv_invalid(r, "--%s: at most %" PRIu64 "s", name, max / 1000);
}

/* ---- headers ---- */

const char *sv_next_header(const struct http_request *r, size_t *at, const char **value) {
    const struct es_buffer *headers = &sv_exchange(r)->request_headers;
    const char *name;

    if (*at >= headers->len)
        return NULL;
    name = headers->chars + *at;
    *value = name + strlen(name) + 1;
    *at = (size_t)(*value - headers->chars) + strlen(*value) + 1;
    return name;
}

const char *sv_header(const struct http_request *r, const char *name) {
    const char *key, *value;

    for (size_t at = 0; (key = sv_next_header(r, &at, &value)) != NULL;)
        if ((*key | 0x20) == (*name | 0x20) && strcasecmp(key, name) == 0) /* most differ in their first letter */
            return value;
    return NULL;
}

bool sv_check_headers(struct http_request *r, const char *names) {
    for (char name[HTTP_WORD_ROOM]; sv_take_word(&names, name);)
        if (sv_header(r, name) && !es_has_word(r->route->headers, name))
            return sv_invalid(r, "%s is not supported with %s %s", name, r->route->method, r->route->path);
    return true;
}

/* A table is chosen by a parameter, not by Accept. */
static const char *table_advice(const struct http_request *r, const char *accept) {
    if (!sv_find_parameter(r->route, "output") || !sv_find_parameter(r->route, "exact"))
        return "";
    if (sv_quality(accept, HTTP_CSV) > 0)
        return "; for a table, use output=csv";
    return sv_quality(accept, HTTP_TSV) > 0 ? "; for a table, use output=tsv" : "";
}

int sv_negotiate(struct http_request *r, const char *const *types) {
    const char *accept = sv_header(r, "Accept");
    unsigned best = 0;
    int chosen = -1;

    if (types[1])
        sv_set_header(r, "Vary", "Accept");
    if (!accept || *accept == '\0')
        return 0;
    for (int i = 0; types[i]; i++) {
        unsigned quality = sv_quality(accept, types[i]);

        if (quality > best) {
            best = quality;
            chosen = i;
        }
    }
    if (chosen < 0)
        sv_problem(r, 406, ES_EXIT_USAGE, "the answer is %s, which the Accept header excludes%s", types[0],
                   table_advice(r, accept));
    return chosen;
}
