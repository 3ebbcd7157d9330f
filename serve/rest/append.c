/* append.c: POST /streams/NAME and POST /events.
 *
 * The body is cut into frames by the library's framer, as for esdb-append. esdb_import_open() is not used, because it keeps a thread
 * and a handle until its frames are durable; here, batches of many requests wait for one writer.
 *
 *   begin -> receive -> add_input -> parse -> [writer] -> appended
 *
 * With batch=N, `parse` also goes back to `receive` or, while there is more to decompress, to `add_input`; and `appended` to
 * `parse`. */
#include <inttypes.h>

#include "format/system_streams.h"
#include "libcore/append/append.h"
#include "libcore/import/archived_ids.h"
#include "libcore/import/framer.h"
#include "serve/auth/access.h"
#include "serve/http/audit.h"
#include "serve/rest/append_body.h"
#include "serve/rest/append_parameters.h"
#include "serve/rest/binary_cloudevent.h"
#include "serve/rest/media_type.h"
#include "serve/rest/seen.h"

#define SMALL_BODY (16u << 10)   /* is parsed on the event loop, which takes less time than passing it on */
#define RECEIPTS_MAX (16u << 20) /* they cannot be sent before the body has ended */
#define MESSAGES_MAX 4096        /* in a problem document */
#define WARNINGS_MAX 960         /* in a header */
#define JOINED_LINES \
    "no events in the body: it has a header and no line feed; curl -d removes line feeds, --data-binary keeps them"

struct appending {
    struct http_append_options o;
    struct es_framer framer;
    struct es_archived_ids archived;
    struct http_appended
        from_archives; /* the result for a frame that was not appended, because it has archived events */
    struct http_body body;
    bool needs_store; /* to prepare */
    bool is_prepared;
    bool is_paused;     /* the client has paused, so what has arrived is appended */
    bool has_line_feed; /* the input so far */
    bool has_told_charset;
    bool is_last;              /* the batch is the last one */
    char id[37];               /* of the current event, from Idempotency-Key */
    uint64_t events, lines;    /* that are durable */
    struct es_buffer messages; /* lines: warnings, and about skipped events */
    uint64_t omitted;          /* further ones */
};

static void release(struct http_request *r) {
    struct appending *a = r->state;

    es_framer_release(&a->framer);
    es_archived_ids_release(&a->archived);
    sv_release_body(&a->body);
    sv_release_append(&a->o);
    es_buffer_release(&a->messages);
}

/* ---- Idempotency-Key ---- */

/* Derives the id of the nth event from the client and its key. Ids are compared within a stream. */
static void key_id(const struct http_request *r, uint64_t nth, char out[37]) {
    const struct appending *a = r->state;
    char name[37];

    (void)esdb_cloudevent_id(fmt_text(*sv_client(r) ? sv_client(r) : "local"), fmt_text(a->o.key), name,
                             NULL); /* both names are valid */
    (void)esdb_source_id(fmt_text(name), 0, nth, out, NULL);
}

/* Answers with an error and returns false, unless the first request with this key had no further events. */
static bool check_had_no_more(struct http_request *r) {
    const struct esdb_receipt *receipt = &r->appended->receipt;
    char next[37];
    struct esdb_text id = {next, sizeof next - 1};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    struct esdb_error err = {0};

    key_id(r, receipt->count + 1, next);
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.from_position = q.to_position = receipt->last_position + 1;
    q.ids = &id;
    q.id_count = 1;

    int rc = esdb_cursor_open(r->db, &q, &cursor, &err);

    if (rc == 0) {
        rc = esdb_cursor_next(cursor, &e, &err);
        esdb_cursor_close(cursor);
    }
    if (rc == 0)
        return sv_conflict(r, "Idempotency-Key was used with other events");
    return rc > 0 || rc == ESDB_EINCOMPLETE || rc == ESDB_ECORRUPT || sv_fail(r, rc, &err);
}

/* ---- ending ---- */

static void set_tag(struct http_request *r, const struct esdb_receipt *receipt) {
    struct esdb_bookmark after;
    char tag[HTTP_BOOKMARK_ROOM];

    sv_make_bookmark(r->db, receipt->last_position + 1, &after);
    sv_print_tag(tag, r->names[0], receipt->streams->last_version, &after, NULL);
    sv_set_header(r, "ETag", tag);
}

