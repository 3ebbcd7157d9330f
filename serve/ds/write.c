/* write.c: PUT, POST and DELETE /ds/NAME.
 *
 *   begin -> receive -> decide -> [writer] -> appended -> [settle] -> answer
 *                         ^-----------------------'  after a conflict
 *
 * `decide` loads the stream, and either answers or fills the batch. */
#include <inttypes.h>
#include <strings.h>

#include "format/system_streams.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/batch/batch.h"
#include "serve/auth/access.h"
#include "serve/ds/stream.h"
#include "serve/http/server.h"

#define TTL_MAX_S UINT64_C(3155760000) /* a hundred years */
#define HOST_MAX 260                   /* a name and a port */

/* Producers send several requests at once, which may overtake each other. One that is not far ahead waits for the others. */
#define AHEAD_MAX 16
#define AHEAD_MS 1000

struct writer {
    /* From the request. */
    struct es_ds_settings wanted; /* type[0] == '\0': no Content-Type, or an invalid one */
    const char *seq;              /* NULL: none */
    const char *producer_id;      /* NULL: none */
    uint64_t epoch, number;       /* of the producer */
    bool is_tls;

    http_step *decide, *answer;
    uint64_t began_ms;
    struct ds_stream stream;
    struct ds_producer producer;
    bool has_messages;      /* in the batch */
    uint64_t last_position; /* of the receipt */
};

/* ---- the batch ---- */

static bool strip_json(struct http_request *r) {
    struct es_buffer stripped = {0};
    struct fmt_json_value value;
    struct fmt_json_error err;
    size_t line, column;

    if (fmt_json_scan(r->body.chars, r->body.len, &value, &err) != FMT_JSON_OK) {
        fmt_utf8_place(r->body.chars, err.offset, &line, &column);
        return sv_problem(r, 400, ES_EXIT_INVALID, "line %zu, column %zu: invalid JSON: %s", line, column, err.what);
    }
    if (es_buffer_reserve(&stripped, value.len) != 0)
        return sv_check_buffer(r, &stripped);
    stripped.len = fmt_json_strip(&value, stripped.chars);
    es_buffer_release(&r->body);
    r->body = stripped;
    return true;
}

/* The elements of a JSON array are messages; any other body is one. False: the answer is a problem. */
static bool add_messages(struct http_request *r) {
    struct writer *w = r->state;
    const struct ds_stream *s = &w->stream;
    struct esdb_new_event e = {.stream_id = fmt_text(s->name),
                               .event_type = fmt_text(DS_EVENT_TYPE),
                               .binary = sv_ds_kind(s->settings.type) != DS_JSON};
    uint32_t records = esdb_batch_count(r->batch);
    struct esdb_error err = {0};
    struct fmt_json_walk walk;
    int rc = 0;

    w->has_messages = false;
    if (r->body.len == 0)
        return true;
    if (!e.binary && !strip_json(r))
        return false;
    e.data = es_buffer_text(&r->body);
    e.data_content_type = fmt_text(e.binary ? s->settings.type : NULL);
    if (e.binary || e.data.at[0] != '[')
        rc = es_batch_add_valid(r->batch, &e, &err);
    else
        for (fmt_json_walk_init(&walk, e.data); rc == 0 && fmt_json_element(&walk, &e.data);)
            rc = es_batch_add_valid(r->batch, &e, &err);
    if (rc == ESDB_EINVALID || rc == ESDB_EUSAGE) /* names are valid, so it is a size */
        return sv_problem(r, 413, ES_EXIT_INVALID, "%s", err.text);
    w->has_messages = esdb_batch_count(r->batch) > records;
    return rc == 0 || sv_fail(r, rc, &err);
}

/* Fills the batch with the changes to w->stream and w->producer. False: the answer is a problem. */
static bool fill_batch(struct http_request *r, bool with_record) {
    struct writer *w = r->state;

    if (r->batch)
        esdb_batch_clear(r->batch);
    else if (esdb_batch_open(&r->batch) != 0)
        return sv_fail(r, -ENOMEM, NULL);
    return sv_ok(r, sv_ds_expect(r->batch, &w->stream, sv_error())) &&
           (!with_record || sv_ok(r, sv_ds_add_record(r->batch, &w->stream, sv_error()))) &&
           (!w->producer_id || sv_ok(r, sv_ds_add_producer(r->batch, &w->stream, &w->producer, sv_error()))) &&
           add_messages(r);
}

/* ---- appending ---- */

static void try_again(struct http_request *r) {
    const struct writer *w = r->state;

    if (es_monotonic_ms() - w->began_ms < HTTP_WAIT_MAX_MS / 2 && !r->stopping)
        sv_work(r, w->decide);
    else
        sv_unavailable(r, "%s: other requests keep changing it; nothing was written", r->names[0]);
}

