/* stamp.c: see stamp.h. */
#include "libcore/batch/stamp.h"

#include "format/frame.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/batch/batch.h"
#include "libcore/os/c_locale.h"

#define KEY_ROOM 64

struct stamping {
    const char *key;
    struct es_buffer member;   /* "key":"value" */
    struct es_buffer metadata; /* of the current event */
    struct es_buffer frame;    /* replaces that of the batch */
};

bool es_can_stamp(struct esdb_text metadata) {
    return metadata.len == 0 || metadata.at[0] == '{' || fmt_text_is(metadata, "null");
}

static bool is_key(struct esdb_text quoted, const char *key) {
    char text[KEY_ROOM];
    size_t len = fmt_json_decode(quoted, text, sizeof text);

    return len == strlen(key) && es_strncasecmp(text, key, len) == 0;
}

static void stamp_metadata(struct stamping *s, struct esdb_text old) {
    struct fmt_json_walk walk;
    struct esdb_text key, value;

    s->metadata.len = 0;
    es_put_object(&s->metadata, NULL);
    fmt_json_walk_init(&walk, old.len > 0 ? old : FMT_TEXT("{}"));
    while (fmt_json_next_member(&walk, &key, &value))
        if (!is_key(key, s->key))
            es_put_json(&s->metadata, NULL, (struct esdb_text){key.at, (size_t)(value.at + value.len - key.at)});
    es_put_json(&s->metadata, NULL, es_buffer_text(&s->member));
    es_put_end(&s->metadata);
}

static int refuse(struct esdb_error *err, int code, const struct fmt_event *e, uint32_t nth, const char *why) {
    return es_fail_stream(err, code, e->stream_id, "event %u of the frame: %s", nth, why);
}

static int add_stamped(struct stamping *s, struct fmt_event e, uint32_t nth, struct esdb_error *err) {
    if (!fmt_is_system(e.stream_id)) {
        if (!es_can_stamp(e.metadata))
            return refuse(err, ESDB_EINVALID, &e, nth, ES_STAMP_NEEDS_OBJECT);
        stamp_metadata(s, e.metadata);
        e.metadata = es_buffer_text(&s->metadata);
        e.flags |= FMT_EVENT_HAS_METADATA;
    }
    size_t size = fmt_event_size(&e);

    if (size == 0 || s->frame.len + size > FMT_FRAME_SIZE_MAX)
        return refuse(err, ESDB_EUSAGE, &e, nth,
                      size == 0 ? "it has no room for the server's stamp" : "the frame has no room for the stamps");
    if (s->member.failed || s->metadata.failed || es_buffer_reserve(&s->frame, size) != 0)
        return es_fail(err, -ENOMEM, "batch");
    fmt_event_encode(&e, s->frame.at + s->frame.len);
    s->frame.len += size;
    return 0;
}

/* Swaps the frames. */
static void adopt_frame(esdb_batch *b, struct es_buffer *frame) {
    struct es_batch_event *events = (struct es_batch_event *)(void *)b->events.at;
    struct es_buffer old = b->frame;
    uint32_t offset = FMT_FRAME_HEADER_SIZE;

    b->frame = *frame;
    *frame = old;
    for (uint32_t i = 0; i < esdb_batch_count(b); i++) {
        events[i].offset = offset;
        offset += fmt_event_len(b->frame.at + offset);
    }
}

int es_batch_stamp(esdb_batch *b, const char *key, const char *value, struct esdb_error *err) {
    struct stamping s = {.key = key};
    int rc = 0;

    es_put_string(&s.member, key, value);
    if (es_buffer_add(&s.frame, b->frame.at, FMT_FRAME_HEADER_SIZE) != 0)
        rc = es_fail(err, -ENOMEM, "batch");
    for (uint32_t i = 0; rc == 0 && i < esdb_batch_count(b); i++)
        rc = add_stamped(&s, es_batch_decode(b, i), i + 1, err);
    if (rc == 0)
        adopt_frame(b, &s.frame);
    es_buffer_release(&s.member);
    es_buffer_release(&s.metadata);
    es_buffer_release(&s.frame);
    return rc;
}