/* Makes any problem document from now on say how much is durable. */
static void note_progress(struct http_request *r) {
    const struct appending *a = r->state;

    r->members.len = 0;
    es_put_number(&r->members, "events", a->events);
    es_put_number(&r->members, "lines", a->lines);
}

static void note_message(void *context, const char *text) {
    struct http_request *r = context;
    struct appending *a = r->state;

    if (sv_must_stop(r))
        sv_warn(r, text);
    else if (a->messages.len < MESSAGES_MAX)
        es_buffer_printf(&a->messages, "%s\n", text);
    else
        a->omitted++;
}

/* Keeps the first lines that fit into `most` bytes, and says how many more there were. */
static void limit_messages(struct appending *a, size_t most) {
    struct es_buffer *b = &a->messages;

    for (; b->len > most; a->omitted++) {
        const char *newline = memrchr(b->chars, '\n', b->len - 1);

        b->len = newline ? (size_t)(newline + 1 - b->chars) : 0;
    }
    if (a->omitted > 0)
        es_buffer_printf(b, "%" PRIu64 " more message%s omitted\n", a->omitted, a->omitted == 1 ? " is" : "s are");
}

/* The events are stored by now, so not even a lack of memory makes the answer a problem. */
static void send_warnings(struct http_request *r) {
    struct appending *a = r->state;

    limit_messages(a, WARNINGS_MAX);
    if (a->messages.failed) {
        es_warn(ES_WARN_UNNAMED, "out of memory: warnings are lost");
    } else if (a->messages.len > 0) {
        a->messages.chars[a->messages.len - 1] = '\0';
        sv_warn(r, a->messages.chars);
    }
}

/* Returns whether a table has given no event, perhaps because curl -d has joined its lines. */
static bool may_be_joined(const struct http_request *r) {
    const struct appending *a = r->state;

    return r->out.len == 0 && a->framer.ingest.rows.count > 0 && !a->has_line_feed;
}

static void note_no_events(struct http_request *r) {
    note_message(r, may_be_joined(r) ? JOINED_LINES : "no events in the body");
}

static void report_invalid(struct http_request *r, uint64_t skipped) {
    struct appending *a = r->state;
    const struct es_framer *f = &a->framer;
    const char *s = a->events == 1 ? "" : "s";

    limit_messages(a, SIZE_MAX);
    if (a->o.is_binary_cloudevent) { /* lines and bytes would be those of its translation */
        es_buffer_printf(&a->messages, "%s\n", f->has_stopped ? f->err.text : f->rejected.err.text);
    } else if (f->rejected.line > 0) {
        es_buffer_printf(&a->messages, "%s\n", f->rejected.err.text);
        es_put_number(&r->members, "line", f->rejected.line);
    } else if (f->has_stopped) {
        struct es_text_place place = es_input_place(&f->ingest.in, f->ingest.bad.at);

        es_buffer_printf(&a->messages, "%s\n", f->err.text);
        es_put_number(&r->members, "line", place.line);
        es_put_number(&r->members, "byte", place.byte);
    }
    if (skipped > 0)
        es_buffer_printf(&a->messages, "%" PRIu64 " event%s written, %" PRIu64 " bad event%s skipped", a->events, s,
                         skipped, skipped == 1 ? "" : "s");
    else if (a->events == 0)
        es_buffer_printf(&a->messages, "nothing was written");
    else
        es_buffer_printf(&a->messages,
                         "%" PRIu64 " event%s written, up to line %" PRIu64 ": go on with line %" PRIu64 "%s",
                         a->events, s, a->lines, a->lines + 1, es_ingest_continuing_needs(&f->ingest));
    if (sv_check_buffer(r, &a->messages))
        sv_problem(r, 400, ES_EXIT_INVALID, "%s", a->messages.chars);
}

static void finish(struct http_request *r) {
    struct es_framer *f = &((struct appending *)r->state)->framer;
    uint64_t skipped = f->skipped + f->rejected.skipped;
    bool is_complete = !f->has_stopped && f->rejected.line == 0;

    if (is_complete)
        es_framer_finish(f);
    if (!is_complete || skipped > 0) {
        report_invalid(r, skipped);
        return;
    }
    if (r->out.len == 0) {
        r->status = 204;
        note_no_events(r);
    }
    send_warnings(r);
}

