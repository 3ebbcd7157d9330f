/* batches.c: what esdb-append needs of a store at an address. See cmd/append/append_remote.c. */
#include <inttypes.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/append_wire.h"
#include "libcore/append/store_clock.h"
#include "libcore/import/archived_ids.h"
#include "serve/auth/access.h"
#include "serve/http/audit.h"
#include "serve/http/bookmarks.h"
#include "serve/rest/append_parameters.h"
#include "serve/rest/seen.h"
#include "serve/wire/run_protocol.h"

/* ---- appending ---- */

static int add_invalid(void *context, uint32_t index, const struct esdb_error *why) {
    struct es_buffer record = {0};

    sv_record_add_number(&record, index);
    sv_record_add_text(&record, fmt_text(why->text));
    sv_packet_add_record(context, BATCH_INVALID, &record);
    return 0;
}

static void add_bookmark(struct http_request *r, uint64_t position) {
    struct esdb_bookmark b;
    char text[ESDB_BOOKMARK_SIZE];

    sv_make_bookmark(r->db, position, &b);
    sv_packet_add(&r->out, BATCH_BOOKMARK, (struct esdb_text){text, esdb_bookmark_print(&b, text)});
}

static void add_warning(void *out, const char *text) {
    sv_packet_add(out, BATCH_WARNING, fmt_text(text));
}

static void answer(struct http_request *r) {
    struct http_appended *a = r->appended;
    struct es_buffer wire = {0};
    char warning[ES_CLOCK_TEXT_SIZE];

    if (!sv_screen_appended(r))
        return;
    sv_log_exit(r, esdb_exit_status(a->rc));
    if (a->rc == 0 && a->receipt.count > 0)
        add_bookmark(r, a->receipt.last_position + 1);
    if (r->has_warned_of_time && es_store_time_is_ahead(a->receipt.epoch_us, warning))
        es_warn_to(add_warning, &r->out, ES_WARN_UNNAMED, "%s", warning); /* the client adds its address and the name */
    if (a->rc == ESDB_EINVALID)
        es_rejected_each(r->db, r->batch, add_invalid, &r->out);
    sv_replace_path(a->err.text, sizeof a->err.text, r->store->path, sv_parameter(r, "address"));
    if (es_answer_encode(0, a->rc, &a->receipt, &a->err, &wire) == 0)
        sv_packet_add(&r->out, BATCH_ANSWER, es_buffer_text(&wire));
    else
        sv_problem(r, 504, ES_EXIT_UNKNOWN, "out of memory");
    es_buffer_release(&wire);
}

/* Checks that the store has the last event that was acknowledged to the client. */
static bool check_history(struct http_request *r) {
    const char *text = sv_parameter(r, "bookmark");
    struct esdb_bookmark b;
    int rc;

    if (!text)
        return true;
    if (!sv_ok(r, esdb_bookmark_parse(fmt_text(text), &b, sv_error())))
        return false;
    rc = esdb_bookmark_check(r->db, &b, sv_error());
    if (rc != ESDB_EHISTORY)
        return sv_ok(r, rc);
    return sv_problem(r, 409, esdb_exit_status(rc),
                      "the event that was written at position %" PRIu64
                      " is missing; the store may have been restored from an older copy",
                      b.position > 0 ? b.position - 1 : 0);
}

/* The conditions are added again, one by one, because decoding has not examined them. */
static bool allow_batch(struct http_request *r, esdb_batch *b) {
    struct es_buffer seen = b->seen;
    bool is_allowed = true;

    b->seen = (struct es_buffer){0};
    b->searched = 0;
    for (uint32_t i = 0; is_allowed && i < es_batch_streams(b); i++) {
        const struct es_batch_stream *stream = es_batch_stream_at(b, i);
        struct esdb_text name = es_batch_name(b, stream);

        is_allowed = sv_may(r, ESDB_STREAM_APPEND, name) ||
                     sv_allow(r, stream->events > 0 ? ESDB_STREAM_APPEND : ESDB_STREAM_READ, name);
    }
    for (uint32_t i = 0; is_allowed && i < esdb_batch_count(b); i++)
        if (es_batch_event_at(b, i)->epoch_us != 0)
            is_allowed = sv_deny(r, "the times of events cannot be set over HTTP");
    is_allowed = is_allowed && sv_expect_conditions(r, b, es_buffer_text(&seen));
    es_buffer_release(&seen);
    return is_allowed;
}

/* A batch that can be abandoned notices the loss of the daemon or the leader by itself. Any other would wait for their return. */
static bool check_node(struct http_request *r) {
    if (!sv_parameter(r, "at-once") || (sv_parameter(r, "abandon") && sv_node_was_just_checked(r)))
        return true;
    return sv_check_node(r);
}

/* Returns whether the archives have settled the batch, which is answered then. */
static bool answer_from_archives(struct http_request *r, unsigned flags) {
    struct http_appended result = {0};

    if (sv_parameter(r, "refuse-archived"))
        result.rc = es_archived_ids_find_once(r->db, r->batch, flags, &result.receipt, &result.err);
    if (result.rc == 0)
        return false;
    result.rc = MIN(result.rc, 0);
    r->appended = &result;
    answer(r);
    r->appended = nullptr;
    return true;
}

