/* append.c: POST /streams/NAME and POST /events.
 *
 * The body is parsed by the library's parser, as for esdb-append. esdb_import_open() is not used, because it keeps a thread
 * and a handle until its frames are durable; here, batches of many requests wait for one writer.
 *
 *   begin -> receive -> parse -> [writer] -> appended       with batch=N, `parse` also goes back to `receive`, and
 *                                                           `appended` to `parse` */
#include <inttypes.h>

#include "libcore/batch/batch.h"
#include "libcore/import/ingest.h"
#include "libcore/import/rejected.h"
#include "serve/auth/access.h"
#include "serve/rest/append_parameters.h"
#include "serve/rest/binary_cloudevent.h"
#include "serve/rest/seen.h"

#define SMALL_BODY (16u << 10)   /* is parsed on the event loop, which takes less time than passing it on */
#define FRAME_BYTES (1u << 20)   /* with batch=N, as in esdb-append */
#define RECEIPTS_MAX (16u << 20) /* they cannot be sent before the body has ended */
#define MESSAGES_MAX 4096
#define STREAMS_SHOWN 100

struct appending {
    struct http_append_options o;
    struct es_ingest ingest;
    struct http_array array;
    esdb_batch *batch;
    struct es_buffer event_lines; /* u64: the line of each event of the batch */
    struct es_rejected rejected;  /* by schemas */
    bool is_prepared, has_cloudevents;
    bool has_seen_system; /* see sv_expect_seen() */
    bool is_paused;       /* the client has paused, so what has arrived is appended */
    bool is_cut;          /* the array is invalid after the input that was added */
    bool is_last;         /* the batch is the last one */
    bool has_failed;      /* at an invalid event, which is reported once the batch is appended */
    char *only;           /* the stream of an expectation without a name; owned */
    uint64_t found, skipped, events, lines, batch_lines;
    struct es_buffer messages;
};

static void release(struct http_request *r) {
    struct appending *a = r->state;

    es_ingest_release(&a->ingest);
    sv_release_append(&a->o);
    es_buffer_release(&a->messages);
    esdb_batch_close(a->batch);
    es_buffer_release(&a->event_lines);
    free(a->only);
}

/* ---- Idempotency-Key ---- */

/* Derives the id of the nth event from the client and its key. Ids are compared within a stream. */
static void key_id(const struct http_request *r, uint64_t nth, char out[37]) {
    const struct appending *a = r->state;
    char name[37];

    esdb_cloudevent_id(fmt_text(*sv_client(r) ? sv_client(r) : "local"), fmt_text(a->o.key), name, NULL);
    esdb_source_id(fmt_text(name), 0, nth, out, NULL);
}

/* Returns whether the first request with this key had more events. */
static bool had_more(struct http_request *r) {
    const struct esdb_receipt *receipt = &r->appended->receipt;
    char next[37];
    struct esdb_text id = {next, sizeof next - 1};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    bool had;

    key_id(r, receipt->count + 1, next);
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.from_position = q.to_position = receipt->last_position + 1;
    q.ids = &id;
    q.id_count = 1;
    if (esdb_cursor_open(r->db, &q, &cursor, NULL) != 0)
        return false;
    had = esdb_cursor_next(cursor, &e, NULL) == 0;
    esdb_cursor_close(cursor);
    return had;
}

/* ---- receipts ---- */

static void put_stream(struct es_buffer *b, const struct esdb_receipt_stream *s) {
    es_put_text(b, "stream_id", s->stream_id);
    es_put_number(b, "first_version", s->first_version);
    es_put_number(b, "last_version", s->last_version);
}

static void put_receipt(struct es_buffer *b, const struct esdb_receipt *r, uint64_t lines) {
    es_put_object(b, NULL);
    if (r->frame_index != 0)
        es_put_number(b, "frame", r->frame_index);
    es_put_number(b, "first_position", r->first_position);
    es_put_number(b, "last_position", r->last_position);
    es_put_number(b, "count", r->count);
    es_put_number(b, "lines", lines);
    if (r->stream_count == 1)
        put_stream(b, r->streams);
    else
        es_put_number(b, "stream_count", r->stream_count);
    if (r->stream_count > 1 && r->stream_count <= STREAMS_SHOWN) {
        es_put_array(b, "streams");
        for (size_t i = 0; i < r->stream_count; i++) {
            es_put_object(b, NULL);
            put_stream(b, &r->streams[i]);
            es_put_end(b);
        }
        es_put_array_end(b);
    }
    if (r->existed)
        es_put_bool(b, "existed", true);
    es_buffer_add_string(b, "}\n");
}

