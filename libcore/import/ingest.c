/* ingest.c: see ingest.h. */
#include "libcore/import/ingest.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/limits.h"
#include "format/text/base64.h"
#include "format/text/container.h"
#include "format/text/encoding.h"
#include "format/text/json_path.h"
#include "libcore/base/advice.h"
#include "libcore/base/error.h"
#include "libcore/base/field_names.h"
#include "libcore/base/number.h"
#include "libcore/import/cloudevent_input.h"
#include "libcore/import/ingest_inside.h"
#include "libcore/import/source_event.h"

enum es_ingest_result es_ingest_bad(struct es_ingest *g, const char *at, const char *format, ...) {
    va_list args;

    g->bad.at = (size_t)(at - g->in.at);
    g->bad.end = 0;
    g->bad.syntax = g->bad.is_doubt = false;
    va_start(args, format);
    vsnprintf(g->bad.text, sizeof g->bad.text, format, args);
    va_end(args);
    return ES_INGEST_BAD;
}

enum es_ingest_result es_ingest_bad_syntax(struct es_ingest *g, const char *at, const char *what) {
    es_ingest_bad(g, at, "%s", what);
    g->bad.syntax = true;
    return ES_INGEST_BAD;
}

enum es_ingest_result es_ingest_doubt(struct es_ingest *g, enum es_warning w, const char *at, const char *format, ...) {
    char cause[sizeof g->bad.text - 100], option[ES_ADVICE_ROOM];
    va_list args;

    if (es_is_accepted(w))
        return ES_INGEST_EVENT;
    va_start(args, format);
    vsnprintf(cause, sizeof cause, format, args);
    va_end(args);
    snprintf(option, sizeof option, "--no-warn %s", es_warning_name(w));
    es_ingest_bad(g, at, "%s [%s]; to accept it even so, add %s", cause, es_warning_name(w), ES_ADVICE(option));
    g->bad.final = g->bad.is_doubt = true;
    return ES_INGEST_BAD;
}

/* ---- opening and closing ---- */

int es_ingest_init(struct es_ingest *g, const struct esdb_import_options *o, struct esdb_error *err) {
    *g = (struct es_ingest){.o = o, .needs_object = true, .is_mapped = es_maps_its_input(o)};
    int rc = es_members_init(&g->members, o->metadata, err);

    es_mapping_init(&g->mapping, o);
    g->in.converter.may_have_mark = o->form != ESDB_IMPORT_RAW;
    es_ingest_set_growing(g, o->resume != NULL);
    if (o->resume) /* its record does not say where in an array the input goes on */
        g->array = ES_ARRAY_NONE;
    if (o->source_event_id.len > 0)
        es_members_set_rule(&g->members, ES_SOURCE_KEY, ES_MEMBER_REPLACES);
    return rc;
}

static void prepare_line_ends(struct es_ingest *g) {
    g->in.line_ends = es_dialect_line_ends(&g->dialect, g->o->form);
    if (g->may_grow)
        g->in.line_ends.kind = FMT_ENDS_ARE_KEPT;
}

void es_ingest_set_growing(struct es_ingest *g, bool may_grow) {
    g->may_grow = may_grow;
    prepare_line_ends(g);
}

void es_ingest_set_dialect(struct es_ingest *g, const struct es_dialect *dialect) {
    g->dialect = *dialect;
    g->in.converter.encoding = dialect->encoding;
    prepare_line_ends(g);
}

void es_ingest_release(struct es_ingest *g) {
    es_input_release(&g->in);
    es_buffer_release(&g->room);
    es_buffer_release(&g->own);
    es_rows_release(&g->rows);
    es_pool_release(&g->members.memory);
}

struct esdb_text es_ingest_merge_members(struct es_ingest *g, struct esdb_text object) {
    if (!object.at) {
        memcpy(es_ingest_room_end(g), "{}", 2);
        object = es_ingest_keep(g, 2);
    }
    g->room.len -= object.len;
    return es_ingest_keep(g, es_members_merge(&g->members, es_ingest_room_end(g), object.len));
}

/* ---- an event from its envelope ---- */

