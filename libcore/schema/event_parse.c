/* event_parse.c: the inverse of esdb_event_json(), for examples and for the results of steps. */
#include "format/text/base64.h"
#include "format/text/json.h"
#include "libcore/base/number.h"
#include "libcore/schema/schema.h"

struct parser {
    struct fmt_envelope envelope;
    char *room;
    struct esdb_error *err;
    int rc;
};

static void refuse(struct parser *p, enum fmt_envelope_key key, const char *what) {
    p->rc = es_fail(p->err, ESDB_EINVALID, "%s %s", fmt_envelope_key_name(key), what);
}

static struct esdb_text keep(struct parser *p, size_t len) {
    p->room += len;
    return (struct esdb_text){p->room - len, len};
}

static struct esdb_text string(struct parser *p, enum fmt_envelope_key key) {
    const struct fmt_json_value *v = &p->envelope.key[key];
    size_t len;
    if (v->at && v->kind == '"' && fmt_json_unescape(v, p->room, &len) == 0)
        return keep(p, len);
    if (v->at)
        refuse(p, key, "must be a string");
    return (struct esdb_text){0};
}

static struct esdb_text json_value(struct parser *p, enum fmt_envelope_key key) {
    const struct fmt_json_value *v = &p->envelope.key[key];
    return v->at ? keep(p, fmt_json_strip(v, p->room)) : (struct esdb_text){0};
}

static uint64_t number(struct parser *p, enum fmt_envelope_key key) {
    const struct fmt_json_value *v = &p->envelope.key[key];
    uint64_t n = 0;
    if (v->at && !es_digits_parse((struct esdb_text){v->at, v->len}, &n))
        refuse(p, key, "must be a whole number");
    return n;
}

static void take_bytes(struct parser *p, struct esdb_event *e) {
    char *at = p->room;
    struct esdb_text text = string(p, FMT_KEY_DATA_BASE64);
    if (!text.at)
        return;
    if (e->data.at)
        refuse(p, FMT_KEY_DATA_BASE64, "and data are mutually exclusive");
    else if (fmt_base64_decode(at, text.len, at, &text.len, NULL) < 0)
        refuse(p, FMT_KEY_DATA_BASE64, "is not valid base 64");
    e->data = text;
    e->binary = true;
}

int esdb_event_parse(struct esdb_text json, char *room, struct esdb_event *out, struct esdb_error *err) {
    struct parser p = {.room = room, .err = err};
    struct fmt_json_error wrong = {.what = "expected one object"};
    struct esdb_event e = {0};
    size_t used;
    if (fmt_envelope_scan(json.at, json.len, true, &used, &p.envelope, &wrong) != FMT_JSON_OK ||
        fmt_envelope_scan(json.at + used, json.len - used, true, &used, &p.envelope, &wrong) != FMT_JSON_EMPTY)
        return es_fail(err, ESDB_EINVALID, "invalid JSON: %s", wrong.what);
    if (p.envelope.unknown)
        return es_fail(err, ESDB_EINVALID, "unknown member '%.*s' outside data and metadata",
                       (int)(p.envelope.unknown_len < 100 ? p.envelope.unknown_len : 100), p.envelope.unknown);
    e.position = number(&p, FMT_KEY_POSITION);
    e.version = number(&p, FMT_KEY_VERSION);
    e.epoch_us = number(&p, FMT_KEY_EPOCH_US);
    e.stream_id = string(&p, FMT_KEY_STREAM_ID);
    e.event_type = string(&p, FMT_KEY_EVENT_TYPE);
    e.event_id = string(&p, FMT_KEY_EVENT_ID);
    e.data_content_type = string(&p, FMT_KEY_DATA_CONTENT_TYPE);
    e.metadata_content_type = string(&p, FMT_KEY_METADATA_CONTENT_TYPE);
    e.data = json_value(&p, FMT_KEY_DATA);
    e.metadata = json_value(&p, FMT_KEY_METADATA);
    take_bytes(&p, &e);
    if (p.rc == 0)
        *out = e;
    return p.rc;
}
