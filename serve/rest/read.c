/* read.c: GET /streams/NAME and GET /events. The server reads ranges and simple filters itself; for archives and the other
 * options of esdb-read, it runs that. */
#include "serve/rest/read.h"

#include <sys/param.h>

#include "libcore/base/pattern.h"
#include "libcore/ops/range_before_store.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/ops/unix_time_position.h"
#include "libcore/options/value.h"
#include "serve/auth/access.h"
#include "serve/http/server.h"
#include "serve/rest/consistency.h"
#include "serve/rest/seen.h"
#include "serve/rest/stream_tag.h"

#define FIRST_ROOM (32u << 10) /* for a typical stream, without growing */

static const struct es_option own_parameters[] = {
    {0, "follow", NULL, "go on with new events, as JSON lines; implied by Accept: text/event-stream", .flags = ES_REST},
    {0, "hints", NULL, "add the hints and warnings for a person to the header Esdb-Message",
     .flags = ES_REST | ES_BY_TOOL | ES_NOT_FOR_TOOL},
    {0},
};

#define READING                                                                                                        \
    HTTP_ALL(es_read_range_options), HTTP_ALL(es_read_result_options), HTTP_ALL(es_consistency_options), HTTP_FILTERS, \
        HTTP_ALL(es_parse_options), HTTP_TIMES, HTTP_ALL(es_output_options), HTTP_ALL(own_parameters),                 \
        HTTP_ALL(es_tail_follow_options), HTTP_ALL(es_erasure_options), HTTP_ALL(sv_seen_parameters), HTTP_ARGUMENTS

struct reading {
    struct http_query query;
    uint64_t end_version;     /* of one intact stream: nothing follows the event before it; 0: unknown */
    struct esdb_error damage; /* the first, or a failure to upcast; reported after the events that could be read */
    bool has_tag;
};

/* ---- parameters ---- */

static bool parse_bound(struct http_request *r, const char *name, uint64_t *position, uint64_t *epoch_us) {
    const char *text = sv_parameter(r, name);

    return !text || sv_check_value(r, name, es_parse_bound(text, position, epoch_us, sv_error()));
}

bool sv_parse_range(struct http_request *r, struct esdb_query *q) {
    const char *versions = sv_parameter(r, "versions");
    uint64_t to_us = UINT64_MAX;

    if (sv_parameter(r, "first")) {
        if (sv_parameter(r, "limit"))
            return sv_invalid(r, "--first and -n are mutually exclusive");
        q->limit = 1;
    }
    q->step_max = HTTP_STEP_EVENTS;
    if (!parse_bound(r, "to", &q->to_position, &to_us))
        return false;
    q->until_us = MIN(q->until_us, to_us);
    return (!versions || sv_check_value(r, "versions", es_parse_versions(versions, q, sv_error()))) &&
           sv_number(r, "limit", 0, UINT64_MAX, &q->limit);
}

void sv_warn_of_unix_times(struct http_request *r) {
    es_warn_of_unix_time_position(r->db, "from", sv_parameter(r, "from"));
    es_warn_of_unix_time_position(r->db, "to", sv_parameter(r, "to"));
}

/* ---- streams that are named ---- */

/* Returns 0 for a pattern, too. */
static int find_stream(esdb *db, const struct esdb_query *q, struct esdb_text name, struct esdb_error *err) {
    struct esdb_stream_info info;
    struct es_pattern p = {0};
    int rc = es_pattern_init(&p, name, q->flags & ESDB_LITERAL);

    if (rc == 0 && p.literal)
        rc = esdb_stream_info(db, (struct esdb_text){p.text, p.len}, &info, err);
    es_pattern_release(&p);
    return rc;
}

bool sv_check_streams(struct http_request *r, const struct esdb_query *q) {
    struct es_buffer messages = {0};
    int status = 0;

    if (sv_parameter(r, "link")) /* it exists even if its streams do not */
        return true;
    for (size_t i = 0; i < q->stream_count; i++) {
        struct esdb_error err = {0};
        int rc = find_stream(r->db, q, q->streams[i], &err);

        if (rc != 0)
            es_buffer_printf(&messages, "%s%s", status != 0 ? "\n" : "", err.text);
        if (status == 0)
            status = esdb_exit_status(rc);
    }
    if (status != 0 && sv_check_buffer(r, &messages))
        sv_problem(r, sv_status_of(status), status, "%s", messages.chars);
    es_buffer_release(&messages);
    return status == 0;
}