/* Decodes a key's string. Returns NULL, or what is wrong. */
static const char *take_text(struct es_ingest *g, const struct fmt_json_value *v, struct esdb_text *out) {
    size_t len;

    if (v->kind != '"')
        return "must be a string";
    *out = (struct esdb_text){v->at + 1, v->len - 2};
    if (memchr(out->at, '\\', out->len)) {
        if (fmt_json_unescape(v, es_ingest_room_end(g), &len) != 0)
            return "contains an unpaired surrogate escape";
        *out = es_ingest_keep(g, len);
    }
    return out->len == 0 ? "is empty" : NULL;
}

static const char *take_base64(struct es_ingest *g, const struct fmt_json_value *v, struct esdb_text *out) {
    struct esdb_text text = {v->at, 0};
    const char *wrong = take_text(g, v, &text);
    size_t len;

    if (wrong && (v->kind != '"' || text.len > 0)) /* an empty string is valid here */
        return wrong;
    if (fmt_base64_decode(text.at, text.len, es_ingest_room_end(g), &len, NULL) != 0)
        return "is not base 64 (RFC 4648, with padding)";
    *out = es_ingest_keep(g, len);
    return NULL;
}

/* Parses microseconds, or ISO 8601. */
static const char *take_time(struct es_ingest *g, const struct fmt_json_value *v, uint64_t *out) {
    struct esdb_text text;
    const char *wrong;

    if (v->kind == '"') {
        wrong = take_text(g, v, &text);
        return wrong || es_event_time(text, out, g->wrong_time) ? wrong : g->wrong_time;
    }
    if (v->kind != '0')
        return "must be a positive integer, or a time in ISO 8601";
    return es_digits_parse((struct esdb_text){v->at, v->len}, out) && *out > 0 ? NULL : "must be a positive integer";
}

struct esdb_text es_ingest_take_json(struct es_ingest *g, const struct fmt_json_value *v) {
    return v->has_space ? es_ingest_keep(g, fmt_json_strip(v, es_ingest_room_end(g)))
                        : (struct esdb_text){v->at, v->len};
}

static const char *take_metadata(struct es_ingest *g, const struct fmt_json_value *v, struct esdb_text *out) {
    if (v->at && v->kind != '{' && g->members.count > 0 && g->needs_object)
        return "must be an object, because -m, --tag or --caused-by adds to it";
    if (v->at && v->kind == '{' && g->members.count > 0) {
        struct esdb_text own = es_ingest_keep(g, fmt_json_strip(v, es_ingest_room_end(g)));
        const char *wrong = es_members_conflict(&g->members, own);

        if (wrong)
            return wrong;
        *out = es_ingest_merge_members(g, own);
    } else if (!v->at && g->members.count > 0) {
        *out = es_ingest_merge_members(g, (struct esdb_text){NULL, 0});
    } else if (v->at) {
        *out = es_ingest_take_json(g, v);
    }
    return NULL;
}

/* Parses JSON that is encoded in base64, which CloudEvents allows. */
static const char *take_json_bytes(struct es_ingest *g, struct esdb_text *data) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    if (fmt_json_scan(data->at, data->len, &v, &err) != FMT_JSON_OK)
        return "is not JSON, although datacontenttype says so";
    *data = es_ingest_take_json(g, &v);
    return NULL;
}

/* Takes the data and its content type. Sets *key to the one that is wrong. */
static const char *take_data(struct es_ingest *g, struct esdb_new_event *e, enum fmt_envelope_key *key) {
    const struct fmt_json_value *k = g->envelope.key;
    const char *wrong = NULL;

    *key = FMT_KEY_DATA_CONTENT_TYPE;
    if (k[*key].at && (wrong = take_text(g, &k[*key], &e->data_content_type)))
        return wrong;
    *key = FMT_KEY_DATA_BASE64;
    if (!k[*key].at) {
        if (k[FMT_KEY_DATA].at)
            e->data = es_ingest_take_json(g, &k[FMT_KEY_DATA]);
    } else {
        if (k[FMT_KEY_DATA].at)
            return "and data are mutually exclusive";
        if (fmt_text_equal(e->data_content_type, json_type) && !g->is_cloudevent)
            return "cannot have data_content_type application/json; use data";
        if ((wrong = take_base64(g, &k[*key], &e->data)))
            return wrong;
        e->binary = !fmt_text_equal(e->data_content_type, json_type);
        if (!e->binary && (wrong = take_json_bytes(g, &e->data)))
            return wrong;
        if (e->data_content_type.len == 0)
            e->data_content_type = binary_type;
    }
    if (fmt_text_equal(e->data_content_type, json_type))
        e->data_content_type = (struct esdb_text){NULL, 0};
    return NULL;
}

