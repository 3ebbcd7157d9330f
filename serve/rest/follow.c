/* follow.c: following events, as server-sent events or as JSON lines.
 *
 * A follower has a cursor only while it has events to send. In between it is a bookmark, which waits in the event loop.
 * The id of a server-sent event is the bookmark after it (bookmarks.h).
 *
 * An EventSource repeats its request with the last id whenever an answer ends. Only status 204 stops it (HTML, section 9.2.3), so
 * that is the answer if nothing is left of the range. A limit would count anew and until-end would find a later end, so
 * its ids say what is left of both. */
#include <inttypes.h>
#include <sys/param.h>

#include "libcore/ops/reader_checks.h"
#include "libcore/query/hidden.h"
#include "libcore/query/interest.h"
#include "serve/auth/sources.h"
#include "serve/http/bookmarks.h"
#include "serve/http/server.h"
#include "serve/rest/consistency.h"
#include "serve/rest/read.h"

#define HEARTBEAT_S 10

struct follower {
    struct http_query query; /* from_position and limit advance */
    struct es_from from;
    struct http_bookmark resumed; /* Last-Event-ID */
    bool resumes, is_sse, until_end;
    struct esdb_bookmark at; /* while it has no cursor */
    uint64_t lines;          /* UINT64_MAX: not given */
    struct es_followed_link link;
    char id_suffix[24];    /* names the link; "": none */
    uint64_t request;      /* its hash, if ids carry its bounds; otherwise 0 */
    uint64_t heartbeat_ms; /* 0: none */
    uint64_t next_heartbeat_ms;
};

/* ---- sending ---- */

/* Without the end of its line. */
static void put_id(struct http_request *r) {
    const struct follower *f = r->state;
    struct esdb_bookmark b;

    esdb_cursor_bookmark(r->cursor, &b);
    es_buffer_add_string(&r->out, "id: ");
    if (es_buffer_reserve(&r->out, HTTP_BOOKMARK_ROOM) == 0)
        r->out.len += sv_print_id(r->out.chars + r->out.len, &b);
    if (f->id_suffix[0])
        es_buffer_add_string(&r->out, f->id_suffix);
    if (f->request == 0)
        return;
    es_buffer_printf(&r->out, "!%" PRIx64, f->request);
    if (f->query.q.limit != UINT64_MAX)
        es_buffer_printf(&r->out, "n%" PRIx64, f->query.q.limit);
    if (f->until_end)
        es_buffer_printf(&r->out, "t%" PRIx64, f->query.q.to_position);
}

static uint64_t request_hash(const struct http_request *r) {
    const char *target = sv_exchange(r)->raw_target;

    return (uint32_t)sv_hash(HTTP_HASH_START, target, strlen(target)) | 1;
}

/* Tells it from a script that repeats its request in order to get the next page (Fetch, HTTP-network-or-cache fetch, no-store). */
static bool is_event_source(const struct http_request *r) {
    const char *caching = sv_header(r, "Cache-Control");

    return caching && strcasestr(caching, "no-cache");
}

static void put_heartbeat(struct http_request *r) {
    struct follower *f = r->state;

    es_buffer_add_string(&r->out, f->is_sse ? "event: heartbeat\ndata: " : "");
    es_put_object(&r->out, NULL);
    es_put_bool(&r->out, "heartbeat", true);
    es_put_number(&r->out, "position", f->query.q.from_position);
    es_put_number(&r->out, "epoch_us", es_clock_us());
    es_buffer_add_string(&r->out, f->is_sse ? "}\n\n" : "}\n");
    f->next_heartbeat_ms = es_monotonic_ms() + f->heartbeat_ms;
}

/* With a comment, or an empty line. */
static uint64_t keep_alive(struct http_request *r) {
    const struct follower *f = r->state;

    return sv_keep_alive(r, fmt_text(f->is_sse ? ":\n\n" : "\n"), HTTP_KEEP_ALIVE_MS);
}

/* What a follower has missed is gone. */
static void fail(struct http_request *r, int rc, const struct esdb_error *err) {
    if (rc == ESDB_EINCOMPLETE)
        sv_problem(r, 410, ES_EXIT_INCOMPLETE, "%s", err->text);
    else
        sv_fail(r, rc, err);
}

