/* ds_record.c: see ds_record.h. */
#include "libcore/stream/ds_record.h"

#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"

static void begin_record(struct es_buffer *data, struct es_ds_generation g, bool is_closed) {
    es_put_object(data, NULL);
    es_put_number(data, "first", g.first);
    es_put_number(data, "created", g.created);
    if (is_closed)
        es_put_bool(data, "closed", true);
}

void es_ds_encode_settings(struct es_buffer *data, struct es_ds_generation g, const struct es_ds_settings *s) {
    begin_record(data, g, s->is_closed);
    es_put_string(data, "content_type", s->type);
    if (s->ttl_s != ES_DS_NEVER)
        es_put_number(data, "ttl", s->ttl_s);
    if (s->expires_us != ES_DS_NEVER)
        es_put_number(data, "expires_us", s->expires_us);
    if (s->seq[0])
        es_put_string(data, "seq", s->seq);
    es_put_end(data);
}

void es_ds_encode_progress(struct es_buffer *data, struct es_ds_generation g, const struct es_ds_progress *p) {
    begin_record(data, g, p->has_closed);
    es_put_number(data, "epoch", p->epoch);
    es_put_number(data, "seq", p->seq);
    es_put_end(data);
}

static uint64_t number_of(struct esdb_text data, const char *key, uint64_t absent) {
    uint64_t n;

    return es_json_number(data, key, &n) ? n : absent;
}

static void string_of(struct esdb_text data, const char *key, char *out, size_t room) {
    struct esdb_text value;
    size_t len = fmt_json_member(data, fmt_text(key), &value) ? fmt_json_decode(value, out, room - 1) : 0;

    out[len == SIZE_MAX ? 0 : len] = '\0';
}

static struct es_ds_generation decode_beginning(struct esdb_text data, bool *is_closed) {
    struct esdb_text value;

    *is_closed = fmt_json_member(data, FMT_TEXT("closed"), &value) && fmt_text_is(value, "true");
    return (struct es_ds_generation){number_of(data, "first", 0), number_of(data, "created", 0)};
}

struct es_ds_generation es_ds_decode_settings(struct esdb_text data, struct es_ds_settings *out) {
    string_of(data, "content_type", out->type, sizeof out->type);
    out->ttl_s = number_of(data, "ttl", ES_DS_NEVER);
    out->expires_us = number_of(data, "expires_us", ES_DS_NEVER);
    string_of(data, "seq", out->seq, sizeof out->seq);
    return decode_beginning(data, &out->is_closed);
}

struct es_ds_generation es_ds_decode_progress(struct esdb_text data, struct es_ds_progress *out) {
    out->epoch = number_of(data, "epoch", ES_DS_NEVER);
    out->seq = number_of(data, "seq", 0);
    return decode_beginning(data, &out->has_closed);
}
