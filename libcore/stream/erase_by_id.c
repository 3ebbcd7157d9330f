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

static int take_if_parked(const struct esdb_event *record, const struct es_id_search *s, struct esdb_error *err) {
    struct es_copy_source o;
    struct esdb_text id;
    uint64_t epoch_us = 0;
    if (record->binary || !fmt_json_find(record->data, "event_id", &id) || !fmt_json_string_equal(id, s->id) ||
        !es_copy_source_read(record->data, &o) || fmt_is_system(es_copy_source_stream(&o)))
        return 0;
    (void)es_json_number(record->data, "epoch_us", &epoch_us);
    return s->take(s->context, &o, epoch_us, err);
}

/* A parked record, even a settled one, may be all that is left of an event. It has the id in its data only. */
static int search_parked(esdb *db, const struct es_id_search *s, struct esdb_error *err) {
    const struct esdb_text all = FMT_TEXT(FMT_PARKED_PREFIX "*");
    const struct esdb_text types[] = {FMT_TEXT(ES_PARKED_TYPE), FMT_TEXT(ES_FAILING_TYPE)};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.flags = ESDB_WITH_SYSTEM;
    q.streams = &all;
    q.stream_count = 1;
    q.types = types;
    q.type_count = sizeof types / sizeof *types;
    int rc = esdb_cursor_resume(db, &q, NULL, ESDB_IGNORE_REMOVALS, &c, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0)
        rc = take_if_parked(&e, s, err);
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

/* Includes deleted and truncated events, since they are still in the log. */
static int take_found(struct es_found *f, const struct es_id_search *s, struct esdb_error *err) {
    const struct es_tombstones *tombstones = f->lookup->tombstones;
    struct esdb_event e;
    int rc;
    while ((rc = es_found_next(f, &e, err)) == 0) {
        struct es_copy_source o;
        if (!is_from(e.metadata, s->source) || !find_target(&e, &o) || es_copy_source_is_gone(tombstones, &o))
            continue;
        uint64_t epoch_us = fmt_is_system(e.stream_id) ? 0 : e.epoch_us;
        rc = s->take(s->context, &o, epoch_us, err);
        if (rc < 0)
            return rc;
    }
    return rc == ESDB_END ? 0 : rc;
}

int es_id_search_take(const struct es_id_search *s, const struct esdb_event *e, struct esdb_error *err) {
    struct es_copy_source o;
    if (!is_from(e->metadata, s->source) || !find_target(e, &o))
        return 0;
    return s->take(s->context, &o, fmt_is_system(e->stream_id) ? 0 : e->epoch_us, err);
}

int es_id_search_log(esdb *db, const struct es_id_search *s, struct esdb_error *err) {
    struct esdb_lookup *l;
    struct es_found f;
    int rc = esdb_lookup_open(db, 0, &l, err);
    if (rc < 0)
        return rc;
    l->flags |= ES_WITH_HIDDEN | ESDB_WITH_SYSTEM;
    es_found_open(&f, l, FMT_EVENT_KEY_ID, s->id, false, 0, UINT64_MAX);
    rc = take_found(&f, s, err);
    es_found_close(&f);
    if (rc == 0 && !esdb_lookup_is_whole(l, err)) /* there may be another one */
        rc = ESDB_ECORRUPT;
    esdb_lookup_close(l);
    if (rc == 0 && !s->source.at) /* the record does not have the source */
        rc = search_parked(db, s, err);
    return rc;
}

/* ---- erasing ---- */

struct erasing {
    esdb *db;
    struct esdb_text reason;
    uint64_t *count;
};

static int erase(void *context, const struct es_copy_source *event, uint64_t epoch_us, struct esdb_error *err) {
    const struct erasing *x = context;
    return es_source_erase(x->db, event, epoch_us, x->reason, x->count, err);
}

static bool is_named(void *context, const struct fmt_event *e) {
    const struct es_id_search *s = context;
    return fmt_text_equal(e->event_id, s->id) && is_from(e->metadata, s->source);
}

int es_id_erase(esdb *db, struct esdb_text event_id, struct esdb_text source, struct esdb_text reason, uint64_t *count,
                struct esdb_error *err) {
    struct erasing x = {db, reason, count};
    struct es_id_search search = {event_id, source, erase, &x};
    const int rc = es_id_search_log(db, &search, err);
    return rc == 0 ? es_quarantine_erase(db, is_named, &search, event_id, count, err) : rc;
}
