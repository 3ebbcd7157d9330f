#include "libcore/retention/erase_doubts.h"

#include <errno.h>

#include "format/text/json_path.h"
#include "libcore/index/copy_source.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

struct sighting {
    struct es_copy_source original;
    bool tells_source; /* it is the original, or has kept metadata.source */
    char stream[FMT_NAME_ROOM], id[FMT_NAME_ROOM];
};

static void add(struct es_doubts *d, const struct esdb_event *e, struct esdb_text id) {
    struct sighting s = {.tells_source = true};
    if (fmt_name_has_prefix(e->stream_id, FMT_PARKED_PREFIX)) {
        if (!es_copy_source_read(e->data, &s.original) || fmt_is_system(es_copy_source_stream(&s.original)))
            return;
        s.tells_source = false;
    } else if (es_copy_source_of(e->stream_id, e->metadata, &s.original)) {
        s.tells_source = fmt_json_get(e->metadata, "source").at != NULL;
    } else if (e->stream_id.len <= sizeof s.original.name) {
        memcpy(s.original.name, e->stream_id.at, e->stream_id.len);
        s.original.name_len = e->stream_id.len;
        s.original.version = e->version;
    }
    fmt_name_join(s.stream, "", e->stream_id);
    fmt_name_join(s.id, "", id);
    es_buffer_add(&d->sightings, &s, sizeof s);
}

void es_doubts_take(struct es_doubts *d, const struct esdb_event *e) {
    add(d, e, e->event_id);
}

static int take_event(void *doubts, const struct esdb_event *e) {
    es_doubts_take(doubts, e);
    return 0;
}

struct search {
    struct es_doubts *doubts;
    struct esdb_text id;
};

static int take_parked(void *context, const struct esdb_event *record) {
    const struct search *s = context;
    struct esdb_text id;
    if (!record->binary && fmt_json_find(record->data, "event_id", &id) && fmt_json_string_equal(id, s->id))
        add(s->doubts, record, s->id);
    return 0;
}

int es_doubts_search(struct es_doubts *d, esdb *db, struct esdb_text event_id, struct esdb_error *err) {
    struct esdb_query all;
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ESDB_WITH_SYSTEM | ES_WITH_HIDDEN | ES_MAY_SKIP;

    struct esdb_query with_id = all, parked = all;
    with_id.ids = &event_id;
    with_id.id_count = 1;
    parked.types = (const struct esdb_text[]){FMT_TEXT(ES_PARKED_TYPE), FMT_TEXT(ES_FAILING_TYPE)};
    parked.type_count = 2;
    int rc = es_each_event(db, &with_id, take_event, d, err);
    return rc == 0 ? es_each_event(db, &parked, take_parked, &(struct search){d, event_id}, err) : rc;
}

static bool is_source_known(const struct sighting *all, size_t count, const struct es_copy_source *original) {
    for (size_t i = 0; i < count; i++)
        if (all[i].tells_source && all[i].original.version == original->version &&
            fmt_text_equal(es_copy_source_stream(&all[i].original), es_copy_source_stream(original)))
            return true;
    return false;
}

int es_doubts_check(const struct es_doubts *d, esdb *db, struct esdb_error *err) {
    const struct sighting *all = (const struct sighting *)(const void *)d->sightings.at;
    const size_t count = d->sightings.len / sizeof *all;
    int rc = d->sightings.failed ? es_fail(err, -ENOMEM, "the events to erase") : 0;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct sighting *s = &all[i];
        bool is_gone;
        if (s->tells_source || is_source_known(all, count, &s->original))
            continue;
        rc = es_version_is_gone(db, es_copy_source_stream(&s->original), s->original.version, &is_gone, err);
        if (rc == 0 && !is_gone)
            rc = es_fail(err, ESDB_EINCOMPLETE,
                         "not erased: %s has a copy with the id %s whose source is unknown; erasing without --source "
                         "removes it, and every other event with that id",
                         s->stream, s->id);
    }
    return rc;
}

void es_doubts_release(struct es_doubts *d) {
    es_buffer_release(&d->sightings);
}