bool es_ingest_is_delivered(const struct es_ingest *g, const struct esdb_new_event *e) {
    if (g->dialect.may_be_delivered) /* only an event that was read from a store has a position */
        return g->envelope.key[FMT_KEY_POSITION].at && !fmt_text_equal(e->event_type, g->o->event_type);
    return g->dialect.delivered_id && fmt_text_is(e->event_type, g->dialect.delivered_type) &&
           (!g->envelope.key[FMT_KEY_EVENT_ID].at || fmt_text_is(e->event_id, g->dialect.delivered_id));
}

/* Takes the keys of the envelope, except data and metadata. */
static const char *take_names(struct es_ingest *g, struct esdb_new_event *e, enum fmt_envelope_key *key) {
    const struct fmt_json_value *k = g->envelope.key;
    const char *wrong;

    *key = FMT_KEY_STREAM_ID;
    e->stream_id = g->o->stream_id;
    if (k[*key].at && (wrong = take_text(g, &k[*key], &e->stream_id)))
        return wrong;
    if (!e->stream_id.at)
        return "is missing, and no STREAM was given";
    if (g->o->stream_id.at && !fmt_text_equal(e->stream_id, g->o->stream_id))
        return k[FMT_KEY_POSITION].at ? "is not the STREAM that was given; to copy events to another stream, read them "
                                        "with esdb-read --fields event_type,data,metadata"
                                      : "is not the STREAM that was given";
    *key = FMT_KEY_EVENT_TYPE;
    e->event_type = g->o->event_type;
    if (k[*key].at && (wrong = take_text(g, &k[*key], &e->event_type)))
        return wrong;
    if (!e->event_type.at)
        return "is missing, and no -t TYPE was given";
    *key = FMT_KEY_EVENT_ID;
    if (k[*key].at && (wrong = take_text(g, &k[*key], &e->event_id)))
        return wrong;
    *key = FMT_KEY_EVENT_TYPE;
    if (g->dialect.delivered_id && g->o->stream_id.at && k[FMT_KEY_EVENT_ID].at && es_ingest_is_delivered(g, e))
        return "is that of the event that esdb-tail delivered, which would be copied; for a new event, pass only its "
               "data, as with jq '{data}'; for a copy, leave out -t";
    *key = FMT_KEY_METADATA_CONTENT_TYPE;
    if (k[*key].at && (wrong = take_text(g, &k[*key], &e->metadata_content_type)))
        return wrong;
    if (fmt_text_equal(e->metadata_content_type, json_type))
        e->metadata_content_type = (struct esdb_text){NULL, 0};
    *key = FMT_KEY_EPOCH_US;
    if (g->o->preserve && k[*key].at)
        return take_time(g, &k[*key], &e->epoch_us);
    return NULL;
}

/* Returns where a key's value is in the input. The value of a converted event is elsewhere, so returns the start of the
 * event. */
static const char *key_place(const struct es_ingest *g, enum fmt_envelope_key key) {
    const struct fmt_envelope *v = &g->envelope;

    return v->key[key].at && !g->is_cloudevent && !g->is_mapped ? v->key[key].at : v->whole.at;
}

static enum es_ingest_result bad_key(struct es_ingest *g, enum fmt_envelope_key key, const char *wrong) {
    if (g->is_cloudevent)
        return es_ingest_bad(g, key_place(g, key), "CloudEvent: %s %s", es_cloudevent_name_of(key), wrong);
    return es_ingest_bad(g, key_place(g, key), "%s %s", fmt_envelope_key_name(key), wrong);
}

/* Converts the object, which has unknown keys, if it is a CloudEvent, and sets is_cloudevent. */
static enum es_ingest_result try_cloudevent(struct es_ingest *g, struct esdb_new_event *e) {
    struct fmt_json_value whole = g->envelope.whole;
    struct es_converted c;
    struct esdb_text object;
    char *room;