/* ---- reading ---- */

/* Sets the headers that describe the stream, and limits the query to that version. False: the answer is a problem. */
static bool describe(struct http_request *r, struct reading *g) {
    struct esdb_query *q = &g->query.q;
    struct esdb_stream_info info;
    int rc = esdb_stream_info(r->db, q->streams[0], &info, sv_error());

    if (rc != 0) /* of a damaged stream, the cursor still returns what it can */
        return rc == ESDB_ECORRUPT || sv_ok(r, rc);
    if (q->to_version > info.last_version)
        q->to_version = info.last_version;
    g->end_version = q->flags & ESDB_REVERSE ? 0 : q->to_version + 1;
    g->has_tag = true;
    return sv_tag_stream(r, &info, false);
}

void sv_release_reader(struct http_request *r) {
    sv_release_query(r->state);
}

static void finish(struct http_request *r, int rc, const struct esdb_error *err) {
    struct reading *g = r->state;
    const struct esdb_query *q = &g->query.q;

    sv_unpin(r);
    if (rc < 0)
        sv_fail(r, rc, err);
    else if (g->damage.code != 0)
        sv_fail(r, g->damage.code, &g->damage);
    else if (!r->names[0] && (r->listed == 0 || q->stream_count != 1))
        sv_check_streams(r, q);
}

static void read_part(struct http_request *r) {
    struct reading *g = r->state;
    struct esdb_error err = {0};
    struct esdb_event e;
    int rc = 0;

    for (int n = 0; r->out.len < HTTP_PART_SIZE && n < HTTP_STEP_EVENTS && rc == 0; n++) {
        if ((rc = esdb_cursor_next(r->cursor, &e, &err)) != 0)
            break;
        sv_list_event(r, &e);
        if (e.version + 1 == g->end_version)
            rc = ESDB_END;
    }
    bool is_skipped = rc == ESDB_ECORRUPT || (rc == ESDB_EINVALID && g->query.q.flags & ESDB_UPCAST);

    if (is_skipped && g->damage.code == 0)
        g->damage = err;
    if (rc == ESDB_END || (rc < 0 && !is_skipped)) {
        finish(r, rc, &err);
        return;
    }
    if (r->out.len >= HTTP_PART_SIZE)
        sv_stream(r);
    sv_work(r, read_part);
}

static struct es_written_range written_range(const struct http_request *r) {
    return (struct es_written_range){.since = sv_parameter(r, "since"),
                                     .until = sv_parameter(r, "until"),
                                     .may_read_all = sv_may_all(r, ESDB_STREAM_READ)};
}

static enum es_archive_need find_archive_need(const struct http_request *r, const struct esdb_query *q) {
    return sv_parameter(r, "no-archive") ? ES_NEEDS_ONLY_LOG : es_find_archive_need(r->db, q);
}

/* Counts and statistics are left to the tool. */
static bool lacks_events(const struct http_request *r, const struct esdb_query *q, enum es_archive_need need) {
    const struct es_question question =
        es_question_of(q, sv_parameter(r, "seen") ? ES_DECIDES : ES_LISTS, sv_parameter(r, "since"),
                       sv_parameter(r, "from"), sv_parameter(r, "versions"));

    return es_check_missing_events(r->db, q, question, NULL, need == ES_LACKS_NOTHING) != 0;
}

/* Unpacking archives takes too much time and memory for the server's own process. */
static void leave_to_tool(struct http_request *r) {
    sv_release_reader(r);
    free(r->state);
    r->state = NULL;
    sv_exchange(r)->release = NULL;
    sv_read_by_tool(r);
}

/* The cursor reports only what is removed after it was opened, and the headers are made before that. */
static bool is_still_in_log(struct http_request *r, const struct esdb_query *q, uint64_t earlier_end) {
    uint64_t end;

    if (!sv_find_end(r, &end, NULL, NULL))
        return false;
    return end == earlier_end || find_archive_need(r, q) != ES_NEEDS_ARCHIVES ||
           sv_unavailable(r, "events were just archived; try again");
}