static void set_tag(struct http_request *r, const struct esdb_receipt *receipt) {
    struct esdb_bookmark after;
    char tag[HTTP_BOOKMARK_ROOM];

    sv_make_bookmark(r->db, receipt->last_position + 1, &after);
    sv_print_tag(tag, r->names[0], receipt->streams->last_version, &after, NULL);
    sv_set_header(r, "ETag", tag);
}

/* ---- ending ---- */

/* Makes any problem document from now on say how much is durable. */
static void note_progress(struct http_request *r) {
    const struct appending *a = r->state;

    r->members.len = 0;
    es_put_number(&r->members, "events", a->events);
    es_put_number(&r->members, "lines", a->lines);
}

static void add_message(struct appending *a, const char *text) {
    struct es_place place = es_input_place(&a->ingest.in, a->ingest.bad.at);

    if (a->messages.len < MESSAGES_MAX || a->has_failed)
        es_buffer_printf(&a->messages, "line %" PRIu64 ", byte %" PRIu64 ": %s\n", place.line, place.byte, text);
}

static void note_skipped(void *context, const char *text) {
    struct appending *a = context;

    a->skipped++;
    if (a->messages.len < MESSAGES_MAX)
        es_buffer_printf(&a->messages, "%s\n", text);
}

static void report_invalid(struct http_request *r) {
    struct appending *a = r->state;
    const char *s = a->events == 1 ? "" : "s";

    if (a->rejected.line > 0) {
        a->messages.len = 0; /* they are about a later line */
        es_buffer_printf(&a->messages, "%s\n", a->rejected.err.text);
        es_put_number(&r->members, "line", a->rejected.line);
    } else if (a->has_failed) {
        struct es_place place = es_input_place(&a->ingest.in, a->ingest.bad.at);

        es_put_number(&r->members, "line", place.line);
        es_put_number(&r->members, "byte", place.byte);
    }
    if (a->skipped > 0)
        es_buffer_printf(&a->messages, "%" PRIu64 " event%s written, %" PRIu64 " bad event%s skipped", a->events, s,
                         a->skipped, a->skipped == 1 ? "" : "s");
    else if (a->events == 0)
        es_buffer_printf(&a->messages, "nothing was written");
    else
        es_buffer_printf(&a->messages, "%" PRIu64 " event%s written, up to line %" PRIu64 ": go on with line %" PRIu64,
                         a->events, s, a->lines, a->lines + 1);
    if (sv_check_buffer(r, &a->messages))
        sv_problem(r, 400, ES_EXIT_INVALID, "%s", a->messages.chars);
}

static void finish(struct http_request *r) {
    const struct appending *a = r->state;

    if (a->has_failed || a->skipped > 0 || a->rejected.line > 0)
        report_invalid(r);
    else if (r->out.len == 0)
        r->status = 204;
}

/* ---- frames ---- */

static void parse(struct http_request *r);
static void append(struct http_request *r);

/* Makes the next frame expect the versions that this one wrote. */
static void chain(struct http_expected *x, const struct esdb_receipt *receipt) {
    for (struct esdb_import_expectation *e = x->list; e && e < x->list + x->count; e++)
        for (size_t i = 0; i < receipt->stream_count && e->expected != ESDB_ANY; i++)
            if (receipt->streams[i].stream_id.len == e->stream_id.len &&
                memcmp(receipt->streams[i].stream_id.at, e->stream_id.at, e->stream_id.len) == 0)
                e->expected = (int64_t)receipt->streams[i].last_version;
}

