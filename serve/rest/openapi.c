/* openapi.c: see openapi.h. */
#include "serve/rest/openapi.h"

#include <ctype.h>

#include "serve/auth/rules.h"
#include "serve/http/server.h"

#define INTEGER "{\"type\":\"integer\",\"format\":\"int64\"}"
#define STRING "{\"type\":\"string\"}"
#define REF(name) "{\"$ref\":\"#/components/schemas/" name "\"}"
#define CONTENT                                                                                               \
    "\"event_id\":" STRING ",\"stream_id\":" STRING ",\"event_type\":" STRING ",\"data\":{},\"metadata\":{}," \
    "\"data_base64\":" STRING ",\"data_content_type\":" STRING ",\"metadata_content_type\":" STRING
#define VERSIONS "\"stream_id\":" STRING ",\"first_version\":" INTEGER ",\"last_version\":" INTEGER

static const char components[] =
    "\"components\":{\"securitySchemes\":{\"token\":{\"type\":\"http\",\"scheme\":\"bearer\",\"bearerFormat\":\"JWT\"}}"
    ","
    "\"responses\":{\"Problem\":{\"description\":\"The request has failed\",\"content\":{\"application/problem+json\":{"
    "\"schema\":" REF(
        "Problem") "}}}},\"schemas\":{"
                   "\"NewEvent\":{\"type\":\"object\",\"properties\":{" CONTENT "}},"
                   "\"Event\":{\"type\":\"object\",\"required\":[\"position\",\"stream_id\",\"version\",\"event_id\","
                   "\"event_type\","
                   "\"epoch_us\"],\"properties\":{\"position\":" INTEGER ",\"version\":" INTEGER
                   ",\"epoch_us\":" INTEGER "," CONTENT "}},"
                   "\"Receipt\":{\"type\":\"object\",\"required\":[\"first_position\",\"last_position\",\"count\"],"
                   "\"properties\":{"
                   "\"frame\":" INTEGER ",\"first_position\":" INTEGER ",\"last_position\":" INTEGER
                   ",\"count\":" INTEGER ",\"lines\":" INTEGER "," VERSIONS ",\"stream_count\":" INTEGER
                   ",\"existed\":{\"type\":\"boolean\"},"
                   "\"streams\":{\"type\":\"array\",\"items\":{\"type\":\"object\",\"properties\":{" VERSIONS "}}}}},"
                   "\"Problem\":{\"type\":\"object\",\"required\":[\"title\",\"status\",\"exit_status\",\"detail\"],"
                   "\"properties\":{"
                   "\"title\":" STRING ",\"status\":" INTEGER ",\"exit_status\":" INTEGER ",\"detail\":" STRING
                   ",\"output\":" STRING ",\"stream_id\":" STRING ",\"expected\":" INTEGER ",\"actual\":" INTEGER
                   ",\"line\":" INTEGER ",\"byte\":" INTEGER ",\"events\":" INTEGER ",\"lines\":" INTEGER
                   ",\"outcome\":" STRING "}}}}";

/* Separates the members of an object, or the elements of an array. */
static void put_comma(struct es_buffer *b) {
    if (b->len > 0 && b->at[b->len - 1] != '{' && b->at[b->len - 1] != '[')
        es_buffer_add_string(b, ",");
}

static void put_parameter(struct es_buffer *b, const struct http_parameter *p) {
    bool is_number = p->argument && (strcmp(p->argument, "N") == 0 || strcmp(p->argument, "[SECONDS]") == 0);

    put_comma(b);
    es_buffer_printf(b, "{\"name\":\"%s\",\"in\":\"query\",\"required\":%s,\"description\":", p->name,
                     p->flags & HTTP_REQUIRED ? "true" : "false");
    es_put_text(b, NULL, fmt_text(p->help));
    es_buffer_printf(b, p->flags & HTTP_MANY ? ",\"schema\":{\"type\":\"array\",\"items\":%s}}" : ",\"schema\":%s}",
                     !p->argument ? "{\"type\":\"boolean\"}"
                     : is_number  ? INTEGER
                                  : STRING);
}

static void put_parameters(struct es_buffer *b, const struct http_route *route) {
    es_buffer_add_string(b, ",\"parameters\":[");
    for (const char *name = route->path; (name = strchr(name, '{')) != NULL;) {
        name++;
        put_comma(b);
        es_buffer_printf(b, "{\"name\":\"%.*s\",\"in\":\"path\",\"required\":true,\"schema\":" STRING "}",
                         (int)strcspn(name, "}"), name);
    }
    for (size_t i = 0; i < HTTP_TABLES_MAX && route->parameters[i]; i++)
        for (const struct http_parameter *p = route->parameters[i]; p->name; p++)
            put_parameter(b, p);
    for (const char *const *name = route->headers; name && *name; name++) {
        put_comma(b);
        es_buffer_printf(b, "{\"name\":\"%s\",\"in\":\"header\",\"schema\":" STRING "}", *name);
    }
    es_buffer_add_string(b, "]");
}

