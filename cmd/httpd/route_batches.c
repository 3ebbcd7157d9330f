/* route_batches.c: what esdb-append needs of a store at an address. See cmd/append/append_remote.c. */
#include <inttypes.h>

#include "cmd/httpd/http_seen.h"
#include "cmd/httpd/http_server.h"
#include "cmd/remote/served.h"
#include "format/json_path.h"
#include "libcore/append/append_wire.h"
#include "libcore/import/rejected.h"
#include "libcore/import/remote_store.h"

#define TIMEOUT_MAX_MS HTTP_WAIT_MAX_MS

struct submission {
    esdb_batch *batch;
    bool has_seen_system; /* see cmd_http_expect_seen() */
};

/* ---- grants ---- */

/* The progress of --resume NAME is in a system stream, for which the grant of the stream NAME counts. */
static struct esdb_text granted_as(struct esdb_text stream) {
    const size_t prefix = strlen(ES_RESUME_PREFIX);

    return stream.len > prefix && memcmp(stream.at, ES_RESUME_PREFIX, prefix) == 0
               ? (struct esdb_text){stream.at + prefix, stream.len - prefix}
               : stream;
}

static bool allow_stream(struct http_request *r, struct esdb_text name, bool has_events) {
    return cmd_http_may(r, ESDB_STREAM_APPEND, granted_as(name)) ||
           cmd_http_allow(r, has_events ? ESDB_STREAM_APPEND : ESDB_STREAM_READ, name);
}

/* ---- appending ---- */

static void release(struct http_request *r) {
    struct submission *s = r->state;

    esdb_batch_close(s->batch);
    free(s);
}

static int add_invalid(void *context, uint32_t index, const struct esdb_error *why) {
    struct http_buffer record = {0};

    cmd_record_add_number(&record, index);
    cmd_record_add_text(&record, cmd_text(why->text));
    cmd_packet_add(context, BATCH_INVALID, cmd_text_of(&record));
    cmd_http_release_buffer(&record);
    return 0;
}

static void answer(struct http_request *r) {
    const struct submission *s = r->state;
    struct http_appended *a = r->appended;
    struct es_buffer wire = {0};

    for (size_t i = 0; a->rc == 0 && i < a->receipt.stream_count; i++)
        if (a->receipt.existed && !cmd_http_may(r, ESDB_STREAM_APPEND, granted_as(a->receipt.streams[i].stream_id))) {
            cmd_http_problem(r, 409, 3, "--source: events with these ids exist in another stream");
            return;
        }
    if (a->rc == ESDB_EINVALID)
        es_rejected_each(r->db, s->batch, add_invalid, &r->out);
    if (a->rc == ESDB_ECONFLICT && s->has_seen_system && *cmd_http_client(r) &&
        strcmp(a->err.stream_id, ESDB_SEEN_STREAM) == 0)
        snprintf(a->err.text, sizeof a->err.text, HTTP_SEEN_CONFLICT);
    cmd_replace_path(a->err.text, sizeof a->err.text, r->store->path, cmd_http_parameter(r, "address"));
    if (es_answer_encode(0, a->rc, &a->receipt, &a->err, &wire) == 0)
        cmd_packet_add(&r->out, BATCH_ANSWER, (struct esdb_text){(char *)wire.at, wire.len});
    else
        cmd_http_problem(r, 504, 10, "out of memory");
    es_buffer_release(&wire);
}

static bool allow_event(struct http_request *r, const esdb_batch *b, uint32_t i) {
    const struct es_batch_event *e = es_batch_event_at(b, i);

    if (es_batch_name(b, es_batch_stream_at(b, e->stream)).at[0] == '$' && !es_resume_is_record(b, i))
        return cmd_http_problem(r, 403, 7, "only progress records can be appended to a system stream");
    if (e->epoch_us == 0)
        return true;
    return cmd_http_allow(r, ESDB_STORE_IMPORT, cmd_text("")) &&
           (!es_event_time_is_ahead(e->epoch_us) || cmd_http_problem(r, 400, 8, "epoch_us " ES_EVENT_TIME_AHEAD));
}

/* In a restored store, the client's last event is missing, or newer events have taken its position. A node of a cluster may
 * not have it yet. */