static void open_cursor(struct http_request *r) {
    struct reading *g = r->state;
    const struct esdb_query *q = &g->query.q;
    uint64_t end;

    if (!sv_catch_up(r, open_cursor) || !sv_join_link(r, &g->query) || !sv_find_end(r, &end, NULL, NULL))
        return;

    const enum es_archive_need need = find_archive_need(r, q);

    if (need == ES_NEEDS_ARCHIVES) {
        leave_to_tool(r);
        return;
    }
    if (lacks_events(r, q, need) || !sv_put_seen(r, q) || (r->names[0] && !describe(r, g)))
        return;
    sv_warn_of_unix_times(r);
    if (es_check_append_time(r->db, q, written_range(r)) != 0)
        return;
    if (g->has_tag && (r->status == 304 || (r->is_head && !r->audience.is_strict))) {
        sv_stream(r); /* the length is not 0, but unknown */
        return;
    }
    if (!sv_open_cursor(r, q, NULL, 0) || !is_still_in_log(r, q, end))
        return;
    es_buffer_reserve(&r->out, FIRST_ROOM);
    read_part(r);
}

static void read_here(struct http_request *r) {
    struct reading *g = sv_new_state(r, sizeof *g, sv_release_reader);
    struct esdb_query *q = &g->query.q;
    uint64_t from_us = 0;

    if (!sv_parse_query(r, r->names[0], &g->query) || !sv_parse_range(r, q) ||
        !parse_bound(r, "from", &q->from_position, &from_us))
        return;
    q->since_us = MAX(q->since_us, from_us);
    q->flags |= sv_parameter(r, "reverse") ? ESDB_REVERSE : 0;
    if (q->from_position > q->to_position || (sv_parameter(r, "to") && from_us > q->until_us))
        sv_invalid(r, "--from is after --to");
    else
        sv_work(r, open_cursor);
}

static bool has_equal_bounds(const struct http_request *r, const char *lower, const char *upper) {
    const char *first = sv_parameter(r, lower), *last = sv_parameter(r, upper);

    return first && last && strcmp(first, last) == 0 && es_parse_position(last, &(uint64_t){0}, NULL) != 0;
}

/* Only the tool checks whether a range from a day to the same day leaves events out. */
static bool may_exclude_day(const struct http_request *r) {
    return has_equal_bounds(r, "since", "until") || has_equal_bounds(r, "from", "to") ||
           has_equal_bounds(r, "since", "to") || has_equal_bounds(r, "from", "until");
}

/* Likewise whether a comma in a type was meant to separate two. */
static bool may_join_types(const struct http_request *r) {
    const char *type;

    for (size_t at = 0; (type = sv_next_parameter(r, "type", &at)) != NULL;)
        if (strchr(type, ','))
            return true;
    return false;
}

static void begin(struct http_request *r) {
    if (!sv_offer_events(r))
        return;
    if (sv_parameter(r, "follow") || strcmp(r->type, HTTP_EVENT_STREAM) == 0) {
        sv_follow(r);
        return;
    }
    for (const struct es_option *p = es_tail_follow_options; p->help; p++)
        if (p->flags & ES_REST && sv_parameter(r, p->name)) {
            sv_invalid(r, "%s requires follow, or Accept: " HTTP_EVENT_STREAM, p->name);
            return;
        }
    if (sv_tool_parameter(r, false) || may_exclude_day(r) || may_join_types(r))
        sv_read_by_tool(r);
    else
        read_here(r);
}

const struct http_route sv_read_routes[] = {
    {"GET", "/streams/{stream}", "readStream", "Read or follow a stream", "esdb-read --literal", begin,
     .parameters = {READING}, .exposes = HTTP_SEEN, .headers = "If-Match, If-None-Match, Last-Event-ID",
     .gives = HTTP_LINES, .negotiates = true},
    {"GET", "/events", "readEvents", "Read or follow several streams, or all", "esdb-read", begin,
     .parameters = {HTTP_STREAMS, READING}, .exposes = HTTP_SEEN, .headers = "Last-Event-ID", .gives = HTTP_LINES,
     .negotiates = true},
    {0},
};