/* False: the events that were found belong to another request, and the answer is a problem. */
static bool check_existing(struct http_request *r) {
    const struct appending *a = r->state;
    const struct esdb_receipt *receipt = &r->appended->receipt;

    for (size_t i = 0; i < receipt->stream_count; i++)
        if (!sv_may(r, ESDB_STREAM_APPEND, receipt->streams[i].stream_id))
            return sv_conflict(r, "--source: events with these ids exist in another stream");
    return !a->o.key || !had_more(r) || sv_conflict(r, "Idempotency-Key was used with other events");
}

/* Returns whether schemas have rejected events. Then the request has ended, or the others are appended. */
static bool take_rejected(struct http_request *r) {
    struct appending *a = r->state;
    bool again = es_rejected_remove(&a->rejected, r->db, NULL, &a->o.import, a->batch, &a->event_lines);

    if (a->rejected.line > 0) {
        a->is_last = true;
        a->batch_lines = a->rejected.line - 1;
    }
    if (again)
        append(r);
    else if (a->rejected.line > 0)
        finish(r);
    return again || a->rejected.line > 0;
}

static void appended(struct http_request *r) {
    const struct esdb_receipt *receipt = &r->appended->receipt;
    struct appending *a = r->state;

    if (r->appended->rc == ESDB_EINVALID && take_rejected(r))
        return;
    if (a->o.lacks_cause && (r->appended->rc == ESDB_ECONFLICT || a->found == 0)) {
        sv_refuse_missing_cause(r);
        return;
    }
    if (r->appended->rc == ESDB_ECONFLICT && strcmp(r->appended->err.stream_id, ESDB_SEEN_STREAM) == 0) {
        sv_problem(r, 412, ES_EXIT_CONFLICT, "%s",
                   a->has_seen_system && *sv_client(r) ? HTTP_SEEN_CONFLICT : r->appended->err.text);
        return;
    }
    if (r->appended->rc != 0) {
        sv_fail(r, r->appended->rc, &r->appended->err);
        return;
    }
    if (receipt->existed && !check_existing(r))
        return;
    a->events += receipt->count;
    a->lines = a->batch_lines;
    if (receipt->count > 0)
        put_receipt(&r->out, receipt, a->lines);
    if (!a->o.import.atomic)
        note_progress(r);
    else if (r->names[0] && receipt->stream_count == 1 && !a->o.import.source.at)
        set_tag(r, receipt);
    if (a->is_last) {
        finish(r);
    } else if (r->out.len > RECEIPTS_MAX) {
        sv_problem(r, 413, ES_EXIT_INVALID, "too many frames for one request: go on with line %" PRIu64, a->lines + 1);
    } else {
        chain(&a->o.expected, receipt);
        esdb_batch_clear(a->batch);
        a->event_lines.len = 0;
        sv_work(r, parse);
    }
}

static void append(struct http_request *r) {
    struct appending *a = r->state;
    const struct http_append_options *o = &a->o;

    sv_append(r, a->batch,
              (o->import.idempotent || o->key ? ESDB_IDEMPOTENT : 0) | (sv_parameter(r, "check") ? HTTP_CHECK_ALL : 0) |
                  (o->import.source.at ? ESDB_IDEMPOTENT_ANYWHERE : 0) |
                  (a->has_cloudevents && o->import.idempotent ? ESDB_BY_SOURCE : 0),
              (int)o->timeout_ms, appended);
}

/* `before_last`: the event that was read last is not in the batch. An empty batch only checks the expectations. */
static void submit(struct http_request *r, bool before_last) {
    struct appending *a = r->state;
    const struct http_append_options *o = &a->o;
    struct esdb_error err;

    err.code = 0;
    for (size_t i = 0; i < o->expected.count && !o->lacks_cause; i++) {
        const struct esdb_import_expectation *x = &o->expected.list[i];
        int rc;

        if (!x->stream_id.at) {
            sv_invalid(r, "no events in the body: --expect needs a STREAM");
            return;
        }
        if ((rc = esdb_batch_expect(a->batch, x->stream_id, x->expected, &err)) != 0) {
            sv_fail(r, rc, &err);
            return;
        }
    }
    a->batch_lines = es_ingest_reached(&a->ingest, before_last).lines;
    append(r);
}

/* ---- events ---- */

