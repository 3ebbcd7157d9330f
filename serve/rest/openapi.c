/* openapi.c: see openapi.h.
 *
 * Parameters, statuses, headers and media types follow from a route's row, by the rules in this file. Two files have the rest:
 *
 *   openapi_components.json   the schemas, request bodies and headers, as OpenAPI writes them
 *   openapi_operations.json   by operationId, which of them a route uses:
 *       "json"       the schema of its answer
 *       "line"       the schema of each line of its answer; without "json", also of each element of the array
 *       "list_with"  with both: the parameter that makes the answer a list
 *       "takes"      its request body, if that has more forms than the row says
 *       "statuses"   further statuses of success, which have no body
 *
 * OpenAPI 3.0 cannot say two things, which extensions do: x-line is the schema of a line or of a server-sent event's data, and
 * x-with-parameter has the schemas that take the place of another if a query parameter is given.
 *
 * tests/http/npm/answers.mjs compares the answers to all tests with the document. */
#include "serve/rest/openapi.h"

#include <assert.h>
#include <ctype.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/options/common_options.h"
#include "serve/auth/rules.h"
#include "serve/http/server.h"

static const char components[] = {
#embed "openapi_components.json" suffix(, 0)
};
static const char operations[] = {
#embed "openapi_operations.json" suffix(, 0)
};

#define BYTES "application/octet-stream"
#define INTRODUCTION                                                                                              \
    "Lists are JSON lines unless the request has Accept: application/json. Every GET also serves HEAD. A method " \
    "that a path does not have gets 405 with Allow. esdb-httpd(8) is the reference."

struct operation {
    const struct http_route *route;
    struct esdb_text json, line, takes; /* names of components; absent: none */
    struct esdb_text list_with;         /* a parameter, or absent */
    struct esdb_text statuses;          /* an object */
};

/* ---- what a row implies ---- */

static bool is_any(const struct http_route *route) {
    (void)route;
    return true;
}

static bool is_get(const struct http_route *route) {
    return strcmp(route->method, "GET") == 0;
}

static bool is_change(const struct http_route *route) {
    return !is_get(route);
}

static bool is_guarded(const struct http_route *route) {
    return !route->is_public;
}

static bool has_body(const struct http_route *route) {
    return route->takes;
}

static bool has_answer(const struct http_route *route) {
    return route->gives;
}

static bool can_follow(const struct http_route *route) {
    return sv_find_parameter(route, "follow");
}

static bool is_cacheable(const struct http_route *route) {
    return is_get(route) && es_has_word(route->headers, "If-None-Match");
}

static bool has_condition(const struct http_route *route) {
    return es_has_word(route->headers, "If-Match") ||
           (is_change(route) && (es_has_word(route->headers, HTTP_SEEN) || sv_find_parameter(route, "expect")));
}

/* It reads or folds one stream. */
static bool has_version(const struct http_route *route) {
    return is_get(route) && is_guarded(route) && es_has_word(route->tool, "--literal");
}

static bool has_tag(const struct http_route *route) {
    return has_version(route) || (has_answer(route) && es_has_word(route->headers, "If-Match"));
}

static bool gives_list(const struct http_route *route) {
    return route->gives && strcmp(route->gives, HTTP_LINES) == 0;
}

static const struct problem {
    const char *status, *name;
    bool (*applies)(const struct http_route *route);
    const char *description;
    const char *headers; /* besides those of every answer; may be NULL */
} problems[] = {
    {"400", "Invalid", is_any, "A parameter, a header or the body is invalid", NULL},
    {"401", "Unauthorized", is_guarded, "A token is needed, or it is invalid", "WWW-Authenticate"},
    {"403", "Forbidden", is_any, "The token, or the origin, is not allowed to do this", NULL},
    {"404", "NotFound", is_any, "What the request names does not exist", NULL},
    {"406", "NotAcceptable", has_answer, "Accept excludes every form of the answer", NULL},
    {"409", "Conflict", is_guarded, "A conflict, another history, or an incomplete answer", NULL},
    {"410", "Gone", can_follow, "Events were removed before the follower got them", NULL},
    {"412", "PreconditionFailed", has_condition, "The stream is at another version, or what was read has changed",
     NULL},
    {"413", "TooLarge", has_body, "The body is too large", NULL},
    {"414", "UrlTooLong", is_any, "The URL is too long", NULL},
    {"415", "Unsupported", is_any, "The type or encoding of the body is not supported", "Accept-Encoding"},
    {"431", "HeadersTooLarge", is_any, "The headers of the request, or of its answer, are too large", NULL},
    {"500", "Failed", is_any, "An I/O error, or damage", NULL},
    {"503", "Unavailable", is_any, "Nothing was done; try again", "Retry-After"},
    {"504", "OutcomeUnknown", is_change, "The change may or may not have been made", NULL},
    {"507", "DiskFull", is_change, "The disk is full", NULL},
    {0},
};