/* Lets the client's next read from this node of a cluster see the frame. Without messages, the receipt does not say where
 * the stream ends, so it is loaded again. */
static void settle(struct http_request *r) {
    struct writer *w = r->state;
    struct ds_stream now;
    int rc = esdb_wait_position(r->db, w->last_position, HTTP_LOCK_MS, NULL);

    if (!w->has_messages && sv_ds_has_events(&w->stream)) {
        if (rc != 0) {
            sv_problem(r, 504, ES_EXIT_UNKNOWN, "%s: was closed, but this node does not know where it ends yet",
                       r->names[0]);
            return;
        }
        if (!sv_ds_load(r, &now))
            return;
        if (now.exists && now.generation.first == w->stream.generation.first)
            w->stream.tail = now.tail;
    }
    w->answer(r);
}

static void appended(struct http_request *r) {
    const struct http_appended *a = r->appended;
    struct writer *w = r->state;
    uint64_t end;

    if (sv_ds_is_outdated(a->rc, &a->err)) {
        try_again(r);
        return;
    }
    if (a->rc != 0) {
        sv_fail(r, a->rc, &a->err);
        return;
    }
    w->last_position = a->receipt.last_position;
    for (size_t i = 0; i < a->receipt.stream_count; i++)
        if (!fmt_is_system(a->receipt.streams[i].stream_id))
            w->stream.tail = (struct ds_tail){a->receipt.streams[i].last_version + 1, w->last_position + 1};
    if (w->has_messages && esdb_end_position(r->db, &end, NULL) == 0 && end > w->last_position)
        w->answer(r);
    else
        sv_work(r, settle);
}

static void receive(struct http_request *r) {
    struct writer *w = r->state;

    w->began_ms = es_monotonic_ms();
    sv_work(r, w->decide);
}

static struct writer *begin(struct http_request *r, http_step *decide, http_step *answer) {
    struct writer *w = sv_new_state(r, sizeof *w, NULL);
    const char *type = sv_header(r, "Content-Type"), *closed = sv_header(r, "Stream-Closed");

    w->decide = decide;
    w->answer = answer;
    w->wanted.is_closed = closed && strcasecmp(closed, "true") == 0;
    if (type && !sv_ds_parse_type(type, w->wanted.type))
        w->wanted.type[0] = '\0';
    return w;
}

static bool refuse_type(struct http_request *r) {
    return sv_invalid(r, "Content-Type must be one media type of at most %u bytes, such as application/json",
                      FMT_CONTENT_TYPE_MAX);
}

/* ---- PUT ---- */

/* Clients expect an absolute URL. */
static void set_location(struct http_request *r) {
    const struct writer *w = r->state;
    const char *host = sv_header(r, "Host"), *scheme = sv_header(r, "X-Forwarded-Proto");
    const char *target = sv_exchange(r)->raw_target;
    bool is_tls = w->is_tls || (scheme && strcmp(scheme, "https") == 0);
    int len = (int)strcspn(target, "?");

    if (*target == '/' && host && strlen(host) <= HOST_MAX)
        sv_print_header(r, "Location", "%s://%s%.*s", is_tls ? "https" : "http", host, len, target);
    else
        sv_print_header(r, "Location", "%.*s", len, target);
}

static void answer_existing(struct http_request *r) {
    const struct ds_stream *s = &((struct writer *)r->state)->stream;

    r->type = s->settings.type;
    sv_ds_set_tail(r, s);
}

static void answer_created(struct http_request *r) {
    r->status = 201;
    set_location(r);
    answer_existing(r);
}

static void compare_settings(struct http_request *r, const struct es_ds_settings *has,
                             const struct es_ds_settings *wanted) {
    if (!sv_ds_is_same_type(has->type, wanted->type))
        sv_conflict(r, "%s: already exists with the content type %s", r->names[0], has->type);
    else if (has->ttl_s != wanted->ttl_s || has->expires_us != wanted->expires_us)
        sv_conflict(r, "%s: already exists with another lifetime", r->names[0]);
    else if (has->is_closed != wanted->is_closed)
        sv_conflict(r, "%s: already exists, and is %s", r->names[0], has->is_closed ? "closed" : "open");
    else
        answer_existing(r);
}

static void decide_create(struct http_request *r) {
    struct writer *w = r->state;
    struct ds_stream *s = &w->stream;

    if (!sv_confirm(r) || !sv_ds_load(r, s))
        return;
    if (s->exists) {
        compare_settings(r, &s->settings, &w->wanted);
        return;
    }
    if (s->is_forbidden) {
        sv_conflict(r, "%s: was permanently deleted; its name cannot be reused", s->name);
        return;
    }
    s->exists = true;
    s->settings = w->wanted;
    s->generation.created = (uint64_t)(s->record + 2);
    if (fill_batch(r, true))
        sv_append(r, r->batch, 0, HTTP_LOCK_MS, appended);
}

