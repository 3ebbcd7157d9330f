/* trace_otlp.c: see trace_otlp.h. Ids are hashes of the events' ids, so an export can be repeated. */
#include "cmd/trace/trace_otlp.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/trace/trace_draw.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"

#define VALUE_MAX 1024u /* of a member of the metadata; a longer one is ignored */

/* Lower-case hexadecimal digits; "": none. */
struct context {
    char trace[33], span[17];
};

enum text { TYPE, STREAM, EVENT_ID, CORRELATION_ID, TEXTS };

struct otlp_span {
    uint64_t position, version, epoch_us;
    struct esdb_text text[TEXTS]; /* in one allocation, owned by the first */
    char key[17], cause_key[17];  /* hashes of its event_id and causation_id */
    struct context given;         /* its traceparent */
    struct context own;
    struct otlp_span *cause; /* NULL: none among these events */
    bool follows_cause;      /* the cause is its parent, and not just a link */
};

/* ---- reading events ---- */

static void hash(struct esdb_text text, char *hex, size_t room) {
    unsigned char digest[crypto_generichash_BYTES_MIN];

    crypto_generichash(digest, sizeof digest, (const unsigned char *)text.at, text.len, NULL, 0);
    sodium_bin2hex(hex, room, digest, room / 2);
}

/* Returns a string or number of the metadata as text, in `room`. len 0: none. */
static struct esdb_text member(const struct esdb_event *e, const char *key, char room[VALUE_MAX]) {
    struct esdb_text value;
    size_t len;

    if (!fmt_json_member(e->metadata, fmt_text(key), &value))
        return (struct esdb_text){room, 0};
    if (*value.at != '"')
        return (struct esdb_text){value.at, strchr("-0123456789", *value.at) && value.len <= VALUE_MAX ? value.len : 0};
    len = fmt_json_decode(value, room, VALUE_MAX);
    return (struct esdb_text){room, len == SIZE_MAX ? 0 : len};
}

static bool is_hex(const char *at, size_t len) {
    while (len > 0 && *at && strchr("0123456789abcdef", *at))
        at++, len--;
    return len == 0;
}

static bool is_id(const char *at, size_t len) {
    return is_hex(at, len) && at[len] == '-' && strspn(at, "0") < len;
}

/* W3C Trace Context, section 3.2: VERSION-TRACE-SPAN-FLAGS, and more only in later versions. An invalid one is ignored. */
static void parse_traceparent(struct esdb_text t, struct context *out) {
    if (t.len < 55 || !is_hex(t.at, 2) || memcmp(t.at, "ff", 2) == 0 || t.at[2] != '-' || !is_id(t.at + 3, 32) ||
        !is_id(t.at + 36, 16) || !is_hex(t.at + 53, 2) ||
        (t.len > 55 && (t.at[55] != '-' || memcmp(t.at, "00", 2) == 0)))
        return;
    memcpy(out->trace, t.at + 3, 32);
    memcpy(out->span, t.at + 36, 16);
}

static void copy_texts(struct otlp_span *s, const struct esdb_text text[TEXTS]) {
    size_t len = 1;
    char *at;

    for (int i = 0; i < TEXTS; i++)
        len += text[i].len;
    at = cmd_alloc(len);
    for (int i = 0; i < TEXTS; at += text[i++].len)
        s->text[i] = (struct esdb_text){memcpy(at, text[i].at, text[i].len), text[i].len};
}

void cmd_otlp_add(struct cmd_otlp *o, const struct esdb_event *e) {
    char room[VALUE_MAX];
    struct esdb_text cause;
    struct otlp_span *s;

    if (o->count == o->room)
        o->spans = cmd_grow(o->spans, (o->room = 2 * o->room + 16) * sizeof *o->spans);
    s = &o->spans[o->count++];
    *s = (struct otlp_span){.position = e->position, .version = e->version, .epoch_us = e->epoch_us};
    copy_texts(s, (struct esdb_text[]){e->event_type, e->stream_id, e->event_id, member(e, "correlation_id", room)});
    hash(e->event_id, s->key, sizeof s->key);
    if ((cause = member(e, "causation_id", room)).len > 0)
        hash(cause, s->cause_key, sizeof s->cause_key);
    parse_traceparent(member(e, "traceparent", room), &s->given);
}

void cmd_otlp_release(struct cmd_otlp *o) {
    for (size_t i = 0; i < o->count; i++)
        free((char *)o->spans[i].text[0].at);
    free(o->spans);
}

/* ---- connecting them ---- */

static int by_position(const void *a, const void *b) {
    const struct otlp_span *x = a, *y = b;

    return (x->position > y->position) - (x->position < y->position);
}

static int by_key(const void *a, const void *b) {
    const struct otlp_span *const *x = a, *const *y = b;
    int order = strcmp((*x)->key, (*y)->key);

    return order ? order : by_position(*x, *y);
}