    if (!memmem(whole.at, whole.len, "\"specversion\"", 13))
        return ES_INGEST_EVENT;
    /* For the text without white space, its conversion, and what take_envelope() needs for each of the two. */
    if (!es_ingest_make_room(g, 4 * whole.len + 2 * ES_CLOUDEVENT_ROOM(whole.len) + g->members.size))
        return ES_INGEST_FAILED;
    object = es_ingest_take_json(g, &whole);
    if (!fmt_json_get(object, "specversion").at)
        return ES_INGEST_EVENT;
    room = es_ingest_room_end(g);
    es_ingest_keep(g, ES_CLOUDEVENT_ROOM(whole.len));
    if (!es_cloudevent_take(object, g->o, room, &c))
        return c.no_memory ? ES_INGEST_FAILED : es_ingest_bad(g, whole.at, "CloudEvent: %s", c.wrong);
    g->is_cloudevent = true;
    e->epoch_us = c.epoch_us;
    memcpy(g->envelope.key, c.key, sizeof g->envelope.key);
    return ES_INGEST_EVENT;
}

/* Makes an event from the keys of the envelope. */
static enum es_ingest_result take_keys(struct es_ingest *g, struct esdb_new_event *e) {
    const struct fmt_envelope *v = &g->envelope;
    enum fmt_envelope_key key;
    const char *wrong = take_names(g, e, &key);

    if (!wrong)
        wrong = take_data(g, e, &key);
    if (!wrong) {
        key = FMT_KEY_METADATA;
        wrong = take_metadata(g, &v->key[key], &e->metadata);
    }
    if (wrong)
        return bad_key(g, key, wrong);
    if (!g->o->system && e->epoch_us != 0 &&
        es_event_time_is_ahead(e->epoch_us)) /* a copy of a store keeps its times */
        return es_ingest_bad(g, key_place(g, FMT_KEY_EPOCH_US), "%s " ES_EVENT_TIME_AHEAD,
                             g->is_cloudevent ? "CloudEvent: time" : "epoch_us");
    return ES_INGEST_EVENT;
}

enum es_ingest_result es_ingest_take_mapped(struct es_ingest *g, struct esdb_text object, size_t spare,
                                            struct esdb_new_event *e) {
    size_t room = es_mapping_room(&g->mapping, g->file, object.len);
    struct es_converted m;
    char *at;

    if (!es_ingest_make_room(g, 3 * room + g->members.size + spare)) /* names may be unescaped */
        return ES_INGEST_FAILED;
    at = es_ingest_room_end(g);
    es_ingest_keep(g, room);
    if (!es_mapping_take(&g->mapping, g->file, object, at, &m))
        return es_ingest_bad(g, g->in.at + g->event_at, "%s", m.wrong);
    *e = (struct esdb_new_event){.epoch_us = m.epoch_us};
    g->used_maps |= m.used;
    g->has_mapped = true;
    g->mapped = object;
    memcpy(g->envelope.key, m.key, sizeof g->envelope.key);
    return take_keys(g, e);
}

/* Tables and typed languages write null for what is absent. As data or metadata, null is a value like any other, unless
 * something else takes its place. */
static void drop_nulls(struct es_ingest *g) {
    struct fmt_json_value *k = g->envelope.key;
    bool has_base64 = k[FMT_KEY_DATA_BASE64].at && k[FMT_KEY_DATA_BASE64].kind != 'n';

    for (int key = 0; key < FMT_ENVELOPE_KEYS; key++) {
        bool is_value = (key == FMT_KEY_DATA && !has_base64) || (key == FMT_KEY_METADATA && g->members.count == 0);

        if (k[key].at && k[key].kind == 'n' && !is_value)
            k[key] = (struct fmt_json_value){0};
    }
}

/* Returns the scanned object without white space; at == NULL: out of memory. */
static struct esdb_text strip_whole(struct es_ingest *g) {
    struct fmt_json_value whole = g->envelope.whole;

    if (!whole.has_space)
        return (struct esdb_text){whole.at, whole.len};
    if (es_buffer_reserve(&g->own, whole.len) != 0)
        return fmt_text(NULL);
    return (struct esdb_text){g->own.chars, fmt_json_strip(&whole, g->own.chars)};
}

struct esdb_text es_ingest_object(struct es_ingest *g, const struct esdb_new_event *e) {
    if (g->o->form == ESDB_IMPORT_LINES)
        return e->data;
    return g->is_mapped ? g->mapped : strip_whole(g);
}

static enum es_ingest_result refuse_unknown_key(struct es_ingest *g) {
    const struct fmt_envelope *v = &g->envelope;
    const char *field = es_field_for_short_name((struct esdb_text){v->unknown, v->unknown_len});
    int len = (int)(v->unknown_len < 100 ? v->unknown_len : 100);
    const char *options = g->o->event_type.at ? "--json" : "--json -t TYPE";

