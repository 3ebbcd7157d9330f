/* openapi.c: see openapi.h. */
#include "serve/rest/openapi.h"

#include <assert.h>
#include <ctype.h>

#include "serve/auth/rules.h"
#include "serve/http/server.h"

/* ---- schemas ---- */

/* A type is that of JSON, the name of a schema below, or "" for any. */
static void put_schema(struct es_buffer *b, const char *key, const char *type) {
    es_put_object(b, key);
    if (isupper(type[0]))
        es_put_formatted(b, "$ref", "#/components/schemas/%s", type);
    else if (type[0])
        es_put_string(b, "type", type);
    if (strcmp(type, "integer") == 0)
        es_put_string(b, "format", "int64");
    es_put_end(b);
}

static void put_array_schema(struct es_buffer *b, const char *type) {
    es_put_object(b, "schema");
    es_put_string(b, "type", "array");
    put_schema(b, "items", type);
    es_put_end(b);
}

/* The parts of the document that never change. */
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

/* ---- parameters ---- */

static const char *help_of(const struct es_option *o) {
    return o->rest_help ? o->rest_help : o->help;
}

/* Calls fn for each query parameter of a route, in the order in which the route names them. */
static void list_parameters(struct es_buffer *b, const struct http_route *route,
                            void (*fn)(struct es_buffer *b, const struct es_option *o)) {
    char name[HTTP_WORD_ROOM];

    assert(!route->parameters[HTTP_TABLES_MAX - 1].table);
    for (const struct http_parameters *list = route->parameters; list->table; list++) {
        for (const struct es_option *o = list->table; !list->names && o->help; o++)
            if (o->flags & ES_REST)
                fn(b, o);
        for (const char *rest = list->names; sv_take_word(&rest, name);) {
            assert(sv_find_parameter(route, name));
            fn(b, sv_find_parameter(route, name));
        }
    }
}

static void begin_parameter(struct es_buffer *b, struct esdb_text name, const char *place) {
    es_put_object(b, NULL);
    es_put_text(b, "name", name);
    es_put_string(b, "in", place);
}

static void put_parameter(struct es_buffer *b, const struct es_option *o) {
    const char *argument = es_rest_argument(o), *type = "boolean";

    if (argument)
        type = es_has_word("N [SECONDS]", argument) ? "integer" : "string";
    begin_parameter(b, fmt_text(o->name), "query");
    es_put_bool(b, "required", o->flags & ES_REQUIRED);
    es_put_string(b, "description", help_of(o));
    if (o->flags & ES_REPEATS)
        put_array_schema(b, type);
    else
        put_schema(b, "schema", type);
    es_put_end(b);
}

static void put_parameters(struct es_buffer *b, const struct http_route *route) {
    char header[HTTP_WORD_ROOM];

    es_put_array(b, "parameters");
    for (const char *name = route->path; (name = strchr(name, '{')) != NULL;) {
        name++;
        begin_parameter(b, (struct esdb_text){name, strcspn(name, "}")}, "path");
        es_put_bool(b, "required", true);
        put_schema(b, "schema", "string");
        es_put_end(b);
    }
    list_parameters(b, route, put_parameter);
    for (const char *rest = route->headers; sv_take_word(&rest, header);) {
        begin_parameter(b, fmt_text(header), "header");
        put_schema(b, "schema", "string");
        es_put_end(b);
    }
    es_put_array_end(b);
}

/* ---- operations ---- */

/* A media type, or a header. */
static void put_described(struct es_buffer *b, const char *name, const char *type) {
    es_put_object(b, name);
    put_schema(b, "schema", type);
    es_put_end(b);
}

static void put_content(struct es_buffer *b, const char *media_type) {
    put_described(b, media_type, strcmp(media_type, HTTP_JSON) == 0 ? "" : "string");
}

static void put_json_array(struct es_buffer *b, const char *type) {
    es_put_object(b, HTTP_JSON);
    put_array_schema(b, type);
    es_put_end(b);
}

static void put_request_body(struct es_buffer *b, const struct http_route *route) {
    es_put_object(b, "requestBody");
    es_put_bool(b, "required", true);
    es_put_object(b, "content");
    if (sv_route_action(route) == ESDB_STREAM_APPEND)
        put_json_array(b, "NewEvent");
    put_content(b, route->takes);
    es_put_end(b);
    es_put_end(b);
}

static void put_success(struct es_buffer *b, const struct http_route *route) {
    es_put_object(b, "200");
    es_put_string(b, "description", "Success");
    if (route->exposes && !strchr(route->exposes, ',')) {
        es_put_object(b, "headers");
        put_described(b, route->exposes, "string");
        es_put_end(b);
    }
    es_put_object(b, "content");
    if (route->negotiates && strcmp(route->gives, HTTP_LINES) == 0)
        put_json_array(b, "Event");
    if (sv_find_parameter(route, "follow"))
        put_content(b, HTTP_EVENT_STREAM);
    if (sv_route_action(route) == ESDB_STREAM_APPEND)
        put_described(b, HTTP_JSON, "Receipt");
    else
        put_content(b, route->gives);
    es_put_end(b);
    es_put_end(b);
}

static void put_operation(struct es_buffer *b, const struct http_route *route) {
    char method[8] = "";

    for (size_t i = 0; i < sizeof method - 1 && route->method[i]; i++)
        method[i] = (char)tolower(route->method[i]);
    es_put_object(b, method);
    es_put_string(b, "operationId", route->id);
    es_put_string(b, "summary", route->summary);
    if (route->is_public)
        es_put_json(b, "security", FMT_TEXT("[]"));
    else
        es_put_formatted(b, "description", "A token must grant %s.", esdb_action_name(sv_route_action(route)));
    put_parameters(b, route);
    if (route->takes)
        put_request_body(b, route);
    es_put_object(b, "responses");
    es_put_json(b, "default", FMT_TEXT("{\"$ref\":\"#/components/responses/Problem\"}"));
    if (route->gives)
        put_success(b, route);
    else
        es_put_json(b, "204", FMT_TEXT("{\"description\":\"Done\"}"));
    es_put_end(b);
    es_put_end(b);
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
        if (!is_open) /* each path has a line */
            es_buffer_printf(b, "%s\n\"%s\":{", fmt_text_ends(es_buffer_text(b), "{") ? "" : ",", route->path);
        is_open = true;
        put_operation(b, route);
    }
    es_put_end(b);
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

static void print_parameter(struct es_buffer *out, const struct es_option *o) {
    const char *argument = es_rest_argument(o);
    char left[64];

    snprintf(left, sizeof left, "%s%s%s", o->name, argument ? "=" : "", argument ? argument : "");
    es_buffer_printf(out, "    %-22s %s\n", left, help_of(o));
}

void sv_print_routes(struct es_buffer *out) {
    const struct http_route *route;

    for (size_t at = 0; (route = sv_next_route(&at)) != NULL;) {
        es_buffer_printf(out, "%s %s\n    %s (%s)\n", route->method, route->path, route->summary,
                         route->is_public ? "no token" : esdb_action_name(sv_route_action(route)));
        list_parameters(out, route, print_parameter);
        es_buffer_add_string(out, "\n");
    }
}
