/* parameters.c: the parameters and headers of a request. See request.h. */
#include <inttypes.h>
#include <strings.h>

#include "libcore/request/value.h"
#include "serve/http/server.h"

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
    uint64_t n;

    if (!value)
        return true;
    if (!es_digits_parse(fmt_text(value), &n))
        return sv_invalid(r, "--%s: '%s' is not a number", name, value);
    if (n < min || n > max)
        return sv_invalid(r, "--%s: %s is outside of %" PRIu64 " .. %" PRIu64, name, value, min, max);
    *out = n;
    return true;
}

bool sv_position(struct http_request *r, const char *name, uint64_t *out) {
    const char *value = sv_parameter(r, name);

    return !value || es_parse_position(value, out, NULL) == 0 ||
           sv_invalid(r, "--%s: '%s' is not a number", name, value);
}

bool sv_milliseconds(struct http_request *r, const char *name, uint64_t max, uint64_t *out) {
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"", 1}, {"ms", 1}, {"s", 1000}, {"min", 60000}, {"h", 3600000}};
    const char *value = sv_parameter(r, name), *unit;
    uint64_t ms = 0;

    if (!value)
        return true;
    unit = value + strspn(value, "0123456789");
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (strcasecmp(unit, units[i].name) == 0)
            ms = units[i].ms;
    if (ms == 0 || unit == value || unit - value > 10)
        return sv_invalid(r, "--%s: '%s' is not a time (as 250, 250ms, 2s)", name, value);
    if ((ms *= strtoull(value, NULL, 10)) > max)
        return sv_invalid(r, "--%s: at most %" PRIu64 "s", name, max / 1000);
    *out = ms;
    return true;
}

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
        if (strcasecmp(key, name) == 0)
            return value;
    return NULL;
}

static bool is_listed(const char *const *list, const char *name) {
    while (list && *list && strcmp(*list, name) != 0)
        list++;
    return list && *list;
}

bool sv_check_headers(struct http_request *r, const char *const *names) {
    for (const char *const *name = names; *name; name++)
        if (!is_listed(r->route->headers, *name) && sv_header(r, *name))
            return sv_invalid(r, "%s is not supported with %s %s", *name, r->route->method, r->route->path);
    return true;
}

int sv_negotiate(struct http_request *r, const char *const *types) {
    const char *accept = sv_header(r, "Accept");
    unsigned best = 0;
    int chosen = -1;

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
        sv_problem(r, 406, ES_EXIT_USAGE, "the answer is %s, which the Accept header excludes", types[0]);
    return chosen;
}