static void put_content(struct es_buffer *b, const char *type) {
    es_buffer_printf(b, "\"%s\":{\"schema\":%s}", type, strcmp(type, HTTP_JSON) == 0 ? "{}" : STRING);
}

static void put_bodies(struct es_buffer *b, const struct http_route *route) {
    bool appends = sv_route_action(route) == ESDB_STREAM_APPEND;

    if (route->takes) {
        es_buffer_add_string(b, ",\"requestBody\":{\"required\":true,\"content\":{");
        if (appends)
            es_buffer_add_string(b,
                                 "\"" HTTP_JSON "\":{\"schema\":{\"type\":\"array\",\"items\":" REF("NewEvent") "}},");
        put_content(b, route->takes);
        es_buffer_add_string(b, "}}");
    }
    es_buffer_add_string(b, ",\"responses\":{\"default\":{\"$ref\":\"#/components/responses/Problem\"},");
    if (!route->gives) {
        es_buffer_add_string(b, "\"204\":{\"description\":\"Done\"}}");
        return;
    }
    es_buffer_add_string(b, "\"200\":{\"description\":\"Success\",");
    if (route->exposes && !strchr(route->exposes, ','))
        es_buffer_printf(b, "\"headers\":{\"%s\":{\"schema\":" STRING "}},", route->exposes);
    es_buffer_add_string(b, "\"content\":{");
    if (route->negotiates && strcmp(route->gives, HTTP_LINES) == 0)
        es_buffer_add_string(b, "\"" HTTP_JSON "\":{\"schema\":{\"type\":\"array\",\"items\":" REF("Event") "}},");
    if (sv_find_parameter(route, "follow"))
        es_buffer_add_string(b, "\"" HTTP_EVENT_STREAM "\":{\"schema\":" STRING "},");
    if (appends)
        es_buffer_add_string(b, "\"" HTTP_JSON "\":{\"schema\":" REF("Receipt") "}");
    else
        put_content(b, route->gives);
    es_buffer_add_string(b, "}}}");
}

static void put_operation(struct es_buffer *b, const struct http_route *route) {
    put_comma(b);
    es_buffer_add_string(b, "\"");
    for (const char *c = route->method; *c; c++)
        es_buffer_printf(b, "%c", tolower(*c));
    es_buffer_printf(b, "\":{\"operationId\":\"%s\",\"summary\":", route->id);
    es_put_text(b, NULL, fmt_text(route->summary));
    if (route->is_public)
        es_buffer_add_string(b, ",\"security\":[]");
    else
        es_buffer_printf(b, ",\"description\":\"A token must grant %s.\"", esdb_action_name(sv_route_action(route)));
    put_parameters(b, route);
    put_bodies(b, route);
    es_buffer_add_string(b, "}");
}

/* Adds all operations of a path, if this route is the first that has it. */
static void put_path(struct es_buffer *b, const struct http_route *first) {
    const struct http_route *route;
    bool is_open = false;

    for (size_t at = 0; (route = sv_next_route(&at)) != NULL;) {
        if (!route->id || strcmp(route->path, first->path) != 0)
            continue;
        if (!is_open && route != first)
            return;
        if (!is_open) {
            put_comma(b);
            es_buffer_printf(b, "\n\"%s\":{", route->path);
        }
        is_open = true;
        put_operation(b, route);
    }
    es_buffer_add_string(b, "}");
}

void sv_openapi(struct http_request *r) {
    const struct http_route *route;

    es_buffer_add_string(&r->out,
                         "{\"openapi\":\"3.0.3\",\"info\":{\"title\":\"esdb\",\"version\":\"" ESDB_VERSION "\"},"
                         "\"servers\":[{\"url\":\".\"}],\"security\":[{\"token\":[]},{}],\"paths\":{");
    for (size_t at = 0; (route = sv_next_route(&at)) != NULL;)
        if (route->id)
            put_path(&r->out, route);
    es_buffer_printf(&r->out, "},\n%s}\n", components);
}

void sv_print_routes(struct es_buffer *out) {
    const struct http_route *route;

    for (size_t at = 0; (route = sv_next_route(&at)) != NULL;) {
        es_buffer_printf(out, "%s %s\n    %s (%s)\n", route->method, route->path, route->summary,
                         route->is_public ? "no token" : esdb_action_name(sv_route_action(route)));
        for (size_t i = 0; i < HTTP_TABLES_MAX && route->parameters[i]; i++)
            for (const struct http_parameter *p = route->parameters[i]; p->name; p++) {
                char left[64];

                snprintf(left, sizeof left, "%s%s%s", p->name, p->argument ? "=" : "", p->argument ? p->argument : "");
                es_buffer_printf(out, "    %-22s %s\n", left, p->help);
            }
        es_buffer_add_string(out, "\n");
    }
}
