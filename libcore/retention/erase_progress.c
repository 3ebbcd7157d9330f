#include "libcore/retention/erase_progress.h"

#include <errno.h>
#include <stdlib.h>

#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_presence.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/base/rfc3339.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/clock.h"
#include "libcore/query/removals.h"

/* ---- recognizing a request ---- */

/* A sum, so that the order of the options does not matter. */
static uint64_t hash_texts(const esdb *db, const struct esdb_text *texts, size_t count) {
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++)
        sum += es_erasure_hash(db, texts[i]);
    return sum;
}

static uint64_t hash_selection(const esdb *db, const struct esdb_query *q) {
    uint64_t where = 0;
    for (size_t i = 0; i < q->where_count; i++)
        where += fmt_fold(es_erasure_hash(db, q->where[i].key), es_erasure_hash(db, q->where[i].value));
    const uint64_t parts[] = {
        q->flags & (ESDB_ALL | ESDB_REGEX | ESDB_INVERT | ESDB_ALL_TAGS),
        hash_texts(db, q->streams, q->stream_count),
        hash_texts(db, q->types, q->type_count),
        hash_texts(db, q->ids, q->id_count),
        hash_texts(db, q->tags, q->tag_count),
        hash_texts(db, &q->match, q->match.len > 0),
        where,
    };
    uint64_t hash = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        hash = fmt_fold(hash, parts[i]);
    return hash;
}

/* Describes a request like a record without a backlog, with all its ids, sorted. The caller releases *out in any case. */
static int describe(const esdb *db, const struct es_erasure_request *request, struct es_erasure_record *out,
                    struct esdb_error *err) {
    *out = (struct es_erasure_record){.kind = ES_ERASURE_BY_SELECTION,
                                      .began_us = es_clock_us(),
                                      .reason = request->reason,
                                      .choice = request->choice};
    if (request->selection) {
        out->selection = hash_selection(db, request->selection);
        return 0;
    }
    if (request->source.len > ES_HASHED_SOURCE_MAX) {
        out->selection =
            fmt_fold(es_erasure_hash(db, request->source), hash_texts(db, request->ids, request->id_count));
        return 0;
    }
    out->kind = ES_ERASURE_BY_IDS;
    out->source = request->source.at ? es_erasure_hash(db, request->source) : 0;
    for (size_t i = 0; i < request->id_count; i++) {
        struct es_hashed_id id = {0};
        es_hashed_id_set(&id, db, request->ids[i]);
        es_buffer_add(&out->ids, &id, sizeof id);
    }
    if (out->ids.failed)
        return es_fail(err, -ENOMEM, "%s", db->path);
    qsort(out->ids.at, request->id_count, sizeof(struct es_hashed_id), es_by_number);
    return 0;
}

static bool has_id(const struct es_erasure_record *r, const struct es_hashed_id *id) {
    return r->ids.len > 0 && bsearch(id, r->ids.at, r->ids.len / sizeof *id, sizeof *id, es_by_number);
}

static bool is_alike(const struct es_erasure_record *a, const struct es_erasure_record *b) {
    return a->kind == b->kind && a->selection == b->selection && a->source == b->source;
}

/* Returns whether a request looks for everything that a record does. */
static bool repeats(const struct es_erasure_record *request, const struct es_erasure_record *r) {
    for (ES_EACH(es_hashed_id, id, r->ids))
        if (!has_id(request, id))
            return false;
    return is_alike(request, r);
}

const struct es_erasure_record *es_erasure_find_recorded(const esdb *db, const struct es_erasure_records *records,
                                                         const struct es_erasure_request *request,
                                                         const struct esdb_event *e) {
    const uint64_t selection = request->selection ? hash_selection(db, request->selection) : 0;
    const uint64_t source = request->source.at ? es_erasure_hash(db, request->source) : 0;
    struct es_hashed_id id = {0};
    es_hashed_id_set(&id, db, e->event_id);
    for (ES_EACH(es_erasure_record, r, records->all)) {
        /* A search by id gives times, but no positions. */
        const bool has_event = request->selection ? r->kind == ES_ERASURE_BY_SELECTION && r->selection == selection &&
                                                        e->position < r->backlog.before
                                                  : has_id(r, &id) && r->source == source && e->epoch_us <= r->began_us;
        if (has_event)
            return r;
    }
    return NULL;
}

/* ---- a new erasure ---- */

static int stop_if_archived(void *context, const struct es_removal *removal, struct esdb_error *err) {
    (void)context, (void)err;
    return removal->archived ? ESDB_END : 0;
}

/* Returns true if in doubt. */
static bool has_archived_since(esdb *db, uint64_t position) {
    struct es_stream_filter streams;
    struct esdb_query all;
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    if (es_stream_filter_init(&streams, &all, NULL) < 0)
        return true;
    const int rc = es_removals_each(db, &streams, &all, position, UINT64_MAX, stop_if_archived, NULL, NULL);
    es_stream_filter_release(&streams);
    return rc != 0;
}

