/* routes.c: finds the route for a request. See server.h. */
#include <assert.h>
#include <strings.h>

#include "serve/http/audit.h"
#include "serve/http/server.h"

#define ROUTES_MAX 255
#define ASKED_HEADERS_MAX 2048 /* bytes of a preflight request that are repeated in its answer */

static const struct http_route *routes[ROUTES_MAX + 1];
static size_t route_count;

void sv_add_routes(const struct http_route *table) {
    for (; table->method; table++) {
        assert(route_count < ROUTES_MAX && table->is_public == !table->tool);
        routes[route_count++] = table;
    }
}

const struct http_route *sv_next_route(size_t *at) {
    return routes[(*at)++];
}

/* ---- the path ---- */

/* Returns whether the route's path fits the segments. If r is not NULL, sets its names. */
static bool fits(const char *path, char **segments, size_t count, struct http_request *r) {
    size_t i = 0, names = 0;

    for (size_t len; *path == '/' && i < count; path += len, i++) {
        len = strcspn(++path, "/");
        if (*path != '{') {
            if (strncmp(segments[i], path, len) != 0 || segments[i][len] != '\0')
                return false;
            continue;
        }
        if (segments[i][0] == '\0')
            return false;
        if (r)
            r->names[names++] = segments[i];
        for (; path[len - 2] == '.' && i + 1 < count; i++)
            if (r)
                segments[i + 1][-1] = '/';
    }
    return *path == '\0' && i == count;
}

/* Answers OPTIONS, including preflight requests of browsers, and methods that the path does not have. */
static bool list_methods(struct http_exchange *x, char **segments, size_t count) {
    struct es_buffer methods = {0}, headers = {0};
    const char *asked = sv_header(&x->r, "Access-Control-Request-Headers");
    const struct http_route *route;

    es_buffer_printf(&headers, "Authorization, Content-Type, Cache-Control");
    for (size_t at = 0; (route = sv_next_route(&at)) != NULL;) {
        if (!fits(route->path, segments, count, NULL))
            continue;
        es_buffer_printf(&methods, "%s, %s", route->method, strcmp(route->method, "GET") == 0 ? "HEAD, " : "");
        if (route->headers)
            es_buffer_printf(&headers, ", %s", route->headers);
    }
    /* The origin is trusted, and libraries add headers of their own, which a browser would refuse to send. */
    if (asked && *asked && strlen(asked) <= ASKED_HEADERS_MAX)
        es_buffer_printf(&headers, ", %s", asked);
    if (methods.failed || headers.failed) {
        x->r.out.failed = true;
    } else if (methods.len == 0) {
        sv_problem(&x->r, 404, ES_EXIT_USAGE, "no such path; /openapi.json lists them (a / in a name is %%2F)");
    } else {
        sv_print_header(&x->r, "Allow", "%sOPTIONS", methods.chars);
        if (strcmp(x->method, "OPTIONS") != 0) {
            sv_problem(&x->r, 405, ES_EXIT_USAGE, "this path only allows %sOPTIONS", methods.chars);
        } else if (sv_header(&x->r, "Origin")) {
            sv_print_header(&x->r, "Access-Control-Allow-Methods", "%sOPTIONS", methods.chars);
            sv_set_header(&x->r, "Access-Control-Allow-Headers", headers.chars);
            sv_set_header(&x->r, "Access-Control-Max-Age", "600");
        }
    }
    es_buffer_release(&methods);
    es_buffer_release(&headers);
    return false;
}

static const struct http_route *find(const char *method, char **segments, size_t count) {
    const struct http_route *route;

    for (size_t at = 0; (route = sv_next_route(&at)) != NULL;)
        if (strcmp(route->method, method) == 0 && fits(route->path, segments, count, NULL))
            break;
    return route;
}

/* ---- the request ---- */

bool sv_is_own_origin(const struct http_request *r, const char *origin) {
    const char *host = sv_header(r, "Host"), *rest = strstr(origin, "://");

    return host && rest && strcasecmp(rest + 3, host) == 0;
}

/* Allows named origins to read the answer. False: the answer is a problem. */
static bool check_origin(struct http_request *r) {
    const char *origin = sv_header(r, "Origin");
    const char *exposed = r->route ? r->route->exposes : NULL;
    size_t i = 0;

    if (sv_options.origin_count > 0)
        sv_set_header(r, "Vary", "Origin");
    if (!origin || sv_is_own_origin(r, origin))
        return true;
    while (i < sv_options.origin_count && strcmp(sv_options.origins[i], origin) != 0)
        i++;
    if (i == sv_options.origin_count)
        return sv_deny(r, "the origin %.200s is not allowed; see --allow-origin", origin);
    sv_set_header(r, "Access-Control-Allow-Origin", origin);
    sv_print_header(r, "Access-Control-Expose-Headers",
                    "ETag, Esdb-Version, Esdb-Message, Retry-After, WWW-Authenticate%s%s", exposed ? ", " : "",
                    exposed ? exposed : "");
    return true;
}

