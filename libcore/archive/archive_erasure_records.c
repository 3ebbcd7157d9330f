#include "libcore/archive/archive_erasure_records.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/roll.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/one_event.h"
#include "libcore/store/erasure_stream.h"

#define UNFINISHED "$erasure-unfinished"
#define FINISHED "$erasure-finished"

void es_erasure_record_release(struct es_erasure_record *r) {
    es_buffer_release(&r->ids);
    es_unsearched_release(&r->backlog);
}

void es_erasure_records_release(struct es_erasure_records *records) {
    for (ES_EACH(es_erasure_record, r, records->all))
        es_erasure_record_release(r);
    es_buffer_release(&records->all);
    es_archive_notes_release(&records->notes);
    es_pool_release(&records->reasons);
}

/* ---- the data of an event ---- */

static void put_hash(struct es_buffer *out, const char *key, uint64_t hash) {
    es_put_formatted(out, key, "%016" PRIx64, hash);
}

static void put_unfinished(struct es_buffer *out, const struct es_erasure_record *r) {
    const uint64_t *places = (const uint64_t *)(const void *)r->backlog.places.at;
    es_put_number(out, "before", r->backlog.before);
    es_put_number(out, "began_us", r->began_us);
    if (r->reason.len > 0)
        es_put_text(out, "reason", r->reason);
    if (r->choice.len > 0)
        es_put_json(out, "keep_state", r->choice);
    if (r->kind == ES_ERASURE_BY_SELECTION)
        put_hash(out, "selection", r->selection);
    if (r->source != 0)
        put_hash(out, "source", r->source);
    es_put_array(out, "ids");
    for (ES_EACH(es_hashed_id, id, r->ids)) {
        es_put_object(out, NULL);
        put_hash(out, "hash", id->hash);
        es_put_number(out, "index", id->index_hash);
        es_put_end(out);
    }
    es_put_array_end(out);
    es_put_array(out, "places");
    for (size_t i = 0; i < r->backlog.places.len / sizeof *places; i++)
        put_hash(out, NULL, places[i]);
    es_put_array_end(out);
    es_missed_put(out, &r->backlog.versions);
}

static bool walk_array(struct fmt_json_walk *walk, struct esdb_text data, const char *key) {
    const struct esdb_text array = fmt_json_get(data, key);
    if (array.len < 2 || array.at[0] != '[')
        return false;
    fmt_json_walk_init(walk, array);
    return true;
}

/* Returns 0 or -ENOMEM. */
static int read_unfinished(struct es_erasure_record *r, struct esdb_text data, struct es_pool *reasons) {
    struct fmt_json_walk walk;
    struct esdb_text element;
    struct es_hashed_id id = {0};
    uint64_t n;
    (void)es_json_number(data, "before", &r->backlog.before);
    (void)es_json_number(data, "began_us", &r->began_us);
    (void)es_json_hash(fmt_json_get(data, "source"), &r->source);
    r->kind =
        es_json_hash(fmt_json_get(data, "selection"), &r->selection) ? ES_ERASURE_BY_SELECTION : ES_ERASURE_BY_IDS;
    for (bool is_array = walk_array(&walk, data, "ids"); is_array && fmt_json_element(&walk, &element);) {
        if (!es_json_hash(fmt_json_get(element, "hash"), &id.hash) || !es_json_number(element, "index", &n))
            continue;
        id.index_hash = (uint32_t)n;
        es_buffer_add(&r->ids, &id, sizeof id);
    }
    for (bool is_array = walk_array(&walk, data, "places"); is_array && fmt_json_element(&walk, &element);)
        if (es_json_hash(element, &n))
            es_buffer_add(&r->backlog.places, &n, sizeof n);
    r->choice = fmt_json_get(data, "keep_state");
    if (r->ids.failed || r->backlog.places.failed || (r->choice.len > 0 && es_pool_keep(reasons, &r->choice) < 0) ||
        es_pool_string(reasons, fmt_json_get(data, "reason"), &r->reason) == -ENOMEM)
        return -ENOMEM;
    return es_missed_read(&r->backlog.versions, data);
}

/* ---- reading ---- */

static int load_one(esdb *db, struct esdb_text stream, struct es_erasure_records *out, struct esdb_error *err) {
    struct es_erasure_record r = {0};
    struct esdb_event e;
    esdb_cursor *c;
    if (!es_digits_parse(fmt_name_after(stream, FMT_ERASURE_PREFIX), &r.number))
        return 0;
    int rc = es_one_event(db, stream, -1, &c, &e, err);
    if (rc != 0) /* ESDB_END: its first event is not visible yet */
        return rc < 0 ? rc : 0;
    r.version = (int64_t)e.version;
    r.position = e.position;
    if (fmt_text_is(e.event_type, UNFINISHED) && !e.binary)
        rc = read_unfinished(&r, e.data, &out->reasons);
    esdb_cursor_close(c);
    if (rc == 0 && es_buffer_add(&out->all, &r, sizeof r) == 0)
        return 0;
    es_erasure_record_release(&r);
    return es_fail(err, -ENOMEM, "%s", db->path);
}