static void drop_ids(struct es_erasure_record *request, const struct es_erasure_record *r) {
    struct es_hashed_id *kept = (struct es_hashed_id *)(void *)request->ids.at;
    size_t count = 0;
    for (ES_EACH(es_hashed_id, id, request->ids))
        if (!has_id(r, id))
            kept[count++] = *id;
    request->ids.len = count * sizeof *kept;
}

/* Takes out of a request what is on record already, and returns whether anything is left. Otherwise each repetition with one
 * location would await the others anew. But an older record says nothing about events that were archived after it. */
static bool keep_news(esdb *db, const struct es_erasure_records *records, struct es_erasure_record *request) {
    for (ES_EACH(es_erasure_record, r, records->all)) {
        bool overlaps = r->ids.len == 0;
        for (ES_EACH(es_hashed_id, id, r->ids))
            overlaps |= has_id(request, id);
        if (!is_alike(request, r) || !overlaps || has_archived_since(db, r->backlog.before))
            continue;
        drop_ids(request, r);
        if (request->ids.len == 0)
            return false;
    }
    return true;
}

static int add_in_parts(esdb *db, const struct es_erasure_records *records, const struct es_erasure_record *whole,
                        struct esdb_error *err) {
    const size_t part_size = ES_RECORD_IDS_MAX * sizeof(struct es_hashed_id);
    struct es_erasure_record part = *whole;
    int rc = 0;
    for (size_t left = whole->ids.len; rc == 0 && left > part_size; left -= part_size) {
        part.ids.len = part_size;
        rc = es_erasure_record_add(db, records, &part, err);
        part.ids.at += part_size;
        part.ids.len = left - part_size;
    }
    return rc == 0 ? es_erasure_record_add(db, records, &part, err) : rc;
}

/* Those that were given up count, since they may come back (erase_returned.h). True if in doubt. */
static bool has_archives(esdb *db, const struct es_archive_notes *notes) {
    struct es_buffer keys = {0};
    const bool has_some = notes->count > 0 || es_key_list_of_store(db, &keys, NULL) < 0 || keys.len > 0;
    es_buffer_release(&keys);
    return has_some;
}

bool es_erasure_needs_record(esdb *db) {
    struct es_erasure_records records;
    const bool is_needed = es_erasure_records_load(db, &records, NULL) != 0 || has_archives(db, &records.notes);
    es_erasure_records_release(&records);
    return is_needed;
}

static int add_unsearched(esdb *db, const struct es_erasure_records *records, struct es_erasure_record *r, uint64_t end,
                          struct esdb_error *err) {
    es_unsearched_init(&r->backlog, &records->notes, end);
    return r->backlog.places.failed ? es_fail(err, -ENOMEM, "%s", db->path) : add_in_parts(db, records, r, err);
}

int es_erasure_note_intended(esdb *db, const struct es_erasure_request *request, uint64_t end, struct esdb_error *err) {
    struct es_erasure_records records;
    struct es_erasure_record r = {0};
    struct esdb_error why = {0};
    int rc = es_erasure_records_load(db, &records, &why);
    if (rc == 0 && has_archives(db, &records.notes)) {
        rc = describe(db, request, &r, &why);
        if (rc == 0)
            rc = keep_news(db, &records, &r) ? add_unsearched(db, &records, &r, end, &why) : ES_INTENT_WAS_ON_RECORD;
        if (rc == 0)
            rc = ES_INTENT_RECORDED;
    }
    es_erasure_record_release(&r);
    es_erasure_records_release(&records);
    if (rc == ESDB_ECORRUPT) /* damage must not keep events from being erased; es_erasure_note_begun() reports it */
        return ES_INTENT_NOT_RECORDED;
    return rc < 0 ? es_pass_on(err, rc, &why) : rc;
}

int es_erasure_note_begun(esdb *db, const struct es_erasure_request *request, struct es_archive_pass *pass,
                          struct esdb_error *err) {
    struct es_erasure_records records;
    struct es_erasure_record r = {0};
    uint64_t end = 0;
    int rc = es_erasure_records_load(db, &records, err);
    if (rc == 0)
        rc = describe(db, request, &r, err);
    if (rc == 0)
        rc = esdb_end_position(db, &end, err);
    if (rc == 0 && keep_news(db, &records, &r)) {
        es_unsearched_init(&r.backlog, &records.notes, end);
        rc = es_unsearched_reduce(&r.backlog, db, &records.notes, pass, err);
        if (rc >= 0)
            rc = es_unsearched_is_empty(&r.backlog) ? 0 : add_in_parts(db, &records, &r, err);
    }
    es_erasure_record_release(&r);
    es_erasure_records_release(&records);
    return rc;
}

/* ---- later passes ---- */

/* Returns 1 if the record has changed. */
static int credit(esdb *db, const struct es_erasure_records *records, struct es_erasure_record *r,
                  struct es_archive_pass *pass, struct esdb_error *err) {
    int rc = es_unsearched_reduce(&r->backlog, db, &records->notes, pass, err);
    if (rc != 1)
        return rc;
    rc = es_erasure_record_update(db, r, err);
    return rc < 0 ? rc : 1;
}