/* Gives an expectation without a name its stream. False: there is a second one, and the answer is a problem. */
static bool check_only(struct http_request *r, struct esdb_text stream) {
    struct appending *a = r->state;

    for (size_t i = 0; i < a->o.expected.count; i++)
        if (!a->o.expected.list[i].stream_id.at) {
            a->only = memcpy(sv_alloc(stream.len + 1), stream.at, stream.len);
            a->o.expected.list[i].stream_id = (struct esdb_text){a->only, stream.len};
        }
    if (!a->only || (strlen(a->only) == stream.len && memcmp(a->only, stream.at, stream.len) == 0))
        return true;
    return sv_invalid(r, "line %" PRIu64 ": a second stream, %.*s: --expect is ambiguous (use -e STREAM=VERSION)",
                      es_input_place(&a->ingest.in, a->ingest.event_at).line, (int)stream.len, stream.at);
}

/* Adds an event to the batch. ES_INGEST_FAILED: the answer is a problem. */
static enum es_ingest_result add_event(struct http_request *r, struct esdb_new_event *e) {
    struct appending *a = r->state;
    struct esdb_error err;
    char id[37];
    int rc;

    err.code = 0;
    if (!r->names[0] && (!sv_allow(r, ESDB_STREAM_APPEND, e->stream_id) || !check_only(r, e->stream_id)))
        return ES_INGEST_FAILED;
    if (a->o.key && e->event_id.len > 0) {
        es_ingest_refuse(&a->ingest,
                         "Idempotency-Key makes the event ids; for ids of your own, use ?idempotent instead");
        return ES_INGEST_BAD;
    }
    if (a->o.key) {
        key_id(r, a->found, id);
        e->event_id = (struct esdb_text){id, sizeof id - 1};
    }
    if ((rc = es_batch_add_valid(a->batch, e, &err)) == ESDB_EINVALID || rc == ESDB_EUSAGE) {
        es_ingest_refuse(&a->ingest, err.text);
        return ES_INGEST_BAD;
    }
    uint64_t line = es_input_advance(&a->ingest.in, a->ingest.event_at);

    if (rc == 0 && a->o.lacks_cause)
        rc = es_ingest_expect_repeat(a->batch, e, &err);
    if (rc == 0)
        rc = es_buffer_add(&a->event_lines, &line, sizeof line);
    a->has_cloudevents |= a->ingest.is_cloudevent;
    return rc == 0 || sv_fail(r, rc, &err) ? ES_INGEST_EVENT : ES_INGEST_FAILED;
}

/* Returns whether parsing goes on after an invalid event. */
static bool take_bad(struct http_request *r) {
    struct appending *a = r->state;

    a->has_failed = !a->o.import.skip_bad || a->ingest.bad.final;
    add_message(a, a->ingest.bad.text);
    if (!a->has_failed) {
        a->skipped++;
        es_ingest_skip(&a->ingest);
        return true;
    }
    a->is_last = true;
    if (a->o.import.atomic || esdb_batch_count(a->batch) == 0)
        finish(r);
    else
        submit(r, true);
    return false;
}

static void receive(struct http_request *r);

/* No complete event is left in the input. */
static void run_dry(struct http_request *r, bool has_ended) {
    struct appending *a = r->state;
    bool has_events = esdb_batch_count(a->batch) > 0;

    if (a->is_cut) {
        a->ingest.bad.at = a->ingest.in.end;
        a->ingest.bad.syntax = a->ingest.bad.final = true;
        snprintf(a->ingest.bad.text, sizeof a->ingest.bad.text, "invalid JSON: expected an array of objects");
        take_bad(r);
    } else if (has_ended && !has_events && a->events > 0) {
        finish(r);
    } else if (has_ended || (has_events && a->is_paused)) {
        a->is_last = has_ended;
        submit(r, false);
    } else {
        sv_read_part(r, (int)a->o.import.linger_ms, receive);
    }
}

