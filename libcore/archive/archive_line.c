/* archive_line.c: parses the lines of archives; see archive.h. The scanner for appended events reads the line; then the
 * event is printed again and must give the same bytes. So a line has only one meaning, and nothing in it is lost. */
#include "format/text/base64.h"
#include "format/text/json.h"
#include "libcore/archive/archive.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"

static bool take_number(const struct fmt_json_value *v, uint64_t *out) {
    return v->at && v->kind == '0' && es_digits_parse((struct esdb_text){v->at, v->len}, out);
}

/* Decodes a string; an absent one is empty. The caller has reserved enough room. */
static bool take_text(const struct fmt_json_value *v, struct es_buffer *room, struct esdb_text *out) {
    size_t len;
    *out = (struct esdb_text){0};
    if (!v->at)
        return true;
    if (v->kind != '"')
        return false;
    *out = (struct esdb_text){v->at + 1, v->len - 2};
    if (!memchr(out->at, '\\', out->len))
        return true;
    if (fmt_json_unescape(v, (char *)room->at + room->len, &len) != 0)
        return false;
    *out = (struct esdb_text){(const char *)room->at + room->len, len};
    room->len += len;
    return true;
}

static bool take_data(const struct fmt_json_value *k, struct es_buffer *room, struct esdb_event *e) {
    const struct fmt_json_value *coded = &k[FMT_KEY_DATA_BASE64];
    size_t len;
    if (k[FMT_KEY_METADATA].at)
        e->metadata = (struct esdb_text){k[FMT_KEY_METADATA].at, k[FMT_KEY_METADATA].len};
    if (!coded->at) {
        if (k[FMT_KEY_DATA].at)
            e->data = (struct esdb_text){k[FMT_KEY_DATA].at, k[FMT_KEY_DATA].len};
        return true;
    }
    if (k[FMT_KEY_DATA].at || coded->kind != '"' ||
        fmt_base64_decode(coded->at + 1, coded->len - 2, room->at + room->len, &len, NULL) != 0)
        return false;
    e->data = (struct esdb_text){(const char *)room->at + room->len, len};
    e->binary = true;
    room->len += len;
    return true;
}

static bool is_named(const struct esdb_event *e) {
    return e->stream_id.len > 0 && e->stream_id.len <= FMT_STREAM_NAME_MAX && e->event_type.len > 0 &&
           e->event_type.len <= FMT_EVENT_TYPE_MAX && e->event_id.len > 0 && e->event_id.len <= FMT_EVENT_ID_MAX &&
           e->data_content_type.len <= FMT_CONTENT_TYPE_MAX && e->metadata_content_type.len <= FMT_CONTENT_TYPE_MAX;
}

const char *es_archive_line(struct esdb_text line, struct es_buffer *room, struct esdb_event *out) {
    struct fmt_envelope v;
    struct fmt_json_error wrong;
    struct esdb_event e = {0};
    size_t used;
    room->len = 0;
    if (fmt_envelope_scan(line.at, line.len, true, &used, &v, &wrong) != FMT_JSON_OK || used != line.len || v.unknown)
        return "a line is not an event";
    if (es_buffer_reserve(room, 2 * line.len + 64) < 0)
        return es_no_memory;
    const struct fmt_json_value *k = v.key;
    if (!take_number(&k[FMT_KEY_POSITION], &e.position) || !take_number(&k[FMT_KEY_VERSION], &e.version) ||
        !take_number(&k[FMT_KEY_EPOCH_US], &e.epoch_us) || !take_text(&k[FMT_KEY_STREAM_ID], room, &e.stream_id) ||
        !take_text(&k[FMT_KEY_EVENT_TYPE], room, &e.event_type) ||
        !take_text(&k[FMT_KEY_EVENT_ID], room, &e.event_id) ||
        !take_text(&k[FMT_KEY_DATA_CONTENT_TYPE], room, &e.data_content_type) ||
        !take_text(&k[FMT_KEY_METADATA_CONTENT_TYPE], room, &e.metadata_content_type) || !take_data(k, room, &e) ||
        !is_named(&e))
        return "a line is not a valid event";
    /* The event points into `room`, which must not be reallocated from here on. */
    size_t again = esdb_event_json_room(&e);
    struct es_buffer text = {0};
    if (es_buffer_reserve(&text, again) < 0)
        return es_no_memory;
    bool same = esdb_event_json(&e, (char *)text.at) == line.len && memcmp(text.at, line.at, line.len) == 0;
    es_buffer_release(&text);
    if (!same)
        return "a line is not in canonical form";
    *out = e;
    return NULL;
}