static int credit_unknown(esdb *db, const struct es_erasure_records *records, struct es_erasure_record *r,
                          struct es_archive_pass *pass, struct esdb_error *err) {
    int rc = es_missed_any_expected(db, &r->backlog.versions, err);
    if (rc == 1)
        rc = credit(db, records, r, pass, err);
    if (rc == 1)
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "this counts as the repetition of an erasure that had missed archives under esdb 0.4; if "
                "that one had other ids or filters, repeat it too");
    return rc;
}

int es_erasure_note_repeated(esdb *db, const struct es_erasure_request *request, struct es_archive_pass *pass,
                             struct esdb_error *err) {
    struct es_erasure_records records;
    struct es_erasure_record asked = {0};
    int rc = es_erasure_records_load(db, &records, err);
    if (rc == 0)
        rc = describe(db, request, &asked, err);
    for (ES_EACH(es_erasure_record, r, records.all)) {
        if (rc >= 0 && r->kind == ES_ERASURE_UNKNOWN)
            rc = credit_unknown(db, &records, r, pass, err);
        else if (rc >= 0 && r->backlog.before <= pass->end && repeats(&asked, r))
            rc = credit(db, &records, r, pass, err);
    }
    es_erasure_record_release(&asked);
    es_erasure_records_release(&records);
    return rc < 0 ? rc : 0;
}

int es_erasures_note_resumed(esdb *db, struct es_erasure_records *records, struct es_archive_pass *pass,
                             struct esdb_error *err) {
    int rc = 0;
    for (ES_EACH(es_erasure_record, r, records->all))
        if (rc >= 0 && r->kind == ES_ERASURE_BY_IDS)
            rc = credit(db, records, r, pass, err);
    return rc < 0 ? rc : 0;
}

/* ---- what is left ---- */

static const char *find_awaited_place(const struct es_erasure_records *records, const struct es_erasure_record *r) {
    for (ES_EACH(es_archive_place, p, records->notes.places))
        if (es_unsearched_has_place(&r->backlog, p))
            return p->where;
    return NULL;
}

/* The time and the reason are all that can remind the user of the command. */
static int ask_for_repetition(const struct es_erasure_record *r, const char *place, struct esdb_error *err) {
    const char *unsearched =
        es_unsearched_is_unlisted(&r->backlog) ? "all archives" : "archives that were missing or damaged";
    char when[ES_RFC3339_ROOM];
    es_rfc3339(r->began_us, ES_TO_SECONDS, when);
    return es_fail(err, ESDB_EINCOMPLETE,
                   "the erasure of %s has not searched %s%s; repeat the original esdb-scavenge --erase-selected, with "
                   "--archive if they are outside the store%s%.*s",
                   when, place ? "the archives in " : unsearched, place ? place : "",
                   r->reason.len > 0 ? "; its reason was: " : "", (int)r->reason.len,
                   r->reason.len ? r->reason.at : "");
}

int es_erasure_check(esdb *db, const struct es_erasure_records *records, const struct es_erasure_record *r,
                     struct esdb_error *err) {
    const char *place = find_awaited_place(records, r);
    const int is_unfinished = place ? 1 : es_missed_any_expected(db, &r->backlog.versions, err);
    if (is_unfinished != 1)
        return is_unfinished;
    const bool is_inherited = place && es_archive_check_inherited(db, place, NULL) == ESDB_ECONFLICT;
    if (r->kind == ES_ERASURE_BY_SELECTION && !is_inherited)
        return ask_for_repetition(r, place, err);
    if (place)
        return es_archive_fail_unexamined(db, place, err);
    return es_fail(err, ESDB_EINCOMPLETE,
                   "an erasure has not searched archives that were missing or damaged; %s, with --archive if they are "
                   "outside the store",
                   r->kind == ES_ERASURE_UNKNOWN ? "repeat the original esdb-scavenge --erase or --erase-selected"
                                                 : "run esdb-scavenge once they are back");
}

static void close_record(esdb *db, struct es_erasure_record *r) {
    es_unsearched_release(&r->backlog);
    r->backlog = (struct es_unsearched){0};
    (void)es_erasure_record_update(db, r, NULL); /* if this fails, the next scavenge looks again */
}

/* One error must do, so it is the one that says most: a missing archive, or else an erasure that must be repeated. */
int es_erasures_check_finished(esdb *db, struct esdb_error *err) {
    struct es_erasure_records records;
    struct esdb_error reported = {0};
    int rc = es_erasure_records_load(db, &records, err);
    for (ES_EACH(es_erasure_record, r, records.all)) {
        struct esdb_error why = {0};
        if (rc < 0 || r->kind == ES_ERASURE_FINISHED)
            continue;
        const int state = es_erasure_check(db, &records, r, &why);
        if (state == 0)
            close_record(db, r);
        else if (state != ESDB_EINCOMPLETE)
            rc = es_pass_on(err, state, &why);
        else if (reported.code == 0 || r->kind != ES_ERASURE_BY_IDS)
            reported = why;
    }
    es_erasure_records_release(&records);
    if (rc == 0 && reported.code != 0)
        rc = es_archives_check_present(db, err);
    return rc == 0 ? es_pass_on(err, reported.code, &reported) : rc;
}