/* Returns the only stream of a query, if it is named without escapes. Otherwise the text is absent. */
static struct esdb_text only_stream(const struct esdb_query *q) {
    if (q->stream_count != 1 || q->flags & ESDB_REGEX)
        return fmt_text(NULL);
    for (size_t i = 0; i < q->streams[0].len && !(q->flags & ESDB_LITERAL); i++)
        if (strchr("*?\\", q->streams[0].at[i]))
            return fmt_text(NULL);
    return q->streams[0];
}

static void send_events(struct http_request *r);

static void wait_for_more(struct http_request *r) {
    struct follower *f = r->state;
    const struct esdb_query *q = &f->query.q;
    const struct esdb_text stream = only_stream(q);
    const struct es_interest interest = es_cursor_interest(r->cursor);
    uint64_t now = es_monotonic_ms(), due_ms;

    if (f->heartbeat_ms > 0 && now >= f->next_heartbeat_ms)
        put_heartbeat(r);
    due_ms = keep_alive(r);
    if (f->heartbeat_ms > 0 && f->next_heartbeat_ms < due_ms)
        due_ms = f->next_heartbeat_ms;
    if (stream.at)
        sv_await(r, stream, q->from_position, (int)(due_ms - now), send_events);
    else
        sv_await_interest(r, &interest, q->from_position, (int)(due_ms - now), send_events);
}

/* At the end of the range, or at the limit. */
static void finish(struct http_request *r) {
    const struct follower *f = r->state;

    if (f->is_sse && f->resumes && r->listed == 0 && !sv_exchange(r)->has_begun) {
        r->status = 204;
        es_buffer_clear(&r->out);
        return;
    }
    sv_stream(r);
    if (f->heartbeat_ms > 0)
        put_heartbeat(r);
    if (f->is_sse && r->listed == 0 && sv_exchange(r)->has_begun) { /* so that the search is not repeated */
        put_id(r);
        es_buffer_add_string(&r->out, "\n\n");
    }
}

/* At the current end of the log. */
static void caught_up(struct http_request *r) {
    struct follower *f = r->state;
    struct esdb_error err = {0};
    struct esdb_bookmark b;
    int rc;

    esdb_cursor_bookmark(r->cursor, &b);
    f->query.q.from_position = b.position;
    f->at.checked = b.checked;
    if (b.history[0]) /* a position after the end of the store has none yet, so the earlier bookmark remains in force */
        f->at = b;
    rc = f->until_end ? ESDB_ENOTFOUND : esdb_cursor_wait(r->cursor, 0, &err);
    if (rc >= 0)
        rc = es_followed_link_check(&f->link, r->db, &err);
    if (rc == ESDB_ENOTFOUND || f->query.q.from_position > f->query.q.to_position) {
        finish(r);
    } else if (rc < 0) {
        fail(r, rc, &err);
    } else {
        sv_stream(r);
        wait_for_more(r);
    }
    sv_unpin(r);
}

/* Every report ends the answer: clients reconnect by themselves, and must not get an id that lies beyond it. One that can do
 * without what is missing finds that id in the problem. */
static void report(struct http_request *r, int rc, const struct esdb_error *err) {
    const struct follower *f = r->state;
    struct esdb_bookmark after;
    char id[HTTP_BOOKMARK_ROOM];

    if (rc == ESDB_EINCOMPLETE || rc == ESDB_ESELECT || rc == ESDB_EINVALID) {
        esdb_cursor_bookmark(r->cursor, &after);
        sv_print_id(id, &after);
        es_put_formatted(&r->members, "next_event_id", "%s%s", id, f->id_suffix);
    }
    fail(r, rc, err);
}

static void send_events(struct http_request *r) {
    struct follower *f = r->state;
    struct esdb_query *q = &f->query.q;
    struct esdb_error err = {0};
    struct esdb_event e;
    int rc = 0;

    if (!r->cursor && !sv_open_cursor(r, q, &f->at, 0))
        return;
    while (!r->stopping && r->out.len < HTTP_PART_SIZE && (rc = esdb_cursor_next(r->cursor, &e, &err)) == 0 &&
           !sv_must_stop(r)) {
        q->limit -= q->limit != UINT64_MAX;
        if (f->is_sse) {
            put_id(r);
            es_buffer_add_string(&r->out, "\ndata: ");
        }
        sv_list_event(r, &e);
        if (f->is_sse)
            es_buffer_add_string(&r->out, "\n");
    }
    if (rc >= 0 && sv_must_stop(r)) /* not even a heartbeat may lead past the doubt */
        return;
    if (rc < 0) {
        report(r, rc, &err);
    } else if (r->stopping) {
        sv_unavailable(r, "the server is shutting down");
    } else if (rc == ESDB_END) {
        caught_up(r);
    } else {
        sv_stream(r);
        keep_alive(r);
        sv_work(r, send_events);
    }
}