static void decode(struct http_request *r) {
    struct es_append_request request = {0};
    struct esdb_error *err = sv_error();
    int rc = esdb_batch_open(&r->batch);

    if (rc == 0)
        rc = es_append_decode(r->body.at, r->body.len, &request, r->batch, err);
    es_buffer_release(&r->body);

    const unsigned of_ids = (request.flags & (ESDB_IDEMPOTENT | ESDB_IDEMPOTENT_ANYWHERE)) |
                            (sv_parameter(r, "by-source") ? ESDB_BY_SOURCE : 0);

    if (sv_ok(r, rc) && allow_batch(r, r->batch) && check_node(r) && check_history(r) &&
        !answer_from_archives(r, of_ids))
        sv_append(r, r->batch,
                  of_ids | (sv_parameter(r, "check") ? HTTP_CHECK_ALL : 0) |
                      (sv_parameter(r, "abandon") ? HTTP_ABANDON : 0),
                  request.timeout_ms < HTTP_WAIT_MAX_MS ? (int)request.timeout_ms : HTTP_WAIT_MAX_MS, answer);
}

/* ---- looking up a cause or a source ---- */

/* Answers with an object that has only the member `key` of the event's metadata, or with null. An event that the client may
 * not see does not exist for it. It may know the fingerprints of what it may append, and of removed events. */
static void find(struct http_request *r) {
    struct esdb_text id = fmt_text(sv_parameter(r, "id")), key = fmt_text(sv_parameter(r, "key")), value;
    bool is_own = strcmp(key.at, ES_SOURCE_KEY) == 0;
    struct esdb_error err = {0};
    esdb_cursor *cursor = NULL;
    struct esdb_event e;
    struct esdb_query q;

    if (sv_parameter(r, "consistent") && !(sv_check_node(r) && sv_confirm(r)))
        return;
    esdb_query_init(&q);
    q.flags = is_own ? ESDB_ALL | ESDB_WITH_SYSTEM : ESDB_ALL;
    q.ids = &id;
    q.id_count = 1;
    int rc = esdb_cursor_open(r->db, &q, &cursor, &err);

    while (rc == 0 && (rc = esdb_cursor_next(cursor, &e, &err)) == 0)
        if (sv_may(r, ESDB_STREAM_READ, e.stream_id) || (is_own && (sv_may(r, ESDB_STREAM_APPEND, e.stream_id) ||
                                                                    fmt_text_is(e.stream_id, FMT_REMOVED_IDS_STREAM))))
            break;
    if (rc == ESDB_END && !is_own)
        rc = sv_find_archived_cause(r, &q, &cursor, &e, &err);
    if (rc < 0) {
        sv_fail(r, rc, &err);
    } else if (rc == 0 && e.metadata.at && fmt_json_member(e.metadata, key, &value)) {
        es_put_object(&r->out, NULL);
        es_put_json(&r->out, key.at, value);
        es_put_end(&r->out);
    } else {
        es_buffer_add_string(&r->out, rc == 0 ? "{}" : "null");
    }
    esdb_cursor_close(cursor);
}

static const struct es_option appending[] = {
    {0, "address", "TEXT", "stands for the store in messages", .flags = ES_REST | ES_REQUIRED},
    {0, "check", NULL, "check events against their schemas, even if these are not enforced", .flags = ES_REST},
    {0, "by-source", NULL, "identify CloudEvents by id and source", .flags = ES_REST},
    {0, "refuse-archived", NULL, "do not append events again whose ids are archived", .flags = ES_REST},
    {0, "at-once", NULL, "503 if this node lacks its daemon or its leader", .flags = ES_REST},
    {0, "abandon", NULL, "if it loses them later, report an unknown outcome without waiting", .flags = ES_REST},
    {0, "bookmark", "BOOKMARK",
     "after the last batch that was acknowledged to the client; 409 if the store has lost it", .flags = ES_REST},
    {0},
};
static const struct es_option finding[] = {
    {0, "id", "EVENT_ID", "of the event", .flags = ES_REST | ES_REQUIRED},
    {0, "key", "KEY", "the member of its metadata", .flags = ES_REST | ES_REQUIRED},
    {0, "consistent", NULL, "in a cluster: with everything that was committed anywhere before now", .flags = ES_REST},
    {0},
};

const struct http_route sv_batch_routes[] = {
    {"POST", "/tools/esdb-append/batch", NULL, "For the tools: append a frame", "esdb-append", decode, HTTP_WORKER,
     .collects_body = true, .parameters = {HTTP_ALL(appending)}, .never_warns = true, .takes = SV_PACKETS_TYPE,
     .gives = SV_PACKETS_TYPE},
    {"GET", "/tools/esdb-append/metadata", NULL, "For the tools: look up a cause or a source", "look-up", find,
     HTTP_WORKER, .parameters = {HTTP_ALL(finding)}, .never_warns = true, .gives = HTTP_JSON},
    {0},
};