bool sv_refuse_without_store(struct http_request *r) {
    return sv_problem(r, 404, ES_EXIT_USAGE, "this server has several stores: the path must begin with /stores/NAME");
}

/* The server's other headers belong to responses. A client that sends one back, such as Esdb-Version, takes it for a condition. */
static bool check_own_headers(struct http_request *r) {
    const char *name, *value;

    for (size_t at = 0; (name = sv_next_header(r, &at, &value));)
        if (strncasecmp(name, "Esdb-", FMT_LEN("Esdb-")) == 0 && strcasecmp(name, HTTP_SEEN) != 0)
            return sv_invalid(r, "%.100s is not supported with %s %s%s", name, r->route->method, r->route->path,
                              strcasecmp(name, "Esdb-Version") == 0 && es_has_word(r->route->headers, "If-Match")
                                  ? "; to expect a version, send it in If-Match"
                                  : "");
    return true;
}

/* A change must not be carried out regardless of a condition, so a route gets only those that it names. If-Match takes the place
 * of If-Unmodified-Since, and the other conditions are only for GET (RFC 9110, section 13.1). That may ignore those which
 * only save a transfer. */
static bool check_conditions(struct http_request *r) {
    if (strcmp(r->route->method, "GET") == 0)
        return sv_check_headers(r, "If-Match");
    return check_own_headers(r) && sv_check_headers(r, "If-Match, If-None-Match, " HTTP_SEEN) &&
           (sv_header(r, "If-Match") || sv_check_headers(r, "If-Unmodified-Since"));
}

static bool check_accept(struct http_request *r) {
    r->type = r->route->gives;
    if (sv_table_type(r))
        return sv_offer_chosen(r, sv_table_type(r));
    if (!r->type || r->route->negotiates)
        return true;
    if (strcmp(r->type, HTTP_LINES) == 0)
        return sv_offer_list(r);
    return sv_negotiate(r, (const char *const[]){r->type, NULL}) == 0;
}

static bool check_request(struct http_request *r, const char *store) {
    const struct http_route *route = r->route;
    const char *encoding = sv_header(r, "Content-Encoding");

    if (!r->store && store)
        return sv_problem(r, 404, ES_EXIT_USAGE, "%s: no such store", store);
    if (!r->store && !route->is_public)
        return sv_refuse_without_store(r);
    if (encoding && strcmp(encoding, "identity") != 0 && !es_has_word(route->headers, "Content-Encoding"))
        return sv_problem(r, 415, ES_EXIT_INVALID, "Content-Encoding is not supported");
    /* A part would replace the whole (RFC 9110, section 14.5). */
    if (strcmp(route->method, "PUT") == 0 && !sv_check_headers(r, "Content-Range"))
        return false;
    if (!check_conditions(r) || !check_accept(r) || !sv_check_parameters(r) || !sv_set_audience(r))
        return false;
    if (r->target.pair_count > 0 && !fmt_begins(route->path, "/tools/")) /* those are the protocol's, not the user's */
        sv_log_options(r);
    return true;
}

bool sv_route(struct http_exchange *x) {
    struct http_request *r = &x->r;
    const char *wrong, *store = NULL;
    char **segments;
    size_t count;

    if (strcmp(x->raw_target, "*") == 0 && strcmp(x->method, "OPTIONS") == 0) { /* RFC 9112, section 3.2.4 */
        sv_set_header(r, "Allow", "GET, HEAD, POST, PUT, DELETE, OPTIONS");
        return false;
    }
    x->target_room = sv_grow(NULL, sv_target_room(x->raw_target));
    if ((wrong = sv_parse_target(x->raw_target, x->target_room, &r->target)) != NULL)
        return sv_invalid(r, "invalid URL: %s", wrong);
    segments = r->target.segments;
    count = r->target.segment_count;
    if (count > 2 && strcmp(segments[0], "stores") == 0) {
        store = segments[1];
        segments += 2;
        count -= 2;
    }
    r->store = (const struct http_store *)sv_find_store(store);
    if (!(r->route = find(x->method, segments, count)) && r->is_head)
        r->route = find("GET", segments, count);
    if (!check_origin(r))
        return false;
    if (!r->route)
        return list_methods(x, segments, count);
    fits(r->route->path, segments, count, r);
    return check_request(r, store);
}