/* ---- frames ---- */

static void parse(struct http_request *r);
static void append(struct http_request *r);

/* Returns whether schemas have rejected events. Then the request has ended, or the others are appended. */
static bool take_rejected(struct http_request *r) {
    struct appending *a = r->state;
    bool again = es_framer_reject(&a->framer, r->db, NULL, &a->framer.frame), ends = a->framer.rejected.line > 0;

    a->is_last |= ends;
    if (again)
        append(r);
    else if (ends)
        finish(r);
    return again || ends;
}

/* False: the answer is a problem. */
static bool check_appended(struct http_request *r) {
    const struct appending *a = r->state;
    const struct http_appended *result = r->appended;

    if (a->o.lacks_cause && (result->rc == ESDB_ECONFLICT || a->framer.found == 0))
        return sv_refuse_missing_cause(r);
    if (result->rc == ESDB_ECONFLICT && a->o.expected.match.form != HTTP_BARE_NUMBER &&
        fmt_is_meta(fmt_text(result->err.stream_id)))
        return sv_problem(r, 412, ES_EXIT_CONFLICT, "%s: was deleted or changed after the ETag in If-Match was made",
                          r->names[0]);
    if (!sv_screen_appended(r))
        return false;
    if (result->rc == ESDB_ECONFLICT && strcmp(result->err.stream_id, ESDB_SEEN_STREAM) == 0)
        return sv_problem(r, 412, ES_EXIT_CONFLICT, "%s", result->err.text);
    if (result->rc != 0)
        return sv_fail(r, result->rc, &result->err);
    return !result->receipt.existed || !a->o.key || check_had_no_more(r);
}

static void appended(struct http_request *r) {
    const struct esdb_receipt *receipt = &r->appended->receipt;
    struct appending *a = r->state;

    if ((r->appended->rc == ESDB_EINVALID && take_rejected(r)) || !check_appended(r))
        return;
    a->events += receipt->count;
    a->lines = a->framer.frame.lines;
    if (receipt->count > 0)
        es_put_receipt(&r->out, receipt, a->lines);
    if (!a->o.request.import.atomic)
        note_progress(r);
    else if (r->names[0] && receipt->stream_count == 1 && !a->o.request.import.source.at)
        set_tag(r, receipt);
    if (a->is_last) {
        finish(r);
    } else if (r->out.len > RECEIPTS_MAX) {
        sv_problem(r, 413, ES_EXIT_INVALID, "too many frames for one request: go on with line %" PRIu64 "%s",
                   a->lines + 1, es_ingest_continuing_needs(&a->framer.ingest));
    } else {
        es_framer_chain(&a->framer, receipt);
        esdb_batch_clear(a->framer.frame.batch);
        es_buffer_clear(&a->framer.frame.event_lines);
        sv_work(r, parse);
    }
}

static void append(struct http_request *r) {
    struct appending *a = r->state;
    unsigned own = (a->o.key ? ESDB_IDEMPOTENT : 0) | (sv_parameter(r, "check") ? HTTP_CHECK_ALL : 0);

    sv_append(r, a->framer.frame.batch, (a->framer.frame.flags & ~ES_WITH_ARCHIVED_IDS) | own,
              (int)a->o.request.timeout_ms, appended);
}

static void append_unless_archived(struct http_request *r) {
    struct appending *a = r->state;
    struct es_frame *frame = &a->framer.frame;
    struct http_appended *result = &a->from_archives;

    *result = (struct http_appended){0};

    const int rc =
        es_archived_ids_find(&a->archived, r->db, frame->batch, frame->flags, &result->receipt, &result->err);

    if (rc == 0) {
        append(r);
        return;
    }
    result->rc = rc == ES_NOTHING_NEW ? 0 : rc;
    r->appended = result;
    appended(r);
}

static void write_frame(struct http_request *r) {
    const struct appending *a = r->state;

    if (a->framer.frame.flags & ES_WITH_ARCHIVED_IDS)
        sv_work(r, append_unless_archived);
    else
        append(r);
}

