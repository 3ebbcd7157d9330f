#include "libcore/base/event_json.h"

#include <errno.h>
#include <string.h>

#include "format/text/base64.h"
#include "format/text/compare.h"
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"

#define FIXED_ROOM 256u /* all keys, quotes and digits */

/* Every event that is printed passes here: so one check for room, and not json_writer.h. */
#define PUT(literal) (memcpy(p, literal, sizeof(literal) - 1), p += sizeof(literal) - 1)

static inline char *put_string(char *p, struct esdb_text text) {
    return p + fmt_json_escape(text.at, text.len, p);
}

static inline char *put_text(char *p, struct esdb_text text) {
    return mempcpy(p, text.at, text.len);
}

size_t esdb_event_json_room(const struct esdb_event *e) {
    size_t names = e->stream_id.len + e->event_id.len + e->event_type.len + e->data_content_type.len +
                   e->metadata_content_type.len;
    return FIXED_ROOM + 6 * names + (e->binary ? fmt_base64_encoded_size(e->data.len) : e->data.len) + e->metadata.len;
}

size_t esdb_event_json(const struct esdb_event *e, char *out) {
    char *p = out;
    PUT("{\"position\":");
    p = es_number_print(p, e->position);
    PUT(",\"stream_id\":\"");
    p = put_string(p, e->stream_id);
    PUT("\",\"version\":");
    p = es_number_print(p, e->version);
    PUT(",\"event_id\":\"");
    p = put_string(p, e->event_id);
    PUT("\",\"event_type\":\"");
    p = put_string(p, e->event_type);
    PUT("\",\"epoch_us\":");
    p = es_number_print(p, e->epoch_us);
    if (e->data.at && e->binary) {
        PUT(",\"data_base64\":\"");
        p += fmt_base64_encode(e->data.at, e->data.len, p);
        *p++ = '"';
    } else if (e->data.at) {
        PUT(",\"data\":");
        p = put_text(p, e->data);
    }
    if (e->metadata.at) {
        PUT(",\"metadata\":");
        p = put_text(p, e->metadata);
    }
    if (e->data_content_type.len > 0) {
        PUT(",\"data_content_type\":\"");
        p = put_string(p, e->data_content_type);
        *p++ = '"';
    }
    if (e->metadata_content_type.len > 0) {
        PUT(",\"metadata_content_type\":\"");
        p = put_string(p, e->metadata_content_type);
        *p++ = '"';
    }
    *p++ = '}';
    return (size_t)(p - out);
}

int es_event_json(const struct esdb_event *e, struct es_buffer *out) {
    int rc = es_buffer_reserve(out, esdb_event_json_room(e) + 1);
    if (rc < 0)
        return rc;
    out->len += esdb_event_json(e, (char *)out->at + out->len);
    out->at[out->len++] = '\n';
    return 0;
}

/* ---- data and metadata ---- */

int es_json_take(struct esdb_text *json, const char *field, struct es_buffer *room, struct esdb_error *err) {
    struct fmt_json_error wrong;
    struct fmt_json_value v;
    if (!json->at)
        return 0;
    if (fmt_json_scan(json->at, json->len, &v, &wrong) != FMT_JSON_OK)
        return es_fail(err, ESDB_EINVALID, "%s is not valid JSON: byte %zu: %s", field, wrong.offset + 1, wrong.what);
    if (!v.has_space) {
        *json = (struct esdb_text){v.at, v.len};
        return 0;
    }
    if (es_buffer_reserve(room, v.len) < 0)
        return es_fail(err, -ENOMEM, "%s", field);
    *json = (struct esdb_text){(const char *)room->at, fmt_json_strip(&v, (char *)room->at)};
    return 0;
}

void es_event_room_release(struct es_event_room *room) {
    es_buffer_release(&room->data);
    es_buffer_release(&room->metadata);
}

static int quote(struct esdb_text *text, struct es_buffer *room) {
    if (fmt_utf8_valid(text->at, text->len, NULL)) {
        es_put_text(room, NULL, *text);
    } else if (es_buffer_reserve(room, fmt_base64_encoded_size(text->len) + 2) == 0) {
        es_buffer_add_string(room, "\"");
        room->len += fmt_base64_encode(text->at, text->len, room->chars + room->len);
        es_buffer_add_string(room, "\"");
    }
    if (!room->failed)
        *text = es_buffer_text(room);
    return es_buffer_check(room);
}

int es_event_mend(struct esdb_event *e, struct es_event_room *room) {
    es_buffer_clear(&room->data);
    es_buffer_clear(&room->metadata);
    int rc = e->binary ? 0 : es_json_take(&e->data, "data", &room->data, NULL);
    if (rc == ESDB_EINVALID) {
        e->binary = true;
        if (e->data_content_type.len == 0)
            e->data_content_type = FMT_TEXT("application/octet-stream");
    } else if (rc < 0) {
        return rc;
    }
    rc = es_json_take(&e->metadata, "metadata", &room->metadata, NULL);
    return rc == ESDB_EINVALID ? quote(&e->metadata, &room->metadata) : rc;
}