static void parse(struct http_request *r) {
    struct appending *a = r->state;
    const struct esdb_import_options *o = &a->o.import;
    enum es_ingest_result result;
    struct esdb_new_event e;

    while ((result = es_ingest_next(&a->ingest, &e, true)) != ES_INGEST_MORE && result != ES_INGEST_END) {
        a->found++;
        if (result == ES_INGEST_FAILED)
            sv_unavailable(r, "out of memory");
        else if (result == ES_INGEST_EVENT)
            result = add_event(r, &e);
        if (result == ES_INGEST_FAILED || (result == ES_INGEST_BAD && !take_bad(r)))
            return;
        if (!o->atomic && (esdb_batch_count(a->batch) >= o->batch_events || esdb_batch_size(a->batch) >= FRAME_BYTES)) {
            submit(r, false);
            return;
        }
    }
    run_dry(r, result == ES_INGEST_END);
}

/* ---- the body ---- */

static bool needs_store(const struct http_request *r) {
    const struct appending *a = r->state;

    return !a->is_prepared &&
           (a->o.expected.match.form != HTTP_BARE_NUMBER || sv_parameter(r, "caused-by") || sv_header(r, HTTP_SEEN));
}

static bool prepare(struct http_request *r) {
    struct appending *a = r->state;
    struct esdb_error err;
    int rc;

    err.code = 0;
    if (needs_store(r) && (!sv_check_match(r, &a->o.expected.match) || !sv_find_cause(r, &a->o)))
        return false;
    a->is_prepared = true;
    if ((rc = es_ingest_init(&a->ingest, &a->o.import, &err)) != 0 || (rc = esdb_batch_open(&a->batch)) != 0)
        return sv_fail(r, rc, &err);
    a->ingest.needs_object = true;
    if (sv_parameter(r, "caused-by"))
        es_ingest_require_cause(&a->ingest);
    return sv_expect_seen(r, a->batch, &a->has_seen_system);
}

static void add_input(struct http_request *r) {
    struct appending *a = r->state;
    size_t len;
    int rc = 0;

    if (!a->is_prepared && !prepare(r))
        return;
    if (a->o.is_binary_cloudevent && !sv_structure_cloudevent(r))
        return;
    len = r->body.len;
    if (a->o.import.form == ESDB_IMPORT_JSON)
        len = sv_unwrap(&a->array, r->body.chars, len);
    a->is_cut = len < r->body.len || (r->body_ended && !sv_is_unwrapped(&a->array));
    a->is_paused = len < FRAME_BYTES;
    if (len > 0)
        rc = es_input_add(&a->ingest.in, r->body.chars, len);
    if (rc == 0 && (r->body_ended || a->is_cut))
        rc = es_input_add(&a->ingest.in, NULL, 0);
    es_buffer_release(&r->body);
    if (rc != 0)
        sv_unavailable(r, "out of memory");
    else
        parse(r);
}

static void receive(struct http_request *r) {
    if (r->body.len > SMALL_BODY || needs_store(r) || !((struct appending *)r->state)->o.import.atomic)
        sv_work(r, add_input);
    else
        add_input(r);
}

static void begin(struct http_request *r) {
    struct appending *a = sv_new_state(r, sizeof *a, release);

    if (!sv_parse_append(r, &a->o))
        return;
    a->o.import.tell = note_skipped;
    a->o.import.context = a;
    if (a->o.import.atomic) {
        sv_read_body(r, receive);
        return;
    }
    r->type = HTTP_LINES;
    note_progress(r);
    sv_read_part(r, (int)a->o.import.linger_ms, receive);
}

const struct http_route sv_append_routes[] = {
    {"POST", "/streams/{stream}", "appendToStream", "Append events to a stream", "esdb-append", begin,
     .parameters = {sv_append_parameters},
     .headers = (const char *const[]){"If-Match", "If-None-Match", "Idempotency-Key", HTTP_SEEN,
                                      HTTP_CLOUDEVENT_HEADERS, NULL},
     .takes = HTTP_LINES, .gives = HTTP_JSON, .negotiates = true},
    {"POST", "/events", "appendEvents", "Append events that name their streams", "esdb-append", begin,
     .parameters = {sv_append_parameters},
     .headers = (const char *const[]){"Idempotency-Key", HTTP_SEEN, HTTP_CLOUDEVENT_HEADERS, NULL}, .takes = HTTP_LINES,
     .gives = HTTP_JSON, .negotiates = true},
    {0},
};