static void submit(struct http_request *r, bool is_last) {
    struct appending *a = r->state;
    struct es_framer *f = &a->framer;

    a->is_last = is_last;
    es_framer_end_frame(f);
    if (f->unnamed && !f->only.at)
        sv_invalid(r, "no events in the body: --expect needs a STREAM");
    else if (!sv_must_stop(r) && sv_ok(r, es_framer_demand(f, &f->frame, sv_error())))
        write_frame(r);
}

/* ---- events ---- */

/* ES_INGEST_FAILED: the answer is a problem. */
static enum es_ingest_result admit(void *context, struct esdb_new_event *e) {
    struct http_request *r = context;
    struct appending *a = r->state;

    if (!r->names[0] && !sv_allow(r, ESDB_STREAM_APPEND, e->stream_id))
        return ES_INGEST_FAILED;
    if (sv_why_no_stamp(e->metadata)) {
        es_ingest_refuse(&a->framer.ingest, sv_why_no_stamp(e->metadata));
        return ES_INGEST_BAD;
    }
    if (a->o.key && e->event_id.len > 0) {
        es_ingest_refuse(&a->framer.ingest,
                         "Idempotency-Key makes the event ids; for ids of your own, use ?idempotent instead");
        return ES_INGEST_BAD;
    }
    if (a->o.key) {
        key_id(r, a->framer.found, a->id);
        e->event_id = (struct esdb_text){a->id, sizeof a->id - 1};
    }
    return ES_INGEST_EVENT;
}

static void receive(struct http_request *r);
static void add_input(struct http_request *r);

static void parse(struct http_request *r) {
    struct appending *a = r->state;
    struct es_framer *f = &a->framer;
    enum es_framer_state state = es_framer_fill(f, true);
    bool has_events = esdb_batch_count(f->frame.batch) > 0;

    if (state == ES_FRAMER_MORE && a->body.state == HTTP_BODY_DAMAGED)
        state = es_framer_stop(f, a->body.damage);
    switch (state) {
    case ES_FRAMER_MORE:
        if (a->body.state == HTTP_BODY_PENDING)
            sv_work(r, add_input);
        else if (has_events && a->is_paused)
            submit(r, false);
        else
            sv_read_part(r, (int)a->o.request.import.linger_ms, receive);
        break;
    case ES_FRAMER_FULL:
        submit(r, false);
        break;
    case ES_FRAMER_END:
    case ES_FRAMER_STOPPED:
        if (state == ES_FRAMER_END ? has_events || a->events == 0 : has_events && !a->o.request.import.atomic)
            submit(r, true);
        else
            finish(r);
        break;
    case ES_FRAMER_FAILED:
        if (f->err.code == -ENOMEM)
            sv_unavailable(r, "out of memory");
        else if (f->err.code == ESDB_EINCOMPLETE && may_be_joined(r))
            sv_problem(r, sv_status_of(ES_EXIT_INCOMPLETE), ES_EXIT_INCOMPLETE, JOINED_LINES "\n%s", f->err.text);
        else if (f->err.code != 0)
            sv_fail(r, f->err.code, &f->err);
    }
}

/* ---- the body ---- */

static bool prepare(struct http_request *r) {
    struct appending *a = r->state;

    if (a->needs_store && (!sv_check_match(r, &a->o.expected.match) || !sv_find_cause(r, &a->o)))
        return false;
    a->is_prepared = true;
    if (!sv_ok(r, es_framer_init(&a->framer, &a->o.request.import, sv_error())))
        return false;
    es_ingest_set_dialect(&a->framer.ingest, &a->o.request.dialect);
    a->framer.admit = admit;
    a->framer.ingest.expects_cloudevents = a->o.is_binary_cloudevent || sv_is_cloudevents_type(a->o.media_type);
    if (sv_parameter(r, "caused-by"))
        es_framer_require_cause(&a->framer, a->o.lacks_cause);
    return sv_expect_undeleted(r, &a->o.expected.match, a->framer.frame.batch) &&
           sv_expect_seen(r, a->framer.frame.batch) && sv_expect_fail_if(r, a->framer.frame.batch);
}

/* Many clients name a character set by default, and send ASCII or UTF-8 all the same. */
static void check_charset(struct http_request *r, struct esdb_text piece) {
    struct appending *a = r->state;
    struct esdb_text charset = sv_foreign_charset(a->o.media_type, piece);

    if (!charset.at)
        return;
    a->has_told_charset = true;
    es_warn_to(note_message, r, ES_WARN_INPUT_FORMAT, "the body is read as UTF-8, not as %.*s",
               charset.len < 40 ? (int)charset.len : 40, charset.at);
}