#define COMMON_HEADERS                                                                                            \
    "Esdb-Message, Cache-Control, Vary, X-Accel-Buffering, X-Content-Type-Options, Access-Control-Allow-Origin, " \
    "Access-Control-Expose-Headers"

/* A route may have set these before it fails. */
#define EARLY_HEADERS "Esdb-Version, Esdb-Client, " HTTP_SEEN

/* Of a success, besides those of every answer and those that the row exposes. */
static const struct {
    const char *name;
    bool (*applies)(const struct http_route *route);
} header_rules[] = {{"ETag", has_tag}, {"Esdb-Version", has_version}, {"Retry-After", can_follow}};

/* ---- schemas ---- */

static void put_reference(struct es_buffer *b, const char *key, const char *kind, struct esdb_text name) {
    es_put_object(b, key);
    es_put_formatted(b, "$ref", "#/components/%s/%.*s", kind, (int)name.len, name.at);
    es_put_end(b);
}

/* A type is that of JSON, the name of a schema, or empty for any. */
static void put_schema(struct es_buffer *b, const char *key, struct esdb_text type) {
    if (type.len > 0 && isupper(type.at[0])) {
        put_reference(b, key, "schemas", type);
        return;
    }
    es_put_object(b, key);
    if (type.len > 0)
        es_put_text(b, "type", type);
    if (fmt_text_is(type, "integer"))
        es_put_string(b, "format", "int64");
    es_put_end(b);
}

static void put_array_schema(struct es_buffer *b, const char *key, struct esdb_text type) {
    es_put_object(b, key);
    es_put_string(b, "type", "array");
    put_schema(b, "items", type);
    es_put_end(b);
}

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
    for (const struct es_option *o = es_warning_options; o->help; o++)
        if (sv_find_parameter(route, o->name))
            fn(b, o);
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
    /* Programs with generated clients pass `sum` as one string, so its declared type stays. */
    if (o->flags & ES_REPEATS && strcmp(o->name, "sum") != 0)
        put_array_schema(b, "schema", fmt_text(type));
    else
        put_schema(b, "schema", fmt_text(type));
    es_put_end(b);
}

/* Generators that follow OpenAPI ignore this parameter, and ask for the first media type of the answer. Others send no Accept, yet
 * parse the answer as JSON, which lines are not. Only a required parameter makes their clients ask for the array. */
static void put_accept(struct es_buffer *b) {
    begin_parameter(b, FMT_TEXT("Accept"), "header");
    es_put_bool(b, "required", true);
    es_put_string(b, "description", HTTP_JSON " for an array; without it, the answer is JSON lines");
    es_put_object(b, "schema");
    es_put_string(b, "type", "string");
    es_put_string(b, "default", HTTP_JSON);
    es_put_end(b);
    es_put_end(b);
}

static void put_parameters(struct es_buffer *b, const struct http_route *route) {
    char header[HTTP_WORD_ROOM];

    es_put_array(b, "parameters");
    for (const char *name = route->path; (name = strchr(name, '{')) != NULL;) {
        name++;
        begin_parameter(b, (struct esdb_text){name, strcspn(name, "}")}, "path");
        es_put_bool(b, "required", true);
        put_schema(b, "schema", FMT_TEXT("string"));
        es_put_end(b);
    }
    list_parameters(b, route, put_parameter);
    for (const char *rest = route->headers; sv_take_word(&rest, header);) {
        begin_parameter(b, fmt_text(header), "header");
        put_schema(b, "schema", FMT_TEXT("string"));
        es_put_end(b);
    }
    if (gives_list(route))
        put_accept(b);
    es_put_array_end(b);
}

/* ---- bodies ---- */

static void put_content(struct es_buffer *b, const char *media_type, struct esdb_text type) {
    es_put_object(b, media_type);
    put_schema(b, "schema", type);
    es_put_end(b);
}

static void put_bytes(struct es_buffer *b) {
    es_put_object(b, BYTES);
    es_put_object(b, "schema");
    es_put_string(b, "type", "string");
    es_put_string(b, "format", "binary");
    es_put_end(b);
    es_put_end(b);
}

