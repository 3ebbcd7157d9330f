/* seen.c: see seen.h.
 *
 * A condition is not signed, and a conflict reveals that a matching event exists. So whoever presents one must be allowed to
 * read what it selects. */
#include "serve/rest/seen.h"

#include "format/system_streams.h"
#include "format/text/base64.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/append/condition.h"
#include "serve/auth/access.h"
#include "serve/rest/query.h"

#define SEEN_MAX 6144 /* bytes of a header, which shares a buffer of 16 KiB with the request */

const struct es_option sv_seen_parameters[] = {
    {0, "seen", NULL, "describe what was read in the header Esdb-Seen, as a condition for an append",
     .flags = ES_REST | ES_NOT_FOR_TOOL},
    {0},
};

const struct es_option sv_fail_if_parameters[] = {
    {0, "fail-if", "JSON",
     "fail with status 412 if an event matches one of these items, like [{\"types\":[\"A\"],\"tags\":[\"x\"]}]; "
     "[] matches every event",
     .flags = ES_REST | ES_NOT_FOR_TOOL},
    {0, "fail-if-stream", "PATTERN", "with fail-if: only events of these streams count; default: all",
     .flags = ES_REST | ES_NOT_FOR_TOOL | ES_REPEATS},
    {0, "after", "N", "with fail-if: only events after this position count; default: -1, all",
     .flags = ES_REST | ES_NOT_FOR_TOOL},
    {0},
};

static void translate(char *text, size_t len, const char from[2], const char to[2]) {
    for (size_t i = 0; i < len; i++)
        if (text[i] == from[0] || text[i] == from[1])
            text[i] = to[text[i] == from[1]];
}

/* ---- reading ---- */

bool sv_put_seen(struct http_request *r, const struct esdb_query *q) {
    char encoded[SEEN_MAX + 1], *text;
    size_t len;

    if (!sv_parameter(r, "seen"))
        return true;
    if (q->flags & ESDB_REGEX || sv_parameter(r, "regex") || sv_parameter(r, "as-of"))
        return sv_invalid(r, "seen cannot be used with as-of or a regular expression");
    if (!sv_ok(r, esdb_seen(r->db, q, &text, sv_error())))
        return false;
    len = fmt_base64_encoded_size(strlen(text)) > SEEN_MAX ? 0 : fmt_base64_encode(text, strlen(text), encoded);
    free(text);
    if (len == 0)
        return sv_invalid(r, "seen: too many streams, types and tags for a header; use patterns");
    translate(encoded, len, "+/", "-_");
    encoded[len] = '\0';
    encoded[strcspn(encoded, "=")] = '\0';
    sv_set_header(r, HTTP_SEEN, encoded);
    return true;
}

bool sv_see(struct http_request *r) {
    struct http_query query = {0};
    bool is_done = !sv_parameter(r, "seen") ||
                   (sv_parse_query(r, r->names[0], &query) && sv_join_link(r, &query) && sv_put_seen(r, &query.q));

    sv_release_query(&query);
    return is_done;
}

/* ---- appending ---- */

static bool decode(struct esdb_text value, struct es_buffer *out) {
    out->len = 0;
    if (es_buffer_printf(out, "%.*s%.*s", (int)value.len, value.at, (int)(-value.len % 4), "===") != 0)
        return false;
    translate(out->chars, out->len, "-_", "+/");
    return fmt_base64_decode(out->chars, out->len, out->chars, &out->len, NULL) == 0 && out->len > 0 &&
           out->chars[0] == '{';
}

static bool allow_condition(struct http_request *r, struct esdb_text condition) {
    struct esdb_error err = {0};
    const struct esdb_query *q;
    esdb_selector *selector;
    struct esdb_text json;
    bool is_allowed;

    if (!fmt_json_member(condition, fmt_text("selector"), &json))
        return sv_invalid(r, "invalid condition: it has no selector");
    if (esdb_selector_read(json, &selector, &err) != 0)
        return sv_invalid(r, "%s", err.text);
    q = esdb_selector_query(selector);
    if (q->flags & ESDB_REGEX) /* the leader of a cluster would have to compile it */
        is_allowed = sv_invalid(r, "a condition with a regular expression cannot be used over HTTP");
    else
        is_allowed = sv_allow_query(r, ESDB_STREAM_READ, q);
    for (size_t i = 0; i < q->stream_count; i++)
        r->has_seen_system |= fmt_is_system(q->streams[i]);
    esdb_selector_close(selector);
    return is_allowed;
}

bool sv_expect_conditions(struct http_request *r, esdb_batch *b, struct esdb_text text) {
    char *compact = sv_alloc(text.len + 1);
    bool is_valid = true;

    for (size_t at = 0, used; is_valid && at < text.len; at += used) {
        struct fmt_envelope object;
        struct fmt_json_error wrong;
        int rc = fmt_envelope_scan(text.at + at, text.len - at, true, &used, &object, &wrong);

        if (rc != FMT_JSON_OK) {
            is_valid = (rc == FMT_JSON_EMPTY && at > 0) || sv_invalid(r, "invalid condition: it is not a JSON object");
            break;
        }
        struct fmt_json_value value = {object.whole.at, object.whole.len, '{', true};
        struct esdb_text one = {compact, fmt_json_strip(&value, compact)};

        is_valid = allow_condition(r, one) && sv_ok(r, esdb_batch_expect_seen(b, one, sv_error()));
    }
    free(compact);
    return is_valid;
}

