/* erased_hidden.c: see erased_hidden.h. */
#include "libcore/retention/erased_hidden.h"

#include <stdlib.h>

#include "libcore/archive/archive_set.h"
#include "libcore/index/copy_source.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/snapshot.h"
#include "libcore/stream/origin.h"

struct search {
    esdb *db;
    const struct es_coverage *events;
    bool has_found;
};

static bool wants_any(const struct search *s, struct esdb_text stream, uint64_t from, uint64_t to) {
    return es_coverage_overlaps(s->events, es_origin_name(s->db->settings.user.store_id, stream), from, to);
}

static bool has_wanted_data(const struct search *s, const struct esdb_event *e) {
    struct es_copy_source source;
    struct fmt_snapshot snapshot;
    if (!fmt_is_system(e->stream_id))
        return wants_any(s, e->stream_id, e->version, e->version);
    if (fmt_name_has_prefix(e->stream_id, FMT_SNAPSHOT_PREFIX))
        return es_snapshot_decode(e, &snapshot) && !snapshot.deletes &&
               wants_any(s, fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX), snapshot.from, snapshot.version);
    const bool is_copy = fmt_text_is(e->event_type, ES_PARKED_TYPE) || fmt_text_is(e->event_type, ES_FAILING_TYPE)
                             ? !e->binary && es_copy_source_read(e->data, &source)
                             : es_copy_source_of(e->stream_id, e->metadata, &source);
    return is_copy && wants_any(s, es_copy_source_stream(&source), source.version, source.version);
}

static int look_at_logged(void *context, const struct esdb_event *e) {
    struct search *s = context;
    s->has_found = has_wanted_data(s, e);
    return s->has_found ? ESDB_END : 0;
}

static int search_archived_stream(struct search *s, esdb_archive *a, struct esdb_text stream, struct esdb_error *err) {
    const struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM | ES_WITH_HIDDEN);
    struct esdb_event e;
    esdb_archive_cursor *c = NULL;
    int rc = esdb_archive_cursor_open(a, &q, &c, err);
    while (rc == 0 && !s->has_found && (rc = esdb_archive_cursor_next(c, &e, err)) == 0)
        s->has_found = has_wanted_data(s, &e);
    esdb_archive_cursor_close(c);
    return rc < 0 ? rc : 0;
}

static int search_location(void *context, esdb_archive *a, struct esdb_error *err) {
    struct search *s = context;
    struct es_archive_entry *list = NULL;
    struct esdb_text searched = FMT_TEXT("");
    size_t count = 0;
    int rc = s->has_found ? 0 : es_archive_entries(a, NULL, &list, &count, err);
    for (size_t i = 0; rc == 0 && !s->has_found && i < count; i++) {
        const struct esdb_text stream = ES_ARCHIVE_STREAM(&list[i]);
        const bool may_have_one = fmt_is_link_stream(stream) || wants_any(s, stream, list[i].from, list[i].to);
        if (!may_have_one || fmt_text_equal(stream, searched))
            continue;
        rc = search_archived_stream(s, a, stream, err);
        searched = stream;
    }
    free(list);
    return rc;
}

static int search_archives(struct search *s, struct esdb_error *err) {
    esdb_archive *all = NULL;
    int rc = es_archive_open_set(s->db, NULL, ES_HIDE_COMMANDS, &all, err);
    if (rc == 0)
        rc = es_archive_each_member(all, ES_LOCATION_FORMER, search_location, s, err);
    esdb_archive_close(all);
    return rc;
}

int es_store_has_data_of(esdb *db, const struct es_coverage *events, bool *out, struct esdb_error *err) {
    struct search s = {.db = db, .events = events};
    struct esdb_query all;
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ESDB_WITH_SYSTEM | ES_WITH_HIDDEN | ES_MAY_SKIP;
    int rc = es_each_event(db, &all, look_at_logged, &s, err);
    if (rc == 0 && !s.has_found)
        rc = search_archives(&s, err);
    *out = s.has_found;
    return rc;
}
