/* removed_types.c: see removed_types.h. */
#include "libcore/query/removed_types.h"

#include <string.h>

#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

static void add(struct es_removed_types *t, struct esdb_text string) {
    const struct esdb_text array = fmt_text(t->json);
    struct fmt_json_walk walk;
    struct esdb_text other;
    if (!es_removed_types_are_known(t))
        return;
    fmt_json_walk_init(&walk, array);
    while (fmt_json_element(&walk, &other))
        if (fmt_text_equal(other, string))
            return;
    if (array.len + 1 + string.len > ES_REMOVED_TYPES_MAX) {
        t->json[0] = '\0';
        return;
    }
    char *end = t->json + array.len - 1;
    if (end[-1] != '[')
        *end++ = ',';
    memcpy(end, string.at, string.len);
    memcpy(end + string.len, "]", sizeof "]");
}

struct finding {
    struct es_removed_types *types;
    struct es_buffer previous, string; /* the type of the event before: as it is, and as JSON */
    uint64_t events;
};

static int take_event(void *context, const struct esdb_event *e) {
    struct finding *f = context;
    f->events++;
    f->types->lack_metadata &= e->metadata.len == 0;
    if (!es_removed_types_are_known(f->types))
        return f->types->lack_metadata ? 0 : ESDB_END;
    if (e->event_type.len == 0 || fmt_text_equal(e->event_type, es_buffer_text(&f->previous)))
        return 0;
    es_buffer_clear(&f->previous);
    es_buffer_add_text(&f->previous, e->event_type);
    es_buffer_clear(&f->string);
    es_put_text(&f->string, NULL, e->event_type);
    if (f->string.failed)
        f->types->json[0] = '\0';
    add(f->types, es_buffer_text(&f->string));
    return 0;
}

void es_removed_types_find(esdb *db, struct esdb_text stream, uint64_t first, uint64_t last,
                           struct es_removed_types *out) {
    struct esdb_query q = es_stream_query(&stream, ES_WITH_HIDDEN);
    struct finding f = {.types = out};
    q.from_version = first;
    q.to_version = last;
    *out = ES_NO_REMOVED_TYPES;
    if (es_each_event(db, &q, take_event, &f, NULL) < 0 || f.events != last - first + 1)
        *out = (struct es_removed_types){0};
    es_buffer_release(&f.previous);
    es_buffer_release(&f.string);
}

void es_removed_types_read(struct esdb_text value, struct es_removed_types *out) {
    struct fmt_json_walk walk;
    struct esdb_text element;
    out->json[0] = '\0';
    if (value.len == 0 || value.len > ES_REMOVED_TYPES_MAX || *value.at != '[')
        return;
    fmt_json_walk_init(&walk, value);
    while (fmt_json_element(&walk, &element))
        if (*element.at != '"')
            return;
    memcpy(out->json, value.at, value.len);
    out->json[value.len] = '\0';
}

void es_removed_types_put(const struct es_removed_types *t, struct es_buffer *out) {
    if (es_removed_types_are_known(t))
        es_put_json(out, "types", fmt_text(t->json));
    if (t->lack_metadata)
        es_put_bool(out, "metadata", false);
}

void es_removed_types_join(struct es_removed_types *sum, const struct es_removed_types *more) {
    struct fmt_json_walk walk;
    struct esdb_text string;
    sum->lack_metadata &= more->lack_metadata;
    if (!es_removed_types_are_known(more)) {
        sum->json[0] = '\0';
        return;
    }
    fmt_json_walk_init(&walk, fmt_text(more->json));
    while (fmt_json_element(&walk, &string))
        add(sum, string);
}
