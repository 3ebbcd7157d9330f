/* read.c: GET and HEAD /ds/NAME: catch-up reads, long polls and server-sent events.
 *
 * Every step loads the stream and reads one chunk, so a reader that waits is only an offset. */
#include <inttypes.h>
#include <stdatomic.h>

#include "libcore/base/error.h"
#include "libcore/base/rfc3339.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/query/one_event.h"
#include "serve/ds/stream.h"
#include "serve/http/bookmarks.h"

#define CHUNK_SIZE (1u << 20) /* an answer ends with the message that reaches this size */
#define CHUNK_EVENTS 65536    /* since messages can be empty */
#define COMPLAINT_INTERVAL_MS 60000

/* The protocol's cursor, which keeps caches from repeating an answer: the number of an interval since 2024-10-09. */
#define CURSOR_EPOCH_S 1728432000
#define CURSOR_INTERVAL_S 20
#define CURSOR_JITTER 180 /* intervals */

/* An EventSource knows nothing of the protocol: it repeats its URL with the last id whenever an answer ends, until it gets status
 * 204. So each control event has its offset as its id, and the final one this. The protocol's own clients ignore ids. */
#define FINAL_ID "closed"

struct reader {
    enum { CATCH_UP, LONG_POLL, SSE } mode;
    enum { FROM_START, FROM_NOW, FROM_OFFSET } from; /* as requested */
    bool has_begun;
    bool has_warned_of_ttl;
    struct ds_offset offset; /* advances */
    struct es_ds_generation generation;
    uint64_t cursor; /* the lowest to answer with */
    uint64_t due_ms; /* the end of a long poll, or the next keep-alive comment */
    struct ds_stream stream;
};

static bool is_at_tail(const struct reader *d) {
    return d->offset.version >= d->stream.tail.version;
}

static uint64_t next_cursor(const struct reader *d) {
    uint64_t now_s = es_clock_us() / 1000000;
    uint64_t interval = now_s > CURSOR_EPOCH_S ? (now_s - CURSOR_EPOCH_S) / CURSOR_INTERVAL_S : 0;

    return interval > d->cursor ? interval : d->cursor;
}

/* ---- messages ---- */

/* Events that did not come through /ds may have any kind of data, or none. */
static void put_element(struct es_buffer *b, const struct esdb_event *e) {
    if (!e->data.at)
        es_buffer_add_string(b, "null");
    else if (e->binary)
        sv_add_base64(b, e->data, "\"");
    else
        es_buffer_add_text(b, e->data);
}

/* Loading the stream has shown what was removed until then. */
static int open_cursor(esdb *db, const struct reader *d, esdb_cursor **out, struct esdb_error *err) {
    struct esdb_text name = fmt_text(d->stream.name);
    struct esdb_bookmark from = d->offset.bookmark;
    struct esdb_query q = es_stream_query(&name, 0);

    q.from_version = d->offset.version;
    q.to_version = d->stream.tail.version - 1;
    q.as_of = d->stream.end_position - 1;
    from.checked = d->stream.end_position;
    return esdb_cursor_resume(db, &q, &from, 0, out, err);
}

/* Returns false. `err` is needed only for errors of the store. */
static bool refuse(struct http_request *r, int rc, const struct esdb_error *err) {
    if (rc == ESDB_EHISTORY)
        return sv_problem(r, 409, esdb_exit_status(rc),
                          "%s: the offset is of another stream, or another history of this one", r->names[0]);
    if (rc == ESDB_EINCOMPLETE)
        return sv_problem(
            r, 410, esdb_exit_status(rc),
            "%s: was truncated, deleted or archived after this offset; offset=-1&no-archive reads what is left",
            r->names[0]);
    return sv_fail(r, rc, err);
}

/* Adds the messages after the offset to `out`, and advances it. A report of the cursor is passed on when it is the first
 * thing to be read. False: the answer is a problem. */
static bool read_chunk(struct http_request *r, size_t size, struct es_buffer *out, size_t *count) {
    struct reader *d = r->state;
    bool is_json = sv_ds_kind(d->stream.settings.type) == DS_JSON;
    struct esdb_error err = {0};
    struct esdb_event e;
    struct ds_tail reached = {0};
    esdb_cursor *cursor = NULL;
    int rc =
        is_at_tail(d) ? esdb_bookmark_check(r->db, &d->offset.bookmark, &err) : open_cursor(r->db, d, &cursor, &err);

    *count = 0;
    if (rc == 0 && !cursor)
        rc = ESDB_END;
    while (rc == 0 && out->len < size && *count < CHUNK_EVENTS && (rc = esdb_cursor_next(cursor, &e, &err)) == 0) {
        if (is_json) {
            es_buffer_add(out, *count == 0 ? "[" : ",", 1);
            put_element(out, &e);
        } else {
            es_buffer_add(out, e.data.at, e.data.len);
        }
        ++*count;
        reached = (struct ds_tail){e.version + 1, e.position + 1};
    }
    esdb_cursor_close(cursor);
    if (rc < 0 && *count == 0)
        return refuse(r, rc, &err);
    if (rc == ESDB_END)
        reached = d->stream.tail;
    sv_ds_make_offset(r->db, &d->stream, reached.version, reached.position, &d->offset);
    if (is_json && *count > 0)
        es_buffer_add_string(out, "]");
    return true;
}

