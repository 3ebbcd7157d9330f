#include "format/snapshot_record.h"

#include <string.h>

#include "format/text/digits.h"
#include "format/text/json_path.h"

/* ---- writing ---- */

static char *put(char *at, const char *text) {
    return mempcpy(at, text, strlen(text));
}

size_t fmt_snapshot_encode(const struct fmt_snapshot *s, char *out) {
    char *at = s->has_latest ? fmt_digits_print(out, "{\"latest\":", s->latest) : put(out, "{\"latest\":null");
    if (s->deletes) {
        at = fmt_digits_print(at, ",\"first\":", s->first);
        at = fmt_digits_print(at, ",\"last\":", s->last);
        if (s->is_discarded) {
            at = fmt_digits_print(at, ",\"version\":", s->version);
            at = fmt_digits_print(at, ",\"from\":", s->from);
            at = fmt_digits_print(at, ",\"saved_us\":", s->saved_us);
        }
        if (s->deletes_kind || s->is_discarded)
            at = mempcpy(put(at, s->is_discarded ? ",\"discarded\":" : ",\"kind\":"), s->metadata.at, s->metadata.len);
    } else {
        at = fmt_digits_print(at, ",\"version\":", s->version);
        if (s->from > 0)
            at = fmt_digits_print(at, ",\"from\":", s->from);
        at = fmt_digits_print(at, ",\"size\":", s->size);
        at = put(at, s->json ? ",\"state\":\"json\"" : ",\"state\":\"bytes\"");
        at = put(at, s->zstd ? ",\"compression\":\"zstd\"" : ",\"compression\":\"none\"");
        if (s->checked > 0)
            at = fmt_digits_print(at, ",\"checked\":", s->checked);
        if (s->sources.at)
            at = mempcpy(put(at, ",\"sources\":"), s->sources.at, s->sources.len);
        if (s->metadata.at)
            at = mempcpy(put(at, ",\"metadata\":"), s->metadata.at, s->metadata.len);
    }
    *at++ = '}';
    return (size_t)(at - out);
}

/* ---- reading ---- */

/* Parses a number below 2^63 in plain digits. */
static bool get_number(struct esdb_text object, const char *key, uint64_t *out) {
    struct esdb_text value;
    return fmt_json_find(object, key, &value) && value.len <= 19 && fmt_digits_take(&value, out) && value.len == 0 &&
           *out <= INT64_MAX;
}

static bool decode_saved(const struct fmt_event *e, struct fmt_snapshot *s) {
    struct esdb_text state, compression, from;
    if (fmt_json_find(e->metadata, "from", &from) && !get_number(e->metadata, "from", &s->from))
        return false;
    if (!get_number(e->metadata, "version", &s->version) || !get_number(e->metadata, "size", &s->size) ||
        !fmt_json_find(e->metadata, "state", &state) || !fmt_json_find(e->metadata, "compression", &compression))
        return false;
    s->json = fmt_text_is(state, "\"json\"");
    s->zstd = fmt_text_is(compression, "\"zstd\"");
    if (!fmt_json_find(e->metadata, "metadata", &s->metadata) || s->metadata.len == 0 || *s->metadata.at != '{')
        s->metadata = (struct esdb_text){NULL, 0};
    if (!fmt_json_find(e->metadata, "sources", &s->sources) || s->sources.len == 0 || *s->sources.at != '[')
        s->sources = (struct esdb_text){NULL, 0};
    if (!get_number(e->metadata, "checked", &s->checked))
        s->checked = 0;
    bool as_bytes = e->flags & FMT_EVENT_BINARY;
    return (e->flags & FMT_EVENT_HAS_DATA) && (s->json || fmt_text_is(state, "\"bytes\"")) &&
           (s->zstd || fmt_text_is(compression, "\"none\"")) && as_bytes == (s->zstd || !s->json) && s->has_latest &&
           (s->zstd || s->size == e->data.len);
}

static bool get_object(struct esdb_text object, const char *key, struct esdb_text *out) {
    const struct esdb_text value = fmt_json_get(object, key);
    if (value.len == 0 || *value.at != '{')
        return false;
    *out = value;
    return true;
}

static bool decode_deleted(const struct fmt_event *e, struct fmt_snapshot *s) {
    if (!get_number(e->metadata, "first", &s->first) || !get_number(e->metadata, "last", &s->last))
        return false;
    if (s->first <= s->last)
        return true;
    s->deletes_kind = get_object(e->metadata, "kind", &s->metadata);
    s->is_discarded = !s->deletes_kind && get_object(e->metadata, "discarded", &s->metadata);
    return !s->is_discarded ||
           (get_number(e->metadata, "version", &s->version) && get_number(e->metadata, "from", &s->from) &&
            get_number(e->metadata, "saved_us", &s->saved_us));
}

bool fmt_snapshot_decode(const struct fmt_event *e, struct fmt_snapshot *out) {
    struct fmt_snapshot s = {0};
    struct esdb_text latest;
    if (!(e->flags & FMT_EVENT_HAS_METADATA) || !fmt_json_find(e->metadata, "latest", &latest))
        return false;
    s.has_latest = get_number(e->metadata, "latest", &s.latest);
    if (!s.has_latest && !fmt_text_is(latest, "null"))
        return false;
    s.deletes = fmt_text_is(e->event_type, FMT_SNAPSHOT_DELETED);
    if (s.deletes ? !decode_deleted(e, &s) : !fmt_text_is(e->event_type, FMT_SNAPSHOT_SAVED) || !decode_saved(e, &s))
        return false;
    *out = s;
    return true;
}
