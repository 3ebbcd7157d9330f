/* query.c: see query.h. */
#include "serve/rest/query.h"

#include <time.h>

#include "libcore/request/value.h"
#include "serve/auth/access.h"
#include "serve/http/server.h"
#include "serve/rest/seen.h"

const struct http_parameter sv_stream_parameters[] = {
    {"stream", "PATTERN", "name or pattern of streams; default: all", HTTP_MANY | HTTP_OPERAND},
    {"all", NULL, "all streams", 0},
    {"link", "NAME", "the events of this link, instead of streams", 0},
    {"literal", NULL, "stream names are not patterns", 0},
    {"regex", NULL, "stream names are POSIX extended regular expressions", HTTP_BY_TOOL},
    {0},
};

const struct http_parameter sv_filter_parameters[] = {
    {"type", "TYPE", "of this event type, or pattern; several: any of them", HTTP_MANY},
    {"where", "KEY=VALUE", "with this member in the metadata; several: all of them", HTTP_MANY},
    {"tag", "TAG", "with this element of metadata.tags; several: any of them", HTTP_MANY},
    {"all-tags", NULL, "require all tags", 0},
    {"id", "EVENT_ID", "with this event id; several: any of them", HTTP_MANY},
    {"match", "JSON", "that contain this JSON", 0},
    {"select", "EXPR", "for which this jq expression is true", HTTP_BY_TOOL},
    {"select-timeout", "TIME", "processor time for a batch of events; default 1s", HTTP_BY_TOOL},
    {"invert-match", NULL, "only events that do not pass these filters", 0},
    {"upcast", NULL, "events in the current version of their schemas; filters see the result", 0},
    {0},
};

const struct http_parameter sv_time_parameters[] = {
    {"since", "TIME", "from this time on: 2025-11-23T15:04Z, @SECONDS, -2h", 0},
    {"until", "TIME", "up to this time, inclusive", 0},
    {"as-of", "WHEN", "the store as it was at a time, or when pos:N was its newest event", HTTP_BY_TOOL},
    {"partition", "K/N", "only streams of partition K of N", 0},
    {0},
};

const struct http_parameter sv_output_parameters[] = {
    {"output", "FORMAT", "json (default), data, table or cloudevents", HTTP_BY_TOOL},
    {"fields", "NAMES", "only these members, separated by commas", HTTP_BY_TOOL},
    {"jq", "PROGRAM", "what this jq program makes of each event", HTTP_BY_TOOL},
    {"jq-timeout", "TIME", "processor time for a batch of events; default 1s", HTTP_BY_TOOL},
    {"raw-output", NULL, "with jq: strings without their quotes", HTTP_BY_TOOL},
    {"null", NULL, "end each item with NUL instead of a newline", HTTP_BY_TOOL},
    {0},
};

/* Collects the values of a parameter at *next, and advances it. */
static bool take_list(struct http_request *r, const char *name, const char *what, struct esdb_text **next,
                      const struct esdb_text **list, size_t *count) {
    const char *value;

    *list = *next;
    for (size_t at = 0; (value = sv_next_parameter(r, name, &at)) != NULL; ++*count) {
        if (*value == '\0')
            return sv_invalid(r, "--%s: the %s is empty", name, what);
        *(*next)++ = fmt_text(value);
    }
    return true;
}

static bool take_where(struct http_request *r, struct http_query *query) {
    const char *value, *equals;

    for (size_t at = 0; (value = sv_next_parameter(r, "where", &at)) != NULL;) {
        if (!(equals = strchr(value, '=')) || equals == value)
            return sv_invalid(r, "--where: '%s' must be KEY=VALUE", value);
        query->q.where = query->where = sv_grow(query->where, (query->q.where_count + 1) * sizeof *query->where);
        query->where[query->q.where_count++] =
            (struct esdb_where){{value, (size_t)(equals - value)}, fmt_text(equals + 1)};
    }
    return true;
}

static bool take_text(struct http_request *r, const char *name, const char *what, struct esdb_text *out) {
    *out = fmt_text(sv_parameter(r, name));
    return !out->at || out->len > 0 || sv_invalid(r, "--%s: the %s is empty", name, what);
}