/* ---- where to read ---- */

/* Loads the stream. If it seems to be missing or too short, this node of a cluster may only be behind. */
static bool load(struct http_request *r) {
    struct reader *d = r->state;
    struct ds_stream *s = &d->stream;

    if (!sv_ds_load(r, s))
        return false;
    bool is_short = !s->exists || d->offset.version > s->tail.version || d->offset.bookmark.position > s->end_position;

    if (!d->has_begun && is_short && !(sv_confirm(r) && sv_ds_load(r, s)))
        return false;
    return s->exists || sv_ds_not_found(r);
}

/* Checks what only the client's own offset needs. Its bookmark is checked when it is read from. */
static int check_given(struct http_request *r, const struct ds_offset *at, struct esdb_error *err) {
    if (at->is_released)
        return sv_check_released_offset(r->db, r->names[0], at->version, at->released_us, err);
    return at->stream == sv_name_hash(r->names[0]) ? 0 : ESDB_EHISTORY;
}

static bool is_overtaken(const struct reader *d) {
    const struct ds_stream *s = &d->stream;

    if (d->generation.first != s->generation.first || d->generation.created != s->generation.created)
        return true;
    return d->offset.version < s->start || (d->offset.version == s->deleted_before && d->offset.follows_event);
}

/* Offsets are places in the log, so a reader cannot begin in an archive. False: the answer is a problem. */
static bool check_start(struct http_request *r) {
    const struct ds_stream *s = &((const struct reader *)r->state)->stream;
    const struct esdb_text name = fmt_text(s->name);
    const struct esdb_query q = es_stream_query(&name, 0);

    if (s->start == 0 || sv_parameter(r, "no-archive") || !es_read_needs_archives(r->db, &q))
        return true;
    return sv_problem(r, 409, ES_EXIT_INCOMPLETE,
                      "%s: its first messages were archived; /streams includes them, and no-archive begins after them",
                      r->names[0]);
}

static bool check_offset(struct http_request *r) {
    struct reader *d = r->state;
    const struct ds_stream *s = &d->stream;
    bool is_given = !d->has_begun && d->from == FROM_OFFSET;
    struct esdb_error err = {0};
    int rc = 0;

    if (!d->has_begun) {
        if (d->from == FROM_START && !check_start(r))
            return false;
        if (d->from != FROM_OFFSET)
            d->offset.version = d->from == FROM_START ? s->start : s->tail.version;
        d->generation = s->generation;
        d->has_begun = r->has_bookmark = true;
    }
    if (is_overtaken(d))
        rc = ESDB_EINCOMPLETE;
    else if (d->offset.version > s->tail.version)
        rc = ESDB_EHISTORY;
    else if (is_given)
        rc = check_given(r, &d->offset, &err);
    return rc == 0 || refuse(r, rc, &err);
}

/* The server's log gets the warning too, since the operator can mend the cause, and a follower's headers may be gone. */
static void prolong(struct http_request *r) {
    static _Atomic uint64_t next_complaint_ms;
    struct reader *d = r->state;
    struct esdb_error why = {0};

    if (sv_ds_prolong(r->db, &d->stream, &why))
        return;
    if (!d->has_warned_of_ttl)
        es_warn(ES_WARN_UNNAMED, "%s", why.text);
    d->has_warned_of_ttl = true;

    uint64_t now_ms = es_monotonic_ms(), due_ms = next_complaint_ms;

    if (now_ms >= due_ms &&
        atomic_compare_exchange_strong(&next_complaint_ms, &due_ms, now_ms + COMPLAINT_INTERVAL_MS)) {
        struct es_audience *client = es_audience_swap(NULL);

        es_warn(ES_WARN_UNNAMED, "%s", why.text);
        es_audience_swap(client);
    }
}

/* False: the answer is a problem. */
static bool prepare(struct http_request *r) {
    const struct reader *d = r->state;
    bool is_first = !d->has_begun;

    if (!load(r) || !check_offset(r))
        return false;
    if (is_first)
        sv_ds_warn_of_lost_lifetime(&d->stream);
    prolong(r);
    return true;
}