/* A lifetime is a deletion, so it needs that grant. */
static bool parse_lifetime(struct http_request *r, struct es_ds_settings *out) {
    const char *ttl = sv_header(r, "Stream-TTL"), *expires = sv_header(r, "Stream-Expires-At");

    out->ttl_s = out->expires_us = ES_DS_NEVER;
    if (ttl && expires)
        return sv_invalid(r, "Stream-TTL and Stream-Expires-At are mutually exclusive");
    if (ttl && (!sv_ds_parse_number(fmt_text(ttl), &out->ttl_s) || out->ttl_s > TTL_MAX_S))
        return sv_invalid(r, "Stream-TTL must be a number of seconds, at most %" PRIu64, TTL_MAX_S);
    if (expires && !sv_ds_parse_time(expires, &out->expires_us))
        return sv_invalid(r, "Stream-Expires-At must be a time such as 2030-01-31T12:00:00Z");
    return (!ttl && !expires) || sv_allow(r, ESDB_STREAM_DELETE, fmt_text(r->names[0]));
}

void sv_ds_begin_create(struct http_request *r) {
    struct writer *w = begin(r, decide_create, answer_created);

    w->is_tls = sv_exchange(r)->peer->is_tls;
    if (!sv_header(r, "Content-Type"))
        sv_ds_parse_type("application/octet-stream", w->wanted.type);
    if (sv_ds_admit(r) && (w->wanted.type[0] || refuse_type(r)) && parse_lifetime(r, &w->wanted))
        sv_read_body(r, receive);
}

/* ---- POST ---- */

/* Also for a repeated request, which has appended nothing. */
static void answer_appended(struct http_request *r) {
    const struct writer *w = r->state;

    r->status = w->producer_id && w->has_messages ? 200 : 204;
    sv_ds_set_tail(r, &w->stream);
    if (w->producer_id && w->producer.is_known) {
        sv_print_header(r, "Producer-Epoch", "%" PRIu64, w->producer.at.epoch);
        sv_print_header(r, "Producer-Seq", "%" PRIu64, w->producer.at.seq);
    }
}

/* The following checks return whether the request goes on. If not, it is answered, or waits. */

static bool check_open(struct http_request *r) {
    const struct writer *w = r->state;
    const struct ds_producer *p = &w->producer;

    if (!w->stream.settings.is_closed)
        return true;
    if (r->body.len == 0 || (p->is_known && p->at.has_closed && p->at.epoch == w->epoch && p->at.seq == w->number)) {
        answer_appended(r);
        return false;
    }
    sv_ds_set_tail(r, &w->stream);
    return sv_conflict(r, "%s: is closed", r->names[0]);
}

static bool check_type(struct http_request *r) {
    const struct writer *w = r->state;
    const char *type = w->stream.settings.type;

    if (r->body.len == 0)
        return true;
    if (!w->wanted.type[0])
        return refuse_type(r);
    return sv_ds_is_same_type(type, w->wanted.type) ||
           sv_conflict(r, "%s: has the content type %s, not %s", r->names[0], type, w->wanted.type);
}

static bool refuse_gap(struct http_request *r, uint64_t expected) {
    const struct writer *w = r->state;
    uint64_t waited_ms = es_monotonic_ms() - w->began_ms;

    if (w->number - expected <= AHEAD_MAX && waited_ms < AHEAD_MS && !r->stopping) {
        sv_await(r, fmt_text(r->names[0]), w->stream.end_position, (int)(AHEAD_MS - waited_ms), w->decide);
        return false;
    }
    if (w->producer.is_known && w->epoch > w->producer.at.epoch)
        return sv_invalid(r, "a new Producer-Epoch must begin with Producer-Seq 0");
    sv_print_header(r, "Producer-Expected-Seq", "%" PRIu64, expected);
    sv_print_header(r, "Producer-Received-Seq", "%" PRIu64, w->number);
    return sv_conflict(r, "%s: expected Producer-Seq %" PRIu64 ", received %" PRIu64, r->names[0], expected, w->number);
}

static bool refuse_lost(struct http_request *r, uint64_t epoch) {
    char advice[48] = "use another Producer-Id";

    if (epoch != ES_DS_NEVER) {
        sv_print_header(r, "Producer-Epoch", "%" PRIu64, epoch);
        snprintf(advice, sizeof advice, "begin an epoch above %" PRIu64, epoch);
    }
    return sv_problem(r, 403, esdb_exit_status(ESDB_EHISTORY),
                      "%s: the producer's state was lost in a restore; see which messages are there, and %s",
                      r->names[0], advice);
}