static void put_lines(struct es_buffer *b, const char *media_type, const struct operation *o) {
    es_put_object(b, media_type);
    put_schema(b, "schema", FMT_TEXT("string"));
    es_put_object(b, "x-line");
    es_put_array(b, "anyOf");
    put_schema(b, NULL, o->line);
    if (can_follow(o->route))
        put_schema(b, NULL, FMT_TEXT("Heartbeat"));
    put_schema(b, NULL, FMT_TEXT("Problem")); /* ends an answer that fails after it has begun */
    es_put_array_end(b);
    es_put_end(b);
    es_put_end(b);
}

static void put_json(struct es_buffer *b, const struct operation *o) {
    bool can_count = gives_list(o->route) && sv_find_parameter(o->route, "count");

    es_put_object(b, HTTP_JSON);
    if (o->json.at)
        put_schema(b, "schema", o->json);
    else
        put_array_schema(b, "schema", o->line);
    if (can_count || o->list_with.at) {
        es_put_object(b, "x-with-parameter");
        es_put_key(b, can_count ? FMT_TEXT("count") : o->list_with);
        if (can_count)
            put_schema(b, NULL, FMT_TEXT("integer"));
        else
            put_array_schema(b, NULL, o->line);
        es_put_end(b);
    }
    es_put_end(b);
}

/* JSON comes first, because generators take the first. */
static void put_answers(struct es_buffer *b, const struct operation *o) {
    const struct http_route *route = o->route;
    const struct es_option *output = sv_find_parameter(route, "output");
    bool has_output = output && output->id == ES_OPT_OUTPUT; /* the formats of events */

    es_put_object(b, "content");
    if (o->json.at || o->line.at)
        put_json(b, o);
    if (o->line.at)
        put_lines(b, HTTP_LINES, o);
    if (can_follow(route))
        put_lines(b, HTTP_EVENT_STREAM, o);
    if (has_output || fmt_begins(route->gives, "text/"))
        put_content(b, has_output ? HTTP_TEXT : route->gives, FMT_TEXT("string"));
    if (output) {
        put_content(b, HTTP_CSV, FMT_TEXT("string"));
        put_content(b, HTTP_TSV, FMT_TEXT("string"));
    }
    if (has_output || strcmp(route->gives, BYTES) == 0)
        put_bytes(b);
    es_put_end(b);
}

static void put_request_body(struct es_buffer *b, const struct operation *o) {
    if (o->takes.at) {
        put_reference(b, "requestBody", "requestBodies", o->takes);
        return;
    }
    es_put_object(b, "requestBody");
    es_put_bool(b, "required", true);
    es_put_object(b, "content");
    put_content(b, o->route->takes, fmt_text(strcmp(o->route->takes, HTTP_JSON) == 0 ? "" : "string"));
    es_put_end(b);
    es_put_end(b);
}

/* ---- responses ---- */

static void put_headers(struct es_buffer *b, const char *names) {
    char name[HTTP_WORD_ROOM];

    while (sv_take_word(&names, name))
        put_reference(b, name, "headers", fmt_text(name));
}

/* Leaves the response open. */
static void begin_success(struct es_buffer *b, const struct http_route *route, struct esdb_text status,
                          struct esdb_text description) {
    es_put_key(b, status);
    es_put_object(b, NULL);
    es_put_text(b, "description", description);
    es_put_object(b, "headers");
    for (size_t i = 0; i < sizeof header_rules / sizeof *header_rules; i++)
        if (header_rules[i].applies(route) && !es_has_word(route->exposes, header_rules[i].name))
            put_headers(b, header_rules[i].name);
    put_headers(b, route->exposes);
    put_headers(b, COMMON_HEADERS);
    es_put_end(b);
}

static void put_empty(struct es_buffer *b, const struct http_route *route, struct esdb_text status,
                      struct esdb_text description) {
    begin_success(b, route, status, description);
    es_put_end(b);
}

static void put_responses(struct es_buffer *b, const struct operation *o) {
    const struct http_route *route = o->route;
    struct esdb_text status, description;
    struct fmt_json_walk further;

    es_put_object(b, "responses");
    if (has_answer(route)) {
        begin_success(b, route, FMT_TEXT("200"), FMT_TEXT("Success"));
        put_answers(b, o);
        es_put_end(b);
    } else {
        put_empty(b, route, FMT_TEXT("204"), FMT_TEXT("Done"));
    }
    fmt_json_walk_init(&further, o->statuses);
    while (fmt_json_next_member(&further, &status, &description))
        put_empty(b, route, fmt_json_body(status), fmt_json_body(description));
    if (can_follow(route))
        put_empty(b, route, FMT_TEXT("204"), FMT_TEXT("For an EventSource that reconnects: nothing more will come"));
    if (is_cacheable(route))
        put_empty(b, route, FMT_TEXT("304"), FMT_TEXT("The answer with this ETag is still current"));
    for (const struct problem *p = problems; p->status; p++)
        if (p->applies(route))
            put_reference(b, p->status, "responses", fmt_text(p->name));
    es_put_end(b);
}