bool sv_expect_seen(struct http_request *r, esdb_batch *b) {
    const char *at = sv_header(r, HTTP_SEEN);
    struct es_buffer json = {0};
    bool is_valid = true;

    while (at && is_valid) {
        struct esdb_text value = {at + strspn(at, " \t"), 0};
        const char *end = value.at + (value.len = strcspn(value.at, ", \t"));

        end += strspn(end, " \t");
        if ((*end != ',' && *end != '\0') || !decode(value, &json))
            is_valid = sv_check_buffer(r, &json) &&
                       sv_invalid(r, HTTP_SEEN ": not the header of a read with the parameter seen");
        else
            is_valid = sv_expect_conditions(r, b, es_buffer_text(&json));
        at = *end == ',' ? end + 1 : NULL;
    }
    es_buffer_release(&json);
    return is_valid;
}

bool sv_print_seen_end(struct http_request *r, char out[ESDB_BOOKMARK_SIZE]) {
    struct es_buffer json = {0};
    struct esdb_bookmark end;
    const bool is_valid =
        decode(fmt_text(sv_header(r, HTTP_SEEN)), &json) && es_condition_end(es_buffer_text(&json), &end, NULL) == 0;

    if (is_valid)
        esdb_bookmark_print(&end, out);
    else if (sv_check_buffer(r, &json))
        sv_invalid(r, HTTP_SEEN ": not the header of one read with the parameter seen");
    es_buffer_release(&json);
    return is_valid;
}

/* ---- a query and a position ---- */

/* The items become the union in `match`. */
static bool select_items(struct http_request *r, const char *items, struct es_buffer *match, struct esdb_query *q) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;

    if (fmt_json_scan(items, strlen(items), &value, &wrong) != FMT_JSON_OK)
        return sv_invalid(r, "fail-if: byte %zu: %s", wrong.offset, wrong.what);
    if (value.at[0] != '[')
        return sv_invalid(r, "fail-if: expected an array, such as [{\"types\":[\"A\"],\"tags\":[\"x\"]}]");

    const char *first = value.at + 1 + strspn(value.at + 1, " \t\r\n");

    if (*first == ']')
        return true;
    es_buffer_printf(match, "{\"$or\":%s}", items);
    if (!sv_check_buffer(r, match))
        return false;
    q->match = es_buffer_text(match);

    struct esdb_error err = {0};
    char *selector;

    if (esdb_selector_write(q, &selector, &err) != 0)
        return sv_invalid(r, "fail-if: %s", err.text);
    free(selector);
    return true;
}

static bool select_streams(struct http_request *r, struct es_buffer *streams, struct esdb_query *q) {
    const char *value;

    for (size_t at = 0; (value = sv_next_parameter(r, "fail-if-stream", &at)) != NULL;) {
        struct esdb_text pattern = fmt_text(value);

        if (pattern.len == 0)
            return sv_invalid(r, "fail-if-stream: the name is empty");
        es_buffer_add(streams, &pattern, sizeof pattern);
        q->stream_count++;
    }
    q->streams = (const void *)streams->at;
    if (q->stream_count == 0)
        q->flags |= ESDB_ALL;
    return sv_check_buffer(r, streams);
}

static bool expect_no_match(struct http_request *r, esdb_batch *b, const struct esdb_query *q) {
    const char *given = sv_parameter(r, "after");
    const bool has_position = given && strcmp(given, "-1") != 0;
    uint64_t after = 0;
    char *condition;

    if (has_position && !sv_number(r, "after", 0, INT64_MAX, &after))
        return false;
    if (!sv_allow_query(r, ESDB_STREAM_READ, q))
        return false;

    uint64_t end_position = has_position ? after + 1 : 0;

    if (!sv_ok(r, esdb_seen_before(r->db, q, end_position, &condition, sv_error())))
        return false;

    bool is_added = sv_expect_conditions(r, b, fmt_text(condition));

    free(condition);
    return is_added;
}

bool sv_expect_fail_if(struct http_request *r, esdb_batch *b) {
    const char *items = sv_parameter(r, "fail-if");
    struct es_buffer match = {0}, streams = {0};
    struct esdb_query q;

    if (!items)
        return true;
    esdb_query_init(&q);
    q.flags = sv_parameter(r, "no-archive") ? ESDB_NO_ARCHIVE : 0;

    bool is_added = select_streams(r, &streams, &q) && select_items(r, items, &match, &q) && expect_no_match(r, b, &q);

    es_buffer_release(&match);
    es_buffer_release(&streams);
    return is_added;
}

/* ---- the answer ---- */

bool sv_screen_appended(struct http_request *r) {
    struct http_appended *a = r->appended;

    if (a->rc == ESDB_ECONFLICT && r->has_seen_system && sv_token(r) && strcmp(a->err.stream_id, ESDB_SEEN_STREAM) == 0)
        snprintf(a->err.text, sizeof a->err.text, "what was read has changed; read again");
    for (size_t i = 0; a->rc == 0 && a->receipt.existed && i < a->receipt.stream_count; i++)
        if (!sv_may(r, ESDB_STREAM_APPEND, a->receipt.streams[i].stream_id))
            return sv_conflict(r, "--source: events with these ids exist in another stream");
    return true;
}