/* Returns the oldest event with that key, or NULL. */
static struct otlp_span *find(struct otlp_span **sorted, size_t count, const char *key) {
    size_t low = 0, high = count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (strcmp(sorted[middle]->key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < count && strcmp(sorted[low]->key, key) == 0 ? sorted[low] : NULL;
}

/* An event id is unique only within its stream. */
static void name_span(struct otlp_span *s, bool is_oldest) {
    char text[sizeof s->key + 24];

    if (is_oldest)
        memcpy(s->own.span, s->key, sizeof s->key);
    else
        hash((struct esdb_text){text, (size_t)snprintf(text, sizeof text, "%s@%" PRIu64, s->key, s->position)},
             s->own.span, sizeof s->own.span);
}

/* A traceparent takes precedence over the cause, unless it is a copy of the cause's. Only an earlier event can be a
 * parent, which rules out cycles. */
static void choose_trace(struct otlp_span *s) {
    s->follows_cause =
        s->cause && s->cause < s && (!*s->given.trace || memcmp(&s->given, &s->cause->given, sizeof s->given) == 0);
    if (s->follows_cause || *s->given.trace)
        memcpy(s->own.trace, s->follows_cause ? s->cause->own.trace : s->given.trace, sizeof s->own.trace);
    else
        hash(s->text[s->text[CORRELATION_ID].len ? CORRELATION_ID : EVENT_ID], s->own.trace, sizeof s->own.trace);
}

static void connect_spans(struct cmd_otlp *o) {
    struct otlp_span **sorted = cmd_alloc(o->count * sizeof(struct otlp_span *));

    qsort(o->spans, o->count, sizeof *o->spans, by_position);
    for (size_t i = 0; i < o->count; i++)
        sorted[i] = &o->spans[i];
    qsort(sorted, o->count, sizeof(struct otlp_span *), by_key);
    for (struct otlp_span *s = o->spans; s < o->spans + o->count; s++) {
        name_span(s, find(sorted, o->count, s->key) == s);
        if ((s->cause = find(sorted, o->count, s->cause_key)) == s)
            s->cause = NULL;
        choose_trace(s);
    }
    free(sorted);
}

/* ---- printing ---- */

static void put_attribute(struct es_buffer *b, const char *key, const char *type, struct esdb_text value) {
    es_put_object(b, NULL);
    es_put_string(b, "key", key);
    es_put_object(b, "value");
    es_put_text(b, type, value);
    es_put_end(b);
    es_put_end(b);
}

static void put_integer(struct es_buffer *b, const char *key, uint64_t value) {
    char digits[20];

    put_attribute(b, key, "intValue", (struct esdb_text){digits, (size_t)(es_number_print(digits, value) - digits)});
}

/* Begins an object with the ids of a span. */
static void put_ids(struct es_buffer *b, const struct context *c) {
    es_put_object(b, NULL);
    es_put_string(b, "traceId", c->trace);
    es_put_string(b, "spanId", c->span);
}

/* Ends an object and the array of which it is the only element. */
static void end_only_element(struct es_buffer *b) {
    es_put_end(b);
    es_put_array_end(b);
}

static void put_span(struct es_buffer *b, const struct otlp_span *s) {
    const char *parent = s->follows_cause ? s->cause->own.span : s->given.span;

    put_ids(b, &s->own);
    if (*parent)
        es_put_string(b, "parentSpanId", parent);
    es_put_text(b, "name", s->text[TYPE]);
    es_put_number(b, "kind", 1);
    es_put_formatted(b, "startTimeUnixNano", "%" PRIu64 "000", s->follows_cause ? s->cause->epoch_us : s->epoch_us);
    es_put_formatted(b, "endTimeUnixNano", "%" PRIu64 "000", s->epoch_us);
    es_put_array(b, "attributes");
    put_attribute(b, "esdb.stream_id", "stringValue", s->text[STREAM]);
    put_attribute(b, "esdb.event_id", "stringValue", s->text[EVENT_ID]);
    if (s->text[CORRELATION_ID].len > 0)
        put_attribute(b, "esdb.correlation_id", "stringValue", s->text[CORRELATION_ID]);
    put_integer(b, "esdb.version", s->version);
    put_integer(b, "esdb.position", s->position);
    es_put_array_end(b);
    if (s->cause && !s->follows_cause) {
        es_put_array(b, "links");
        put_ids(b, &s->cause->own);
        end_only_element(b);
    }
    es_put_end(b);
    cmd_draw_part(b);
}

static void put_resource(struct es_buffer *b, const esdb *db) {
    const char *service = getenv("OTEL_SERVICE_NAME");
    struct esdb_settings settings;
    char id[37];

    if (!service || !*service || !fmt_utf8_valid(service, strlen(service), NULL))
        service = "esdb";
    esdb_get_settings(db, &settings);
    es_uuid_print(settings.store_id, id);
    es_put_object(b, "resource");
    es_put_array(b, "attributes");
    put_attribute(b, "service.name", "stringValue", fmt_text(service));
    put_attribute(b, "esdb.store_id", "stringValue", fmt_text(id));
    es_put_array_end(b);
    es_put_end(b);
}

void cmd_otlp_print(struct cmd_otlp *o, const esdb *db) {
    struct es_buffer *b = cmd_record();

    if (o->count > 0)
        connect_spans(o);
    es_put_array(b, "resourceSpans");
    es_put_object(b, NULL);
    put_resource(b, db);
    es_put_array(b, "scopeSpans");
    es_put_object(b, NULL);
    es_put_object(b, "scope");
    es_put_string(b, "name", "esdb-trace");
    es_put_string(b, "version", ESDB_VERSION);
    es_put_end(b);
    es_put_array(b, "spans");
    for (size_t i = 0; i < o->count && !cmd_stdout()->failed; i++)
        put_span(b, &o->spans[i]);
    es_put_array_end(b);
    end_only_element(b);
    end_only_element(b);
    cmd_print_record(b);
}