static bool check_history(struct http_request *r) {
    uint64_t position = 0, epoch_us = 0, end, later = UINT64_MAX;
    struct esdb_error err = {0};
    int rc;

    if (!cmd_http_number(r, "after", 0, INT64_MAX, &position) ||
        !cmd_http_number(r, "after-time", 1, INT64_MAX, &epoch_us))
        return false;
    if (epoch_us == 0)
        return true;
    if ((rc = esdb_end_position(r->db, &end, &err)) == 0)
        rc = end > position ? esdb_position_at(r->db, epoch_us + 1, &later, &err)
                            : esdb_history_check(r->db, position + 1, NULL, &err);
    if (rc != 0 && rc != ESDB_EHISTORY)
        return cmd_http_fail(r, rc, &err);
    return (rc == 0 && later > position) ||
           cmd_http_problem(r, 409, esdb_exit_status(ESDB_EHISTORY),
                            "the event that was written at position %" PRIu64
                            " is missing; the store may have been restored from an older copy",
                            position);
}

/* The conditions are added again, one by one, because decoding has not examined them. */
static bool allow_batch(struct http_request *r, struct submission *s) {
    esdb_batch *b = s->batch;
    struct es_buffer seen = b->seen;
    bool is_allowed = true;

    b->seen = (struct es_buffer){0};
    b->searched = 0;
    for (uint32_t i = 0; is_allowed && i < es_batch_streams(b); i++) {
        const struct es_batch_stream *stream = es_batch_stream_at(b, i);

        is_allowed = allow_stream(r, es_batch_name(b, stream), stream->events > 0);
    }
    for (uint32_t i = 0; is_allowed && i < esdb_batch_count(b); i++)
        is_allowed = allow_event(r, b, i);
    is_allowed = is_allowed &&
                 cmd_http_expect_conditions(r, b, (struct esdb_text){(char *)seen.at, seen.len}, &s->has_seen_system);
    es_buffer_release(&seen);
    return is_allowed;
}

static void decode(struct http_request *r) {
    struct submission *s = r->state = cmd_alloc(sizeof *s);
    struct es_append_request request;
    struct esdb_error err = {0};
    int rc = esdb_batch_open(&s->batch);

    r->release = release;
    if (rc == 0)
        rc = es_append_decode((unsigned char *)r->body.at, r->body.len, &request, s->batch, &err);
    cmd_http_release_buffer(&r->body);
    if (rc != 0)
        cmd_http_fail(r, rc, &err);
    else if (allow_batch(r, s) && check_history(r))
        cmd_http_append(r, s->batch,
                        (request.flags & (ESDB_IDEMPOTENT | ESDB_IDEMPOTENT_ANYWHERE)) |
                            (cmd_http_parameter(r, "by-source") ? ESDB_BY_SOURCE : 0) |
                            (cmd_http_parameter(r, "check") ? HTTP_CHECK_ALL : 0),
                        request.timeout_ms < TIMEOUT_MAX_MS ? (int)request.timeout_ms : TIMEOUT_MAX_MS, answer);
}

static void receive(struct http_request *r) {
    cmd_http_work(r, decode);
}

static void begin_append(struct http_request *r) {
    cmd_http_read_body(r, receive);
}

/* ---- looking up ---- */

static bool catch_up(struct http_request *r) {
    struct esdb_error err = {0};
    int rc = cmd_http_parameter(r, "consistent") ? esdb_confirm(r->db, HTTP_LOCK_MS, &err) : 0;

    return rc == 0 || cmd_http_fail(r, rc, &err);
}

/* Answers with an object that has only the member `key` of the event's metadata, or with null. An event that the client may
 * not see does not exist for it. It may know the fingerprints of what it may append. */
static void find(struct http_request *r) {
    struct esdb_text id = cmd_text(cmd_http_parameter(r, "id")), key = cmd_text(cmd_http_parameter(r, "key")), value;
    bool is_own = strcmp(key.at, ES_SOURCE_KEY) == 0;
    struct esdb_error err = {0};
    esdb_cursor *cursor = NULL;
    struct esdb_event e;
    struct esdb_query q;
    int rc;

    if (!catch_up(r))
        return;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.ids = &id;
    q.id_count = 1;
    rc = esdb_cursor_open(r->db, &q, &cursor, &err);
    while (rc == 0 && (rc = esdb_cursor_next(cursor, &e, &err)) == 0)
        if (cmd_http_may(r, ESDB_STREAM_READ, e.stream_id) ||
            (is_own && cmd_http_may(r, ESDB_STREAM_APPEND, e.stream_id)))
            break;
    if (rc < 0) {
        cmd_http_fail(r, rc, &err);
    } else if (rc == 0 && e.metadata.at && fmt_json_member(e.metadata, key, &value)) {
        cmd_http_text(&r->out, "{");
        cmd_http_string(&r->out, key);
        cmd_http_printf(&r->out, ":%.*s}", (int)value.len, value.at);
    } else {
        cmd_http_text(&r->out, rc == 0 ? "{}" : "null");
    }
    esdb_cursor_close(cursor);
}