static bool check_producer(struct http_request *r) {
    const struct writer *w = r->state;
    const struct ds_producer *p = &w->producer;
    uint64_t expected = p->is_known && p->at.epoch == w->epoch ? p->at.seq + 1 : 0;

    if (p->is_lost && w->epoch <= p->at.epoch)
        return refuse_lost(r, p->at.epoch);
    if (p->is_known && w->epoch < p->at.epoch) {
        sv_print_header(r, "Producer-Epoch", "%" PRIu64, p->at.epoch);
        return sv_problem(r, 403, ES_EXIT_CONFLICT, "%s: the producer has moved on to epoch %" PRIu64, r->names[0],
                          p->at.epoch);
    }
    if (w->number < expected) {
        answer_appended(r);
        return false;
    }
    return w->number == expected || refuse_gap(r, expected);
}

static bool check_seq(struct http_request *r) {
    const struct writer *w = r->state;

    return strcmp(w->seq, w->stream.settings.seq) > 0 ||
           sv_conflict(r, "%s: Stream-Seq must sort after '%s'", r->names[0], w->stream.settings.seq);
}

static bool load_for_append(struct http_request *r) {
    struct writer *w = r->state;

    if (!sv_confirm(r) || !sv_ds_load(r, &w->stream))
        return false;
    if (!w->stream.exists)
        return sv_ds_not_found(r);
    return !w->producer_id ||
           sv_ok(r, sv_ds_load_producer(r->db, &w->stream, w->producer_id, &w->producer, sv_error()));
}

static void decide_append(struct http_request *r) {
    struct writer *w = r->state;
    struct ds_producer *p = &w->producer;

    w->has_messages = false;
    if (r->body.len == 0 && !w->wanted.is_closed) {
        sv_problem(r, 400, ES_EXIT_INVALID, "the body is empty");
        return;
    }
    if (!load_for_append(r) || !check_open(r) || !check_type(r) || (w->producer_id && !check_producer(r)) ||
        (w->seq && !check_seq(r)))
        return;
    if (w->seq)
        snprintf(w->stream.settings.seq, sizeof w->stream.settings.seq, "%s", w->seq);
    w->stream.settings.is_closed = p->at.has_closed = w->wanted.is_closed;
    p->is_known = true;
    p->at.epoch = w->epoch;
    p->at.seq = w->number;
    if (!fill_batch(r, w->seq || w->wanted.is_closed))
        return;
    if (r->body.len > 0 && !w->has_messages)
        sv_problem(r, 400, ES_EXIT_INVALID, "the array is empty");
    else
        sv_append(r, r->batch, 0, HTTP_LOCK_MS, appended);
}

static bool parse_producer(struct http_request *r, struct writer *w) {
    const char *epoch = sv_header(r, "Producer-Epoch"), *number = sv_header(r, "Producer-Seq");

    w->producer_id = sv_header(r, "Producer-Id");
    if (!w->producer_id && !epoch && !number)
        return true;
    if (!w->producer_id || !*w->producer_id || !epoch || !number)
        return sv_invalid(r, "Producer-Id, Producer-Epoch and Producer-Seq must be given together");
    return (sv_ds_parse_number(fmt_text(epoch), &w->epoch) && sv_ds_parse_number(fmt_text(number), &w->number)) ||
           sv_invalid(r, "Producer-Epoch and Producer-Seq must be numbers from 0 to %" PRIu64, DS_NUMBER_MAX);
}

static bool parse_seq(struct http_request *r, struct writer *w) {
    size_t len = (w->seq = sv_header(r, "Stream-Seq")) ? strlen(w->seq) : 0;

    return !w->seq || (len > 0 && len < ES_DS_SEQ_ROOM && fmt_utf8_valid(w->seq, len, NULL)) ||
           sv_invalid(r, "Stream-Seq must be 1 to %d bytes of UTF-8", ES_DS_SEQ_ROOM - 1);
}

void sv_ds_begin_append(struct http_request *r) {
    struct writer *w = begin(r, decide_append, answer_appended);

    if (sv_ds_admit(r) && parse_producer(r, w) && parse_seq(r, w))
        sv_read_body(r, receive);
}

/* ---- DELETE ---- */

static void decide_delete(struct http_request *r) {
    struct ds_stream *s = &((struct writer *)r->state)->stream;
    struct esdb_error err = {0};
    int rc;

    if (!sv_confirm(r) || !sv_ds_load(r, s))
        return;
    if (!s->exists)
        sv_ds_not_found(r);
    else if (sv_ds_is_outdated(rc = sv_ds_delete(r->db, s, &err), &err))
        try_again(r);
    else if (rc != 0)
        sv_fail(r, rc, &err);
}

void sv_ds_begin_delete(struct http_request *r) {
    begin(r, decide_delete, NULL);
    if (sv_ds_admit(r))
        receive(r);
}