    if (field)
        return es_ingest_bad(g, v->unknown - 1,
                             "unknown key \"%.*s\": an event calls it \"%s\"; or store each object as data with %s",
                             len, v->unknown, field, options);
    return es_ingest_bad(g, v->unknown - 1,
                         "unknown key \"%.*s\": put it inside \"data\", or store each object as data with %s", len,
                         v->unknown, options);
}

static enum es_ingest_result take_envelope(struct es_ingest *g, struct esdb_new_event *e) {
    const struct fmt_envelope *v = &g->envelope;
    enum es_ingest_result answer = ES_INGEST_EVENT;

    if (g->is_mapped) {
        struct esdb_text object = strip_whole(g);

        return object.at ? es_ingest_take_mapped(g, object, 0, e) : ES_INGEST_FAILED;
    }
    *e = (struct esdb_new_event){.system = g->o->system};
    g->is_cloudevent = false;
    drop_nulls(g);
    if (v->unknown && (answer = try_cloudevent(g, e)) != ES_INGEST_EVENT)
        return answer;
    if (v->unknown && !g->is_cloudevent && g->expects_cloudevents)
        return es_ingest_bad(g, v->whole.at, "CloudEvent: specversion is missing");
    if (v->unknown && !g->is_cloudevent && !g->o->ignore_unknown)
        return refuse_unknown_key(g);
    if (!g->is_cloudevent && /* twice: base 64 may be unescaped, then decoded */
        !es_ingest_make_room(g, 2 * v->whole.len + g->members.size))
        return ES_INGEST_FAILED;
    return take_keys(g, e);
}

/* ---- the next JSON value ---- */

static int scan(struct es_ingest *g, const char *at, size_t len, size_t *consumed, struct fmt_json_error *err) {
    if (g->o->form == ESDB_IMPORT_VALUES)
        return es_ingest_scan_value(g, consumed, err);
    return fmt_envelope_scan(at, len, g->in.eof, consumed, &g->envelope, err);
}

static enum es_ingest_result next_json(struct es_ingest *g, struct esdb_new_event *e, bool paused) {
    struct es_input *in = &g->in;
    size_t len = in->end - in->begin, consumed;
    const char *at = in->at + in->begin;
    struct fmt_json_error err;

    /* A long event that arrives in pieces is scanned again only after the input has doubled, or when it pauses; and
     * never before a brace arrives that could end it. */
    if (g->scanned > 0 && !in->eof && len <= EVENT_TEXT_MAX &&
        ((len < 2 * g->scanned && !paused) || (g->needs_brace && !memchr(at + g->scanned, '}', len - g->scanned))))
        return ES_INGEST_MORE;
    switch (scan(g, at, len, &consumed, &err)) {
    case FMT_JSON_OK:
        g->scanned = 0;
        in->begin += consumed;
        g->event_at = (size_t)(g->envelope.whole.at - in->at);
        if (g->array != ES_ARRAY_NONE)
            es_ingest_after_element(g);
        return take_envelope(g, e);
    case FMT_JSON_EMPTY:
        g->scanned = 0;
        in->begin = in->end;
        return in->eof ? ES_INGEST_END : ES_INGEST_MORE;
    case FMT_JSON_MORE:
        in->begin += consumed;
        g->scanned = len - consumed;
        g->needs_brace = at[consumed] == '{';
        if (g->scanned <= EVENT_TEXT_MAX)
            return ES_INGEST_MORE;
        es_ingest_bad_syntax(g, at + consumed, "event larger than 16 MiB");
        return g->o->skip_bad ? es_ingest_limit_skipping(g) : ES_INGEST_BAD;
    default:
        g->scanned = 0;
        if (es_input_skip_marks(in))
            return next_json(g, e, paused);
        enum es_ingest_result answer = es_ingest_bad_json(g, at + err.offset, err.what);

        return answer == ES_INGEST_BAD && g->o->skip_bad ? es_ingest_limit_skipping(g) : answer;
    }
}

/* ---- all forms ---- */

/* Derives the event's id from the source. */
static enum es_ingest_result take_source(struct es_ingest *g, struct esdb_new_event *e) {
    if (esdb_source_id(g->o->source, g->o->source_position, ++g->number, g->id, NULL) != 0)
        return ES_INGEST_FAILED;
    e->event_id = (struct esdb_text){g->id, sizeof g->id - 1};
    return ES_INGEST_EVENT;
}