static void begin_lookup(struct http_request *r) {
    cmd_http_work(r, find);
}

/* The body is the name of an import. Answers with a record of the numbers in struct es_resume. */
static void load_progress(struct http_request *r) {
    struct esdb_text name = cmd_text_of(&r->body);
    char text[ES_RESUME_NAME_MAX + 1];
    struct esdb_error err = {0};
    struct es_resume progress;
    int rc;

    if (name.len == 0 || name.len > ES_RESUME_NAME_MAX || memchr(name.at, '\0', name.len)) {
        cmd_http_invalid(r, "the body is not the name of an import");
        return;
    }
    snprintf(text, sizeof text, "%.*s", (int)name.len, name.at);
    es_resume_init(&progress, text);
    if (!cmd_http_may(r, ESDB_STREAM_APPEND, name)) {
        cmd_http_problem(r, 403, 7, "--resume %s needs stream/append on %s", text, text);
        return;
    }
    if (!catch_up(r))
        return;
    if ((rc = es_resume_load(r->db, &progress, &err)) != 0) {
        cmd_http_fail(r, rc, &err);
        return;
    }
    cmd_record_add_number(&r->out, (uint64_t)progress.version);
    cmd_record_add_number(&r->out, progress.bytes);
    cmd_record_add_number(&r->out, progress.has_sum);
    cmd_record_add_number(&r->out, progress.sum);
}

static void receive_name(struct http_request *r) {
    cmd_http_work(r, load_progress);
}

static void begin_progress(struct http_request *r) {
    cmd_http_read_body(r, receive_name);
}

/* Answers with a record of the newest event's time, or of 0. */
static void find_time(struct http_request *r) {
    uint64_t epoch_us;

    if (catch_up(r))
        cmd_record_add_number(&r->out, es_newest_time(r->db, &epoch_us) ? epoch_us : 0);
}

static void begin_time(struct http_request *r) {
    cmd_http_work(r, find_time);
}

static const struct http_parameter appending[] = {
    {"address", "TEXT", "stands for the store in messages", HTTP_REQUIRED},
    {"check", NULL, "check events against their schemas, even if these are not enforced", 0},
    {"by-source", NULL, "identify CloudEvents by id and source", 0},
    {"after", "POSITION", "of the last event that was acknowledged to the client", 0},
    {"after-time", "N", "its epoch_us; 409 if the store has lost that event", 0},
    {0},
};
static const struct http_parameter finding[] = {
    {"id", "EVENT_ID", "of the event", HTTP_REQUIRED},
    {"key", "KEY", "the member of its metadata", HTTP_REQUIRED},
    {0},
};
static const struct http_parameter fresh[] = {
    {"consistent", NULL, "in a cluster: with everything that was committed anywhere before now", 0},
    {0},
};

const struct http_route cmd_http_batch_routes[] = {
    {"POST", "/tools/esdb-append/batch", NULL, "For the tools: append a frame", ESDB_STREAM_APPEND, HTTP_ON_BODY,
     begin_append, .parameters = {appending}, .takes = CMD_PACKETS_TYPE, .gives = CMD_PACKETS_TYPE},
    {"GET", "/tools/esdb-append/metadata", NULL, "For the tools: look up a cause or a source", ESDB_STREAM_READ,
     HTTP_ON_BODY, begin_lookup, .parameters = {finding, fresh}, .gives = HTTP_JSON},
    {"POST", "/tools/esdb-append/progress", NULL, "For the tools: look up where an import continues",
     ESDB_STREAM_APPEND, HTTP_ON_BODY, begin_progress, .parameters = {fresh}, .takes = CMD_PACKETS_TYPE,
     .gives = CMD_PACKETS_TYPE},
    {"GET", "/tools/esdb-append/time", NULL, "For the tools: look up the time of the newest event", ESDB_STORE_IMPORT,
     HTTP_ON_STORE, begin_time, .parameters = {fresh}, .gives = CMD_PACKETS_TYPE},
    {0},
};