static void wait_for_more(struct http_request *r, uint64_t now_ms, http_step *then) {
    const struct reader *d = r->state;
    const struct ds_stream *s = &d->stream;

    sv_await(r, fmt_text(s->name), s->end_position, sv_ds_wait_ms(s, (int)(d->due_ms - now_ms)), then);
}

/* ---- catch-up reads and long polls ---- */

/* Returns whether the client has this answer already. Erasing an event changes the count, and with it the tag. */
static bool set_tag(struct http_request *r, uint64_t from, size_t count) {
    const struct reader *d = r->state;
    const struct ds_stream *s = &d->stream;
    char offset[DS_OFFSET_ROOM], tag[DS_OFFSET_ROOM + 80];
    const char *end = "";

    if (is_at_tail(d))
        end = s->settings.is_closed ? ":c" : ":u";
    snprintf(tag, sizeof tag, "\"%" PRIu64 ":%" PRIu64 "+%zu:%s%s\"", s->generation.created, from, count,
             sv_ds_put_offset(offset, &d->offset), end);
    return sv_set_tag(r, tag);
}

static void answer_chunk(struct http_request *r) {
    struct reader *d = r->state;
    const struct ds_stream *s = &d->stream;
    uint64_t from, now_ms = es_monotonic_ms();
    size_t count;

    if (!prepare(r))
        return;
    from = d->offset.version;
    if (!read_chunk(r, CHUNK_SIZE, &r->out, &count))
        return;
    if (d->mode == LONG_POLL && count == 0 && !s->settings.is_closed && !r->stopping && now_ms < d->due_ms) {
        wait_for_more(r, now_ms, answer_chunk);
        return;
    }
    r->type = s->settings.type;
    sv_ds_set_offset(r, s, &d->offset);
    if (is_at_tail(d))
        sv_set_header(r, "Stream-Up-To-Date", "true");
    if (d->mode == LONG_POLL)
        sv_print_header(r, "Stream-Cursor", "%" PRIu64, next_cursor(d));
    if (d->mode == LONG_POLL && count == 0)
        r->status = 204;
    else if (count == 0 && sv_ds_kind(r->type) == DS_JSON)
        es_buffer_add_string(&r->out, "[]");
    if (d->from == FROM_NOW || r->status == 204)
        sv_set_header(r, "Cache-Control", "no-store");
    else if (set_tag(r, from, count))
        r->status = 304;
}

/* ---- server-sent events ---- */

static void put_data(struct es_buffer *b, const struct ds_stream *s, struct esdb_text chunk) {
    es_buffer_add_string(b, "event: data\n");
    if (sv_ds_kind(s->settings.type) == DS_BYTES) {
        es_buffer_add_string(b, "data:");
        sv_add_base64(b, chunk, "");
        es_buffer_add_string(b, "\n");
    } else {
        sv_ds_put_lines(b, chunk);
    }
    es_buffer_add_string(b, "\n");
}

static void put_control(struct es_buffer *b, const struct reader *d, bool is_last) {
    char offset[DS_OFFSET_ROOM];

    es_buffer_add_string(b, "event: control\ndata:{");
    es_put_string(b, "streamNextOffset", sv_ds_put_offset(offset, &d->offset));
    if (is_last)
        es_put_bool(b, "streamClosed", true);
    else
        es_put_formatted(b, "streamCursor", "%" PRIu64, next_cursor(d));
    if (is_at_tail(d))
        es_put_bool(b, "upToDate", true);
    es_buffer_add_string(b, "}\nid:");
    es_buffer_add_string(b, is_last ? FINAL_ID : offset);
    es_buffer_add_string(b, "\n\n");
}

static void begin_events(struct http_request *r, const struct ds_stream *s) {
    const struct reader *d = r->state;

    if (d->from == FROM_NOW && s->settings.is_closed) {
        sv_ds_set_offset(r, s, &d->offset);
        sv_set_header(r, "Stream-Up-To-Date", "true");
    }
    r->type = HTTP_EVENT_STREAM;
    sv_set_header(r, "X-Accel-Buffering", "no");
    if (sv_ds_kind(s->settings.type) == DS_BYTES)
        sv_set_header(r, "Stream-SSE-Data-Encoding", "base64");
    sv_stream(r);
}

