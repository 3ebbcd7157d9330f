/* event_copy.c: see event_copy.h. */
#include "libcore/filter/event_copy.h"

#include "libcore/filter/native/json_value.h"

#define TEXTS_OF(e)                                                                                   \
    {&(e)->stream_id,         &(e)->event_type,           &(e)->event_id, &(e)->data, &(e)->metadata, \
     &(e)->data_content_type, &(e)->metadata_content_type}

void es_event_save(const struct esdb_event *e, struct es_buffer *b) {
    const struct esdb_text *texts[] = TEXTS_OF(e);
    es_buffer_add(b, e, sizeof *e);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (texts[i]->at)
            es_buffer_add_text(b, *texts[i]);
}

const char *es_event_restore(const char *at, struct esdb_event *out) {
    struct esdb_text *texts[] = TEXTS_OF(out);
    memcpy(out, at, sizeof *out);
    at += sizeof *out;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (texts[i]->at && texts[i]->at != es_parsed_content_type) { /* a parsed event stays one */
            texts[i]->at = at;
            at += texts[i]->len;
        }
    return at;
}

enum { IS_JSON, IS_BINARY, IS_PARSED };

uint8_t es_event_split(const struct esdb_event *e, struct esdb_text texts[ES_EVENT_TEXTS]) {
    const struct esdb_text *own[ES_EVENT_TEXTS] = TEXTS_OF(e);
    for (size_t i = 0; i < ES_EVENT_TEXTS; i++)
        texts[i] = *own[i];
    if (e->binary)
        return IS_BINARY;
    return es_event_is_parsed(e) ? IS_PARSED : IS_JSON;
}

void es_event_join(const struct esdb_text texts[ES_EVENT_TEXTS], uint8_t kind, struct esdb_event *out) {
    struct esdb_text *own[ES_EVENT_TEXTS] = TEXTS_OF(out);
    for (size_t i = 0; i < ES_EVENT_TEXTS; i++)
        *own[i] = texts[i];
    out->binary = kind == IS_BINARY;
    if (kind == IS_PARSED)
        out->data_content_type.at = es_parsed_content_type;
}
