#include "libcore/base/json_object.h"

#include "format/text/base64.h"
#include "format/text/json_path.h"

/* Begins a container, or removes its closing bracket. */
static void reopen(struct es_buffer *b, const char *opening) {
    if (b->len == 0)
        es_buffer_add_string(b, opening);
    else
        b->len--;
}

static bool add(struct es_buffer *object, struct esdb_text key, struct esdb_text value,
                void (*put)(struct es_buffer *, const char *, struct esdb_text)) {
    struct esdb_text earlier;
    if (fmt_json_member(es_buffer_text(object), key, &earlier))
        return false;
    reopen(object, "{");
    es_put_key(object, key);
    put(object, NULL, value);
    es_put_end(object);
    return true;
}

bool es_object_add_json(struct es_buffer *object, struct esdb_text key, struct esdb_text json) {
    return add(object, key, json, es_put_json);
}

bool es_object_add_text(struct es_buffer *object, struct esdb_text key, struct esdb_text text) {
    return add(object, key, text, es_put_text);
}

void es_array_add_text(struct es_buffer *array, struct esdb_text text) {
    reopen(array, "[");
    es_put_text(array, NULL, text);
    es_put_array_end(array);
}

void es_put_base64(struct es_buffer *b, const char *key, struct esdb_text bytes) {
    es_put_json(b, key, FMT_TEXT("\""));
    if (es_buffer_reserve(b, fmt_base64_encoded_size(bytes.len)) == 0)
        b->len += fmt_base64_encode(bytes.at, bytes.len, b->chars + b->len);
    es_buffer_add_string(b, "\"");
}

void es_put_texts(struct es_buffer *b, const char *key, const struct esdb_text *texts, size_t count) {
    es_put_array(b, key);
    for (size_t i = 0; i < count; i++)
        es_put_text(b, NULL, texts[i]);
    es_put_array_end(b);
}

void es_object_add_correlation(struct es_buffer *metadata, const struct esdb_event *cause) {
    struct esdb_text key = FMT_TEXT("correlation_id"), value;
    if (!fmt_json_member(cause->metadata, key, &value) || *value.at == 'n')
        es_object_add_text(metadata, key, cause->event_id);
    else if (*value.at == '"')
        es_object_add_json(metadata, key, value);
    else /* a number is stored as a string */
        es_object_add_text(metadata, key, value);
}