static void put_problems(struct es_buffer *b) {
    es_put_object(b, "responses");
    for (const struct problem *p = problems; p->status; p++) {
        es_put_object(b, p->name);
        es_put_string(b, "description", p->description);
        es_put_object(b, "headers");
        put_headers(b, p->headers);
        put_headers(b, EARLY_HEADERS);
        put_headers(b, COMMON_HEADERS);
        es_put_end(b);
        es_put_object(b, "content");
        put_content(b, "application/problem+json", FMT_TEXT("Problem"));
        es_put_end(b);
        es_put_end(b);
    }
    es_put_end(b);
}

/* ---- the document ---- */

static struct esdb_text name_in(struct esdb_text entry, const char *key) {
    struct esdb_text value;

    return fmt_json_find(entry, key, &value) ? fmt_json_body(value) : fmt_text(NULL);
}

/* An operation has one schema for each media type, so generated types are wrong with some parameters. */
static void put_description(struct es_buffer *b, const struct http_route *route) {
    const char *names = route->negotiates ? "batch per-stream" : "";
    char name[HTTP_WORD_ROOM], found[128] = "";

    if (gives_list(route))
        names = "count count-by sum min max mean distinct last percentile fields jq output";
    while (sv_take_word(&names, name))
        if (sv_find_parameter(route, name))
            snprintf(found + strlen(found), sizeof found - strlen(found), " %s", name);
    es_put_formatted(b, "description", "A token must grant %s.%s%s", esdb_action_name(sv_route_action(route)),
                     found[0] ? " With these parameters, the answer is not of the declared type:" : "", found);
}

static void put_operation(struct es_buffer *b, const struct http_route *route, struct esdb_text entries) {
    struct esdb_text entry = FMT_TEXT("{}"), statuses = FMT_TEXT("{}");
    char method[8] = "";

    fmt_json_find(entries, route->id, &entry);
    fmt_json_find(entry, "statuses", &statuses);

    struct operation o = {.route = route,
                          .json = name_in(entry, "json"),
                          .line = name_in(entry, "line"),
                          .takes = name_in(entry, "takes"),
                          .list_with = name_in(entry, "list_with"),
                          .statuses = statuses};

    for (size_t i = 0; i < sizeof method - 1 && route->method[i]; i++)
        method[i] = (char)tolower(route->method[i]);
    es_put_object(b, method);
    es_put_string(b, "operationId", route->id);
    es_put_string(b, "summary", route->summary);
    if (route->is_public)
        es_put_json(b, "security", FMT_TEXT("[]"));
    else
        put_description(b, route);
    put_parameters(b, route);
    if (route->takes)
        put_request_body(b, &o);
    put_responses(b, &o);
    es_put_end(b);
}

/* Adds all operations of a path, if this route is the first that has it. */
static void put_path(struct es_buffer *b, const struct http_route *first, struct esdb_text entries) {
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
        put_operation(b, route, entries);
    }
    es_put_end(b);
}

/* Adds an embedded file without its white space. */
static void add_file(struct es_buffer *b, const char *text) {
    struct fmt_json_error wrong;
    struct fmt_json_value value;
    int rc = fmt_json_scan(text, strlen(text), &value, &wrong);

    assert(rc == FMT_JSON_OK);
    if (es_buffer_reserve(b, value.len) == 0)
        b->len += fmt_json_strip(&value, b->chars + b->len);
}

static void put_document(struct es_buffer *b, struct esdb_text entries) {
    const struct http_route *route;

    es_buffer_add_string(b, "{\"openapi\":\"3.0.3\",\"info\":{\"title\":\"esdb\",\"version\":\"" ESDB_VERSION "\","
                            "\"description\":\"" INTRODUCTION "\"},"
                            "\"servers\":[{\"url\":\".\"}],\"security\":[{\"token\":[]},{}],\"paths\":{");
    for (size_t at = 0; (route = sv_next_route(&at)) != NULL;)
        if (route->id)
            put_path(b, route, entries);
    es_buffer_add_string(b, "},\n\"components\":");
    add_file(b, components);
    if (!b->failed)
        b->len--; /* opens the object again */
    put_problems(b);
    es_buffer_add_string(b, "}}\n");
}

void sv_openapi(struct http_request *r) {
    struct es_buffer entries = {0};

    add_file(&entries, operations);
    if (sv_check_buffer(r, &entries))
        put_document(&r->out, es_buffer_text(&entries));
    es_buffer_release(&entries);
}

/* ---- for --routes ---- */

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