static bool is_data(const struct appending *a) {
    return a->o.is_binary_cloudevent || a->o.request.import.form == ESDB_IMPORT_RAW;
}

/* False: the answer is a problem. */
static bool add_piece(struct http_request *r, struct es_buffer *piece) {
    struct appending *a = r->state;
    struct es_input *in = &a->framer.ingest.in;
    struct esdb_error *err = sv_error();
    size_t room;
    int rc = in->at || es_input_room(in, &room) ? 0 : -ENOMEM; /* the parser needs a buffer, even for nothing */

    if (a->o.is_binary_cloudevent && a->body.state == HTTP_BODY_DAMAGED)
        return sv_problem(r, 400, ES_EXIT_INVALID, "%s", a->body.damage);
    if (a->o.is_binary_cloudevent && !sv_structure_cloudevent(r, piece))
        return false;
    if (rc == 0 && piece->len > 0) {
        a->has_line_feed = a->has_line_feed || memchr(piece->at, '\n', piece->len);
        rc = es_input_add(in, piece->chars, piece->len, err);
    }
    if (!is_data(a) && !a->has_told_charset && !in->converter.encoding)
        check_charset(r, es_buffer_text(piece));
    if (rc == 0 && a->body.state == HTTP_BODY_ENDED)
        rc = es_input_add(in, NULL, 0, err);
    return rc == -ENOMEM ? sv_unavailable(r, "out of memory") : sv_ok(r, rc);
}

static void add_input(struct http_request *r) {
    struct appending *a = r->state;
    struct es_buffer piece = {0};
    bool is_added = (a->is_prepared || prepare(r)) && sv_next_piece(r, &a->body, a->framer.ingest.in.size, &piece) &&
                    add_piece(r, &piece);

    es_buffer_release(&piece);
    if (is_added)
        parse(r);
}

static void receive(struct http_request *r) {
    struct appending *a = r->state;

    a->is_paused = r->body.len < ES_FRAME_BYTES;
    if (r->body.len > SMALL_BODY || a->needs_store || !a->o.request.import.atomic || sv_is_compressed(r, &a->body))
        sv_work(r, add_input);
    else
        add_input(r);
}

static void begin(struct http_request *r) {
    struct appending *a = sv_new_state(r, sizeof *a, release);

    if (!sv_parse_append(r, &a->o) || !sv_begin_body(r, &a->body, a->o.request.import.atomic, is_data(a)))
        return;
    a->needs_store = a->o.expected.match.form != HTTP_BARE_NUMBER || sv_parameter(r, "caused-by") ||
                     sv_header(r, HTTP_SEEN) || sv_parameter(r, "fail-if");
    a->o.request.import.tell = note_message;
    a->o.request.import.context = r;
    a->o.request.import.expectations = a->o.expected.list;
    a->o.request.import.expectation_count = a->o.expected.count;
    if (a->o.request.import.atomic) {
        sv_read_body(r, receive);
        return;
    }
    if (!sv_offer_list(r))
        return;
    note_progress(r);
    sv_read_part(r, (int)a->o.request.import.linger_ms, receive);
}

const struct http_route sv_append_routes[] = {
    {"POST", "/streams/{stream}", "appendToStream", "Append events to a stream", "esdb-append", begin,
     .parameters = {HTTP_APPENDING, HTTP_ALL(sv_fail_if_parameters)},
     .headers = "If-Match, If-None-Match, Idempotency-Key, Content-Encoding, " HTTP_SEEN ", " HTTP_CLOUDEVENT_HEADERS,
     .takes = HTTP_LINES, .gives = HTTP_JSON, .negotiates = true},
    {"POST", "/events", "appendEvents", "Append events that name their streams", "esdb-append", begin,
     .parameters = {HTTP_APPENDING, HTTP_ALL(sv_fail_if_parameters)},
     .headers = "Idempotency-Key, Content-Encoding, " HTTP_SEEN ", " HTTP_CLOUDEVENT_HEADERS, .takes = HTTP_LINES,
     .gives = HTTP_JSON, .negotiates = true},
    {0},
};