/* ---- where to begin ---- */

/* The cursor would wait for a position that this node of a cluster lacks, and then not know its history. */
static bool check_last_id(struct http_request *r, uint64_t end) {
    const struct http_bookmark *m = &((struct follower *)r->state)->resumed;

    if (m->number > end && !sv_ok(r, esdb_bookmark_check(r->db, &m->bookmark, sv_error())))
        return false;
    if (m->number > end && m->form != HTTP_BARE_NUMBER)
        return sv_unavailable(r, "this node has not reached position %" PRIu64 " yet", m->number);
    int rc = m->form == HTTP_RELEASED ? sv_check_released_id(r->db, m->number, &m->released, sv_error()) : 0;

    if (rc == ESDB_EHISTORY)
        return sv_problem(r, 409, esdb_exit_status(rc),
                          "Last-Event-ID: position %" PRIu64 " is of another store, or another history of this one",
                          m->number);
    return sv_ok(r, rc);
}

/* Finds out which link is followed, if any. False: the answer is a problem. */
static bool take_link(struct http_request *r) {
    struct follower *f = r->state;
    struct esdb_error err;
    int rc;

    if (!sv_join_link(r, &f->query))
        return false;
    f->link = es_followed_link_of(sv_parameter(r, "link"), f->query.link);
    if (f->query.link)
        snprintf(f->id_suffix, sizeof f->id_suffix, ".%" PRIx64, f->link.created_us);
    rc = es_link_check_reader(f->query.link, f->resumed.link_us, &err);
    if (rc != 0)
        return sv_problem(r, 410, esdb_exit_status(rc), "Last-Event-ID: %s", err.text);
    if (err.text[0])
        es_warn(ES_WARN_SAVED_STATE, "Last-Event-ID: %s", err.text);
    return true;
}

/* The first id lets a client that has received no event yet reconnect without a gap. */
static void start_sending(struct http_request *r) {
    struct follower *f = r->state;
    const struct esdb_bookmark *from = f->resumes ? &f->resumed.bookmark : NULL;

    if (!f->resumes)
        sv_warn_of_unix_times(r);
    f->query.q.flags |= ES_STOPS_BEFORE_DOUBT;
    if (!sv_open_cursor(r, &f->query.q, from, 0))
        return;
    if (f->is_sse) {
        put_id(r);
        es_buffer_add_string(&r->out, "\n\n");
    }
    sv_set_header(r, "X-Accel-Buffering", "no");
    r->has_bookmark = true;
    send_events(r);
}

/* Moves from_position back over the last matching events. */
static void search_back(struct http_request *r) {
    struct follower *f = r->state;
    struct esdb_event e;
    int rc = 0;

    for (int n = 0; n < HTTP_STEP_EVENTS && (rc = esdb_cursor_next(r->cursor, &e, sv_error())) == 0; n++)
        f->query.q.from_position = e.position;
    if (rc == 0 || rc == ESDB_PAUSED) {
        sv_work(r, search_back);
        return;
    }
    sv_unpin(r);
    if (rc > 0 || sv_ok(r, rc))
        start_sending(r);
}

static void begin_search(struct http_request *r, uint64_t end) {
    struct follower *f = r->state;
    struct esdb_query back = f->query.q;

    back.flags |= ESDB_REVERSE | ES_OMITS_SILENTLY;
    back.from_position = f->query.start;
    back.to_position = back.to_position < end ? back.to_position : end - 1;
    back.limit = f->lines;
    f->query.q.from_position = end;
    /* It only looks for a place to begin. What follows that is reported on the way forward. */
    if (sv_open_cursor(r, &back, NULL, ESDB_IGNORE_REMOVALS | ESDB_IGNORE_FAILED_SELECT))
        search_back(r);
}