static int parse_time(const char *text, uint64_t *out, struct esdb_error *err) {
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return esdb_time_parse(fmt_text(text), (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000, out, err);
}

static bool take_time(struct http_request *r, const char *name, uint64_t *out) {
    const char *value = sv_parameter(r, name);
    struct esdb_error err;

    err.code = 0;
    return !value || parse_time(value, out, &err) == 0 || sv_invalid(r, "--%s: '%s': %s", name, value, err.text);
}

static bool take_partition(struct http_request *r, struct esdb_query *q) {
    const char *value = sv_parameter(r, "partition"), *slash;
    char first[16] = "";
    uint64_t k, n;

    if (!value)
        return true;
    if ((slash = strchr(value, '/')) && (size_t)(slash - value) < sizeof first)
        memcpy(first, value, (size_t)(slash - value));
    if (!slash || !es_digits_parse(fmt_text(first), &k) || !es_digits_parse(fmt_text(slash + 1), &n) || k < 1 ||
        k > n || n > UINT32_MAX)
        return sv_invalid(r, "--partition: '%s' must be K/N with K of 1 .. N", value);
    q->partition = (uint32_t)k;
    q->partitions = (uint32_t)n;
    return true;
}

static bool check(struct http_request *r, const struct esdb_query *q) {
    if (q->stream_count > 0 && sv_parameter(r, "all"))
        return sv_invalid(r, "--all and a stream's name are mutually exclusive");
    if (q->flags & ESDB_ALL_TAGS && q->tag_count == 0)
        return sv_invalid(r, "--all-tags needs --tag");
    if (q->flags & ESDB_INVERT && !esdb_query_has_filter(q))
        return sv_invalid(r, "-v needs a filter: --type, --where, --tag, --id, --match or --select");
    return q->since_us <= q->until_us || sv_invalid(r, "--since is after --until");
}

bool sv_parse_query(struct http_request *r, const char *stream, struct http_query *out) {
    struct esdb_text *next = out->texts = sv_alloc((r->target.pair_count + 1) * sizeof *next);
    struct esdb_query *q = &out->q;

    esdb_query_init(q);
    if (stream) {
        q->streams = next;
        q->stream_count = 1;
        *next++ = fmt_text(stream);
    } else if (!take_list(r, "stream", "name", &next, &q->streams, &q->stream_count)) {
        return false;
    }
    q->flags = (q->stream_count == 0 && !sv_parameter(r, "link") ? ESDB_ALL : 0) |
               (sv_parameter(r, "upcast") ? ESDB_UPCAST : 0) |
               (stream || sv_parameter(r, "literal") ? ESDB_LITERAL : 0) |
               (sv_parameter(r, "all-tags") ? ESDB_ALL_TAGS : 0) | (sv_parameter(r, "invert-match") ? ESDB_INVERT : 0);
    return take_list(r, "type", "event type", &next, &q->types, &q->type_count) &&
           take_list(r, "tag", "tag", &next, &q->tags, &q->tag_count) &&
           take_list(r, "id", "event id", &next, &q->ids, &q->id_count) && take_where(r, out) &&
           take_text(r, "match", "JSON", &q->match) && take_text(r, "select", "expression", &q->select) &&
           take_time(r, "since", &q->since_us) && take_time(r, "until", &q->until_us) && take_partition(r, q) &&
           check(r, q);
}

bool sv_join_link(struct http_request *r, struct http_query *query) {
    const char *name = sv_parameter(r, "link");
    struct esdb_error err = {0};
    struct esdb_query own;
    int rc;

    if (!name)
        return true;
    if (!sv_allow_named(r, ESDB_STREAM_READ))
        return false;
    rc = esdb_link_open(r->db, fmt_text(name), &query->link, &err);
    if (rc != 0)
        return sv_fail(r, rc, &err);
    rc = esdb_link_narrow(query->link, &query->q, &err);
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
    free(query->texts);
    free(query->where);
}

bool sv_parse_from(struct http_request *r, struct http_from *out) {
    const char *text = sv_parameter(r, "from"), *digits;

    if (!text)
        return true;
    *out = (struct http_from){strcmp(text, "end") == 0 ? ESDB_FROM_END : 0, 0};
    if (out->position == ESDB_FROM_END || strcmp(text, "start") == 0 ||
        (es_parse_position(text, &out->position, NULL) == 0 && out->position <= INT64_MAX))
        return true;
    out->position = 0;
    digits = text + (*text == '+' || *text == '-'); /* "-1" is an invalid position, not a second ago */
    return (digits[strspn(digits, "0123456789")] != '\0' && parse_time(text, &out->epoch_us, NULL) == 0) ||
           sv_invalid(r, "--from: invalid value '%s'; use start, end, POSITION, TIME", text);
}

bool sv_is_single(const struct esdb_query *q) {
    if (q->stream_count != 1 || q->flags & ESDB_REGEX)
        return false;
    for (size_t i = 0; i < q->streams[0].len && !(q->flags & ESDB_LITERAL); i++)
        if (strchr("*?\\", q->streams[0].at[i]))
            return false;
    return true;
}

const char *sv_tool_parameter(const struct http_request *r, const char *except) {
    for (size_t i = 0; i < r->target.pair_count; i++) {
        const char *name = r->target.pairs[i].name;

        if (sv_find_parameter(r->route, name)->flags & HTTP_BY_TOOL && (!except || strcmp(name, except) != 0))
            return name;
    }
    return NULL;
}

void sv_print_by_tool(struct http_request *r) {
    const char *output = sv_parameter(r, "output");

    if (sv_parameter(r, "null") || (output && strcmp(output, "data") == 0))
        r->type = "application/octet-stream";
    else if (sv_parameter(r, "raw-output") || (output && strcmp(output, "table") == 0))
        r->type = HTTP_TEXT;
    else
        r->type = HTTP_LINES;
    sv_see_and_run(r);
}
