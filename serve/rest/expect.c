/* expect.c: see expect.h. */
#include "serve/rest/expect.h"

#include <inttypes.h>

#include "format/system_streams.h"
#include "libcore/options/value.h"
#include "serve/auth/access.h"
#include "serve/auth/rules.h"

static bool add(struct http_request *r, struct http_expected *x, struct esdb_text stream, int64_t expected) {
    if (!stream.at)
        stream = fmt_text(r->names[0]);
    else if (!sv_may(r, sv_route_action(r->route), stream) && !sv_allow(r, ESDB_STREAM_READ, stream))
        return false; /* a conflict would reveal its version */
    for (size_t i = 0; i < x->count; i++)
        if (fmt_text_equal(x->list[i].stream_id, stream))
            return sv_invalid(r, "the expected version of a stream is given twice");
    x->list = sv_grow(x->list, (x->count + 1) * sizeof *x->list);
    x->list[x->count++] = (struct esdb_import_expectation){stream, expected};
    return true;
}

static bool parse_match(struct http_request *r, const char *value, struct http_bookmark *out) {
    return sv_parse_tag(value, out) ||
           sv_invalid(r, "If-Match must be one ETag of the stream, a version such as \"4\", or *");
}

static bool add_match(struct http_request *r, struct http_expected *x, const char *value) {
    if (strcmp(value, "*") == 0)
        return add(r, x, fmt_text(NULL), ESDB_EXISTS);
    return parse_match(r, value, &x->match) && add(r, x, fmt_text(NULL), (int64_t)x->match.number);
}

bool sv_parse_expected(struct http_request *r, struct http_expected *out) {
    const char *match = sv_header(r, "If-Match"), *none = sv_header(r, "If-None-Match"), *value;
    struct esdb_import_expectation one;

    if (none && strcmp(none, "*") != 0)
        return sv_invalid(r, "If-None-Match must be *");
    if ((match && !add_match(r, out, match)) || (none && !add(r, out, fmt_text(NULL), ESDB_NO_STREAM)))
        return false;
    for (size_t at = 0; (value = sv_next_parameter(r, "expect", &at)) != NULL;)
        if (!sv_check_value(r, "expect", es_parse_expectation(value, &one, sv_error())) ||
            !add(r, out, one.stream_id, one.expected))
            return false;
    return true;
}

bool sv_check_match(struct http_request *r, const struct http_bookmark *m) {
    int rc = ESDB_EHISTORY;

    if (m->form == HTTP_BARE_NUMBER)
        return true;
    if (m->form == HTTP_RELEASED)
        rc = sv_check_released_tag(r->db, r->names[0], m->number, &m->released);
    else if (m->stream == sv_name_hash(r->names[0]))
        rc = esdb_bookmark_check(r->db, &m->bookmark, sv_error());
    if (rc == ESDB_EHISTORY)
        return sv_problem(r, 412, ES_EXIT_CONFLICT,
                          "%s: If-Match is of another stream, of another store, or another history of this one",
                          r->names[0]);
    return sv_ok(r, rc);
}

/* A deletion leaves the version as it is, but is an event in "$meta:STREAM". If it has happened already, the batch gets an
 * expectation that fails, so that a repeated append still finds its receipt. */
bool sv_expect_undeleted(struct http_request *r, const struct http_bookmark *m, esdb_batch *b) {
    struct esdb_stream_info info;
    int64_t expected = ESDB_NO_STREAM;
    char name[FMT_NAME_ROOM];

    if (m->form == HTTP_BARE_NUMBER || strlen(FMT_META_PREFIX) + strlen(r->names[0]) >= sizeof name)
        return true;
    struct esdb_text stream = fmt_text(r->names[0]), meta = fmt_name_join(name, FMT_META_PREFIX, stream);
    int rc = esdb_stream_info(r->db, meta, &info, sv_error());

    if (rc != 0 && rc != ESDB_ENOTFOUND)
        return sv_ok(r, rc);
    if (rc == 0) {
        expected = (int64_t)info.last_version;
        if (esdb_stream_info(r->db, stream, &info, NULL) == ESDB_ENOTFOUND)
            expected = ESDB_NO_STREAM;
    }
    return sv_ok(r, esdb_batch_expect(b, meta, expected, sv_error()));
}

bool sv_check_read_match(struct http_request *r, int64_t version) {
    const char *value = sv_header(r, "If-Match");
    struct http_bookmark m;

    if (!value)
        return true;
    if (version < 0)
        return sv_problem(r, 412, ES_EXIT_CONFLICT, "%s: If-Match expects a stream, but there is none", r->names[0]);
    if (strcmp(value, "*") == 0)
        return true;
    if (!parse_match(r, value, &m) || !sv_check_match(r, &m))
        return false;
    return m.number == (uint64_t)version ||
           sv_problem(r, 412, ES_EXIT_CONFLICT, "%s: expected version %" PRIu64 ", found %" PRId64, r->names[0],
                      m.number, version);
}

bool sv_expected_version(struct http_request *r, int64_t *out) {
    struct http_expected x = {0};
    bool is_valid = sv_parse_expected(r, &x);

    if (is_valid && (x.count > 1 || (x.count == 1 && x.list->stream_id.at != r->names[0])))
        is_valid = sv_invalid(r, "--expect: only the version of the stream itself can be expected");
    *out = x.count > 0 ? x.list->expected : ESDB_ANY;
    free(x.list);
    return is_valid && sv_check_match(r, &x.match);
}