/* When the server stops, the answer simply ends: clients reconnect with the last offset. */
static void send_events(struct http_request *r) {
    struct reader *d = r->state;
    const struct ds_stream *s = &d->stream;
    struct es_buffer chunk = {0};
    uint64_t from = d->offset.version, now_ms = es_monotonic_ms();
    bool is_first = !d->has_begun, is_last;
    size_t count;

    if (!prepare(r) || !read_chunk(r, HTTP_PART_SIZE, &chunk, &count))
        return;
    if (is_first)
        begin_events(r, s);
    if (chunk.len > 0)
        put_data(&r->out, s, es_buffer_text(&chunk));
    r->out.failed |= chunk.failed;
    es_buffer_release(&chunk);
    is_last = is_at_tail(d) && s->settings.is_closed;
    if (is_first || is_last || d->offset.version != from)
        put_control(&r->out, d, is_last);
    d->due_ms = sv_keep_alive(r, FMT_TEXT(":\n\n"), HTTP_KEEP_ALIVE_MS);
    if (is_last || r->stopping)
        return;
    if (is_at_tail(d))
        wait_for_more(r, now_ms, send_events);
    else
        sv_work(r, send_events);
}

/* ---- HEAD ---- */

static void set_expiry(struct http_request *r, uint64_t epoch_us) {
    enum es_time_precision shortest = ES_TO_SECONDS;
    char text[ES_RFC3339_ROOM];

    if (epoch_us % 1000000 != 0)
        shortest = epoch_us % 1000 != 0 ? ES_TO_MICROSECONDS : ES_TO_MILLISECONDS;
    sv_set_header(r, "Stream-Expires-At", es_rfc3339(epoch_us, shortest, text));
}

static void describe(struct http_request *r) {
    const struct ds_stream *s = &((struct reader *)r->state)->stream;

    sv_set_header(r, "Cache-Control", "no-store");
    if (!load(r))
        return;
    r->type = s->settings.type;
    sv_ds_set_tail(r, s);
    if (s->settings.ttl_s != ES_DS_NEVER)
        sv_print_header(r, "Stream-TTL", "%" PRIu64, s->settings.ttl_s);
    if (s->settings.expires_us != ES_DS_NEVER)
        set_expiry(r, s->settings.expires_us);
}

/* ---- the request ---- */

static bool parse(struct http_request *r, struct reader *d) {
    const char *offset = sv_parameter(r, "offset"), *live = sv_parameter(r, "live");
    uint64_t cursor = 0, timeout_s = HTTP_KEEP_ALIVE_MS / 1000;

    if (live && strcmp(live, "long-poll") != 0 && strcmp(live, "sse") != 0)
        return sv_invalid(r, "live: invalid value '%s'; use long-poll, sse", live);
    if (live && !offset)
        return sv_invalid(r, "live=%s needs an offset; -1 is the beginning", live);
    if (live)
        d->mode = strcmp(live, "sse") == 0 ? SSE : LONG_POLL;
    if (offset && strcmp(offset, "-1") != 0)
        d->from = strcmp(offset, "now") == 0 ? FROM_NOW : FROM_OFFSET;
    if (d->from == FROM_OFFSET && !sv_ds_parse_offset(offset, &d->offset))
        return sv_invalid(r, "offset: invalid value '%s'; use -1, now, a Stream-Next-Offset", offset);
    if (!sv_number(r, "cursor", 0, DS_NUMBER_MAX, &cursor) ||
        !sv_number(r, "timeout", 0, HTTP_WAIT_MAX_MS / 1000, &timeout_s))
        return false;
    if (sv_parameter(r, "timeout") && d->mode != LONG_POLL)
        return sv_invalid(r, "timeout needs live=long-poll");
    if (cursor >= next_cursor(d))
        d->cursor = cursor + 1 + es_clock_us() % CURSOR_JITTER;
    d->due_ms = es_monotonic_ms() + 1000 * timeout_s;
    return true;
}

/* False: the answer is complete. */
static bool take_last_id(struct http_request *r, struct reader *d) {
    const char *id = d->mode == SSE ? sv_header(r, "Last-Event-ID") : NULL;

    if (!id || *id == '\0')
        return true;
    if (strcmp(id, FINAL_ID) == 0) {
        r->status = 204;
        return false;
    }
    d->from = FROM_OFFSET;
    return sv_ds_parse_offset(id, &d->offset) || sv_invalid(r, "Last-Event-ID: not the id of an event of this server");
}

void sv_ds_begin_read(struct http_request *r) {
    struct reader *d = sv_new_state(r, sizeof *d, NULL);

    sv_set_header(r, "Content-Disposition", "attachment");
    if (!sv_ds_admit(r))
        return;
    if (r->is_head)
        sv_work(r, describe);
    else if (parse(r, d) && take_last_id(r, d) && (d->mode == CATCH_UP || sv_admit_follower(r)))
        sv_work(r, d->mode == SSE ? send_events : answer_chunk);
}