/* Moves the versions that the notes await into a record. */
static int take_awaited(esdb *db, struct es_erasure_records *out, struct esdb_error *err) {
    const struct es_erasure_record r = {.kind = ES_ERASURE_UNKNOWN,
                                        .backlog = {.before = UINT64_MAX, .versions = out->notes.missed}};
    if (!out->notes.missed.any)
        return 0;
    if (es_buffer_add(&out->all, &r, sizeof r) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    out->notes.missed = (struct es_missed){0};
    return 0;
}

int es_erasure_records_load(esdb *db, struct es_erasure_records *out, struct esdb_error *err) {
    struct esdb_text *names = NULL;
    size_t count = 0;
    *out = (struct es_erasure_records){0};
    int rc = es_readable_stream_names(db, FMT_TEXT(FMT_ERASURE_PREFIX), &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = load_one(db, names[i], out, err);
    free(names);
    if (rc == 0) /* last, so that they have every location that a record names */
        rc = es_archive_notes_load(db, &out->notes, err);
    return rc == 0 ? take_awaited(db, out, err) : rc;
}

int es_erasure_records_ids(const struct es_erasure_records *records, struct es_buffer *out, struct esdb_error *err) {
    for (ES_EACH(es_erasure_record, r, records->all)) {
        for (ES_EACH(es_hashed_id, id, r->ids)) {
            const struct es_hashed_id whole = {id->hash, id->index_hash, r->source, r->backlog.before, r->reason};
            es_buffer_add(out, &whole, sizeof whole);
        }
    }
    if (out->failed)
        return es_fail(err, -ENOMEM, "the unfinished erasures");
    if (out->len > 0)
        qsort(out->at, out->len / sizeof(struct es_hashed_id), sizeof(struct es_hashed_id), es_by_number);
    return 0;
}

/* ---- writing ---- */

static int append(esdb *db, uint64_t number, int64_t version, const struct es_erasure_record *r,
                  struct esdb_error *err) {
    const bool is_finished = es_unsearched_is_empty(&r->backlog);
    char stream[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    snprintf(stream, sizeof stream, FMT_ERASURE_PREFIX "%" PRIu64, number);
    es_put_object(&data, NULL);
    if (!is_finished)
        put_unfinished(&data, r);
    es_put_end(&data);
    const int rc =
        es_erasure_stream_append(db, fmt_text(stream), version, is_finished ? FINISHED : UNFINISHED, &data, err);
    es_buffer_release(&data);
    return rc;
}

/* A conflict means that another erasure has taken the stream, so the next one is tried. */
int es_erasure_record_add(esdb *db, const struct es_erasure_records *records, const struct es_erasure_record *r,
                          struct esdb_error *err) {
    struct esdb_error why = {0};
    uint64_t unused = 0;
    int rc = ESDB_ECONFLICT;
    assert(r->kind == ES_ERASURE_BY_IDS || r->kind == ES_ERASURE_BY_SELECTION);
    assert(!es_unsearched_is_empty(&r->backlog) && r->ids.len <= ES_RECORD_IDS_MAX * sizeof(struct es_hashed_id));
    for (ES_EACH(es_erasure_record, old, records->all)) {
        if (old->kind != ES_ERASURE_UNKNOWN && old->number >= unused)
            unused = old->number + 1;
        if (rc == ESDB_ECONFLICT && old->kind == ES_ERASURE_FINISHED) {
            why = (struct esdb_error){0};
            rc = append(db, old->number, old->version, r, &why);
        }
    }
    while (rc == ESDB_ECONFLICT) {
        why = (struct esdb_error){0};
        rc = append(db, unused++, ESDB_NO_STREAM, r, &why);
    }
    return es_pass_on(err, rc, &why);
}

int es_erasure_record_update(esdb *db, const struct es_erasure_record *r, struct esdb_error *err) {
    struct esdb_error why = {0};
    assert(r->kind != ES_ERASURE_FINISHED);
    if (r->kind == ES_ERASURE_UNKNOWN)
        return es_archive_append_awaited(db, &r->backlog.versions, err);
    const int rc = append(db, r->number, r->version, r, &why);
    return rc == ESDB_ECONFLICT ? 0 : es_pass_on(err, rc, &why);
}
