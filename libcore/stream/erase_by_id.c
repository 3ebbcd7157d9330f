/* erase_by_id.c: see erase_by_id.h. */
#include "libcore/stream/erase_by_id.h"

#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/hidden.h"
#include "libcore/query/lookup.h"
#include "libcore/store/store.h"
#include "libcore/stream/delete.h"

/* Selects the events to be erased. */
struct named {
    struct esdb_text id, source; /* source.at == NULL: any */
};

static bool is_from(struct esdb_text metadata, struct esdb_text source) {
    struct esdb_event e = {.metadata = metadata};
    return !source.at || esdb_event_names(&e, FMT_TEXT("source"), source);
}

/* Finds the user's event to erase for one that has the id: itself, or the source of a link's copy or skipped event, of
 * which the log may have nothing else. */
static bool find_target(const struct esdb_event *e, struct es_copy_source *out) {
    if (fmt_name_has_prefix(e->stream_id, FMT_LINK_SKIPS_PREFIX))
        return es_copy_source_read(e->data, out);
    if (fmt_is_system(e->stream_id) || e->stream_id.len > sizeof out->name)
        return es_copy_source_of(e->stream_id, e->metadata, out);
    memcpy(out->name, e->stream_id.at, e->stream_id.len);
    out->name_len = e->stream_id.len;
    out->version = e->version;
    return true;
}

static int erase_if_parked(esdb *db, const struct esdb_event *record, struct esdb_text event_id,
                           struct esdb_text reason, uint64_t *count, struct esdb_error *err) {
    struct es_copy_source o;
    struct esdb_text id;
    uint64_t epoch_us = 0;
    if (record->binary || !fmt_json_find(record->data, "event_id", &id) || !fmt_json_string_equal(id, event_id) ||
        !es_copy_source_read(record->data, &o) || fmt_is_system(es_copy_source_stream(&o)))
        return 0;
    (void)es_json_number(record->data, "epoch_us", &epoch_us);
    return es_source_erase(db, &o, epoch_us, reason, count, err);
}

/* A parked record, even a settled one, may be all that is left of an event. It has the id in its data only. */
static int erase_parked(esdb *db, struct esdb_text event_id, struct esdb_text reason, uint64_t *count,
                        struct esdb_error *err) {
    const struct esdb_text all = FMT_TEXT(FMT_PARKED_PREFIX "*"), type = FMT_TEXT(ES_PARKED_TYPE);
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.flags = ESDB_WITH_SYSTEM;
    q.streams = &all;
    q.types = &type;
    q.stream_count = q.type_count = 1;
    int rc = esdb_cursor_resume(db, &q, NULL, ESDB_IGNORE_REMOVALS, &c, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0)
        rc = erase_if_parked(db, &e, event_id, reason, count, err);
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

/* Includes deleted and truncated events, since they are still in the log. */
static int erase_found(struct es_found *f, struct esdb_text source, struct esdb_text reason, uint64_t *count,
                       struct esdb_error *err) {
    const struct es_tombstones *tombstones = f->lookup->tombstones;
    esdb *db = f->lookup->db;
    struct esdb_event e;
    int rc;
    while ((rc = es_found_next(f, &e, err)) == 0) {
        struct es_copy_source o;
        if (!is_from(e.metadata, source) || !find_target(&e, &o) || es_copy_source_is_gone(tombstones, &o))
            continue;
        uint64_t epoch_us = fmt_is_system(e.stream_id) ? 0 : e.epoch_us;
        rc = es_source_erase(db, &o, epoch_us, reason, count, err);
        if (rc < 0)
            return rc;
    }
    return rc == ESDB_END ? 0 : rc;
}

static bool is_named(void *context, const struct fmt_event *e) {
    const struct named *n = context;
    return fmt_text_equal(e->event_id, n->id) && is_from(e->metadata, n->source);
}

int es_id_erase(esdb *db, struct esdb_text event_id, struct esdb_text source, struct esdb_text reason, uint64_t *count,
                struct esdb_error *err) {
    struct named named = {event_id, source};
    struct esdb_lookup *l;
    struct es_found f;
    int rc = esdb_lookup_open(db, 0, &l, err);
    if (rc < 0)
        return rc;
    l->flags |= ES_WITH_HIDDEN | ESDB_WITH_SYSTEM;
    es_found_open(&f, l, FMT_EVENT_KEY_ID, event_id, false, 0, UINT64_MAX);
    rc = erase_found(&f, source, reason, count, err);
    es_found_close(&f);
    if (rc == 0 && !esdb_lookup_is_whole(l, err)) /* there may be another one */
        rc = ESDB_ECORRUPT;
    esdb_lookup_close(l);
    if (rc == 0 && !source.at) /* the record does not have the source */
        rc = erase_parked(db, event_id, reason, count, err);
    return rc == 0 ? es_quarantine_erase(db, is_named, &named, event_id, count, err) : rc;
}