/* Checks the beginning of the input. A line or row is consumed only when its end has arrived, and by then so has the magic
 * number. */
static bool refuse_container(struct es_ingest *g) {
    const char *what = fmt_container((struct esdb_text){g->in.at, g->in.end});

    if (!what || g->o->form == ESDB_IMPORT_RAW || g->o->form == ESDB_IMPORT_EVENT)
        return false;
    es_ingest_bad_syntax(g, g->in.at, what);
    g->bad.final = true;
    return true;
}

/* Consumes the NUL bytes that a crash has left in a log, before the lines that were written afterwards. */
static void skip_hole(struct es_ingest *g) {
    struct es_input *in = &g->in;
    size_t begin = in->begin + (es_reads_json(g->o) && in->begin < in->end && in->at[in->begin] == '\n'), end = begin;

    while (end < in->end && in->at[end] == '\0')
        end++;
    g->is_in_hole = end - begin >= ES_HOLE_LEAST || (g->is_in_hole && begin == in->begin);
    if (!g->is_in_hole)
        return;
    in->begin = end;
    g->scanned = 0;
    g->is_in_hole = end == in->end;
}

enum es_ingest_result es_ingest_next(struct es_ingest *g, struct esdb_new_event *e, bool paused) {
    struct es_input *in = &g->in;
    enum es_ingest_result answer;

    g->bad.syntax = g->bad.final = false;
    if (in->base + in->begin == 0 && refuse_container(g))
        return ES_INGEST_BAD;
    if (g->discarding) {
        const char *newline = memchr(in->at + in->begin, '\n', in->end - in->begin);

        in->begin = newline ? (size_t)(newline + 1 - in->at) : in->end;
        g->discarding = !newline;
        if (!newline && !in->eof)
            return ES_INGEST_MORE;
    }
    if (g->file)
        skip_hole(g);
    switch (g->o->form) {
    case ESDB_IMPORT_JSON:
    case ESDB_IMPORT_VALUES:
    case ESDB_IMPORT_EVENT:
        answer = g->array == ES_ARRAY_NONE ? ES_INGEST_EVENT : es_ingest_before_element(g);
        if (answer == ES_INGEST_EVENT)
            answer = next_json(g, e, paused);
        break;
    case ESDB_IMPORT_LINES:
        answer = es_ingest_next_line(g, e);
        break;
    case ESDB_IMPORT_CSV:
    case ESDB_IMPORT_TSV:
        answer = es_ingest_next_row(g, e);
        break;
    default:
        answer = es_ingest_next_raw(g, e);
    }
    if (answer == ES_INGEST_EVENT && es_ingest_refuse_rejected(g, in->at + g->event_at, in->at + in->begin))
        return ES_INGEST_BAD;
    return answer == ES_INGEST_EVENT && g->o->source.at ? take_source(g, e) : answer;
}

/* ---- bad events ---- */

void es_ingest_refuse(struct es_ingest *g, const char *text) {
    es_ingest_bad(g, g->in.at + g->event_at, "%s", text);
}

void es_ingest_refuse_key(struct es_ingest *g, enum fmt_envelope_key key, const char *wrong) {
    if (g->envelope.key[key].at)
        bad_key(g, key, wrong);
    else /* the value comes from an option */
        es_ingest_bad(g, g->in.at + g->event_at, "%s %s", fmt_envelope_key_name(key), wrong);
}

struct es_reached es_ingest_reached(struct es_ingest *g, bool before_last) {
    size_t after = g->in.begin;
    struct es_reached reached;

    if (before_last && !g->bad.syntax)
        g->in.begin = g->event_at;
    reached =
        (struct es_reached){es_input_lines(&g->in), g->in.base + g->in.begin, g->in.has_sum ? es_input_sum(&g->in) : 0};
    g->in.begin = after;
    return reached;
}

const char *es_ingest_continuing_needs(const struct es_ingest *g) {
    if (g->rows.separator)
        return g->dialect.has_no_header ? "" : ", below its header";
    if (g->array == ES_ARRAY_POSSIBLE || g->array == ES_ARRAY_NONE || g->array == ES_ARRAY_CLOSED)
        return "";
    return ", after a new [";
}