/* A follower lists events. Without a start that the client has named, it asks about what is left. False: the answer is a problem. */
static bool check_start(struct http_request *r) {
    const struct follower *f = r->state;
    struct esdb_query range = f->query.q;
    struct es_question question = es_question_of(&range, ES_LISTS, NULL, NULL, sv_parameter(r, "versions"));

    range.since_us = MAX(range.since_us, f->from.epoch_us);
    if (f->lines != UINT64_MAX) {
        range.flags |= ESDB_REVERSE;
        range.limit = f->lines;
    } else if (f->from.epoch_us == 0) {
        range.from_position = MAX(range.from_position, f->from.position);
    }
    if (range.since_us > 0 || (f->from.is_position && f->from.position > 0))
        question.start = ES_STARTS_LATER;
    else if (f->from.is_position)
        question.start = ES_STARTS_AT_ZERO;
    return es_check_missing_events(r->db, &range, question, NULL, false) == 0;
}

/* A client that may not read what archives would add can still follow as long as it needs none. False: the answer is a problem. */
static bool include_archives(struct http_request *r, struct esdb_query *q) {
    if (sv_parameter(r, "no-archive"))
        return true;
    if (sv_may_read_archives(r))
        q->flags |= ESDB_WITH_ARCHIVES;
    else if (es_read_needs_archives(r->db, q))
        return sv_problem(r, 403, ES_EXIT_DENIED, "%s", ES_ARCHIVES_DENIED);
    return true;
}

static void find_start(struct http_request *r) {
    struct follower *f = r->state;
    struct esdb_query *q = &f->query.q;
    uint64_t end;

    if (!sv_catch_up(r, find_start))
        return;
    if (!sv_find_end(r, &end, NULL, NULL) || !take_link(r) || (f->resumes && !check_last_id(r, end)) ||
        (f->until_end && !sv_check_streams(r, q)))
        return;
    if (!f->resumes && !check_start(r))
        return;
    if (f->until_end && end == 0)
        q->limit = 0;
    else if (f->until_end && end <= q->to_position)
        q->to_position = end - 1;
    if (f->resumes)
        q->from_position = f->resumed.number;
    else if (f->from.position == ESDB_FROM_END)
        q->from_position = end;
    else if (!sv_ok(r, es_find_from(r->db, &f->from, &q->from_position, sv_error())))
        return;
    if (q->from_position < f->query.start)
        q->from_position = f->query.start;
    if (!include_archives(r, q))
        return;
    if (!f->resumes && f->lines != UINT64_MAX && end > 0)
        begin_search(r, end);
    else
        start_sending(r);
}

static bool parse(struct http_request *r, struct follower *f) {
    const char *id = sv_header(r, "Last-Event-ID"), *heartbeat = sv_parameter(r, "heartbeat");
    const char *refused = sv_parameter(r, "seen") ? "seen" : sv_tool_parameter(r, true);
    uint64_t seconds = heartbeat ? HEARTBEAT_S : 0;

    if (sv_parameter(r, "reverse"))
        refused = "reverse";
    if (sv_header(r, "If-Match"))
        refused = "If-Match";
    if (refused)
        return sv_invalid(r, "%s cannot be used when following", refused);
    if (sv_parameter(r, "lines") && sv_parameter(r, "from"))
        return sv_invalid(r, "-n and --from are mutually exclusive");
    f->resumes = id && *id;
    if (f->resumes && !sv_parse_id(id, &f->resumed))
        return sv_invalid(r, "Last-Event-ID: not the id of an event of this server");
    if (heartbeat && *heartbeat && !sv_number(r, "heartbeat", 1, 86400, &seconds))
        return false;
    f->heartbeat_ms = 1000 * seconds;
    f->until_end = sv_parameter(r, "until-end");
    f->lines = UINT64_MAX;
    return sv_parse_query(r, r->names[0], &f->query) && sv_parse_range(r, &f->query.q) && sv_parse_from(r, &f->from) &&
           sv_number(r, "lines", 0, UINT64_MAX - 1, &f->lines);
}

void sv_follow(struct http_request *r) {
    struct follower *f = sv_new_state(r, sizeof *f, sv_release_reader);
    struct esdb_query *q = &f->query.q;

    r->audience.follows = true;
    f->is_sse = strcmp(r->type, HTTP_EVENT_STREAM) == 0;
    if (!parse(r, f))
        return;
    bool repeats = f->is_sse && f->resumed.request == request_hash(r);

    if (repeats && f->resumed.left < q->limit)
        q->limit = f->resumed.left;
    if (repeats && f->resumed.last < q->to_position)
        q->to_position = f->resumed.last;
    if (f->is_sse && is_event_source(r) && (f->until_end || q->limit != UINT64_MAX))
        f->request = request_hash(r);
    if (repeats && q->limit == 0)
        r->status = 204;
    else if (sv_admit_follower(r))
        sv_work(r, find_start);
}
