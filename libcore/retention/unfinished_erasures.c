#include "libcore/retention/unfinished_erasures.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/archive/archive_erase.h"
#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_links.h"
#include "libcore/base/each.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/erase_progress.h"
#include "libcore/retention/erased_remains.h"

#define QUICK_READS 16u /* in a copy of a store, the index knows none of the files */

struct survey {
    esdb *db;
    unsigned kinds;
    struct es_tombstones *tombstones;
    es_on_unfinished fn;
    void *context;
};

/* ---- the log ---- */

static void report_in_log(void *survey, struct esdb_text stream) {
    const struct survey *s = survey;
    char name[FMT_NAME_ROOM];
    s->fn(s->context, ES_UNFINISHED_LOG, fmt_name_join(name, "", stream).at);
}

/* The name of a permanently deleted stream is the last thing that compaction removes. */
static int survey_log(struct survey *s, struct esdb_error *err) {
    for (size_t i = 0; i < s->tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &s->tombstones->slot[i];
        const struct esdb_text stream = es_tombstones_name(s->tombstones, e);
        if (e->name_len == 0 || fmt_is_system(stream))
            continue;
        bool remains = e->first_version == UINT64_MAX;
        int rc = remains ? 0 : es_stream_has_erased_data(s->db, s->tombstones, stream, &remains, err);
        if (rc < 0)
            return rc;
        if (remains)
            report_in_log(s, stream);
    }
    return es_each_forgotten_remainder(s->db, s->tombstones, report_in_log, s, err);
}

/* ---- archives ---- */

struct reading {
    const struct survey *survey;
    struct es_buffer erasures; /* of the archive's stream */
    bool has_erased;
};

static int look_at_event(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct reading *r = context;
    (void)line, (void)err;
    r->has_erased |=
        es_archive_is_erased(r->survey->db, &r->erasures, e) || es_archived_copy_is_stale(r->survey->tombstones, e);
    return 0;
}

static int survey_archive(const struct survey *s, const struct es_archive_search *index,
                          const struct es_archive_entry *entry, size_t *reads, struct esdb_error *err) {
    const struct esdb_text stream = ES_ARCHIVE_STREAM(entry);
    const bool is_closed = es_archive_is_closed(s->tombstones, stream);
    const bool is_concerned =
        fmt_is_link_stream(stream) || es_tombstones_any_erased(s->tombstones, stream, entry->from, entry->to);
    if (!is_closed && (!is_concerned || es_archive_index_excludes(index, entry->key)))
        return 0;
    if (s->kinds & ES_UNFINISHED_UNREAD && *reads == QUICK_READS) {
        s->fn(s->context, ES_UNFINISHED_UNREAD, entry->key);
        return 0;
    }
    ++*reads;

    struct reading r = {.survey = s, .has_erased = is_closed};
    struct es_archive_manifest m = {0};
    enum es_archive_owner owner;
    struct esdb_error why = {0};
    int rc = es_archive_erasures(index->a, entry, &r.erasures, err);
    const int loaded =
        rc < 0 ? rc : es_archive_load_own(index->a, entry->key, is_closed ? NULL : look_at_event, &r, &m, &owner, &why);
    if (loaded == -EIO || es_is_shortage(loaded)) /* the check of the archives reports lasting faults */
        rc = es_pass_on(err, loaded, &why);
    if (loaded == 0 && owner != ES_ARCHIVE_OF_OTHER_STORE && r.has_erased) {
        const bool stays = is_closed && owner != ES_ARCHIVE_OWN && s->kinds & ES_UNFINISHED_OTHER_HISTORY;
        s->fn(s->context, stays ? ES_UNFINISHED_OTHER_HISTORY : ES_UNFINISHED_ARCHIVE, entry->key);
    }
    es_archive_manifest_release(&m);
    es_buffer_release(&r.erasures);
    return rc;
}

static int survey_archives(const struct survey *s, esdb_archive *a, struct esdb_error *err) {
    struct es_archive_entry *list = NULL;
    struct es_archive_search index = {.a = a};
    size_t count = 0, reads = 0;
    es_hashes_add_erased(&index.wanted, s->tombstones);
    es_archive_index_read(&index);
    int rc = es_archive_entries(a, NULL, &list, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = survey_archive(s, &index, &list[i], &reads, err);
    free(list);
    es_archive_search_release(&index);
    return rc;
}

static int survey_own_folder(const struct survey *s, struct esdb_error *err) {
    esdb_archive *own;
    int rc = esdb_archive_open(s->db, NULL, ESDB_READ, &own, err);
    if (rc < 0)
        return rc;
    rc = survey_archives(s, own, err);
    esdb_archive_close(own);
    return rc;
}

int es_unfinished_erasures_in(esdb_archive *a, unsigned kinds, es_on_unfinished fn, void *context,
                              struct esdb_error *err) {
    struct survey s = {.db = a->db, .kinds = kinds, .fn = fn, .context = context};
    int rc = es_link_open_tombstones(a->db, &s.tombstones, err);
    if (rc == 0 && es_tombstones_have_erasures(s.tombstones) && !es_archive_is_in_store(a))
        rc = survey_archives(&s, a, err);
    es_tombstones_close(s.tombstones);
    return rc;
}

/* ---- what the log records ---- */

static bool is_awaited(const struct es_erasure_records *records, const struct es_archive_place *place) {
    for (ES_EACH(es_erasure_record, r, records->all))
        if (r->kind == ES_ERASURE_BY_IDS && es_unsearched_has_place(&r->backlog, place))
            return true;
    return false;
}

static int survey_places(const struct survey *s, const struct es_erasure_records *records, struct esdb_error *err) {
    uint64_t erased = 0;
    const int rc = es_archives_erased_before(s->db, &records->notes, s->tombstones, &erased, err);
    if (rc < 0)
        return rc;
    for (ES_EACH(es_archive_place, p, records->notes.places))
        if (es_archive_place_is_outdated(p, erased) || is_awaited(records, p))
            s->fn(s->context, ES_UNFINISHED_PLACE, p->where);
    return 0;
}

/* An erasure by id that awaits a location is left to survey_places(). One scavenge finishes all the others. */
static int survey_searches(const struct survey *s, const struct es_erasure_records *records, struct esdb_error *err) {
    bool has_missed = false;
    for (ES_EACH(es_erasure_record, r, records->all)) {
        struct esdb_error why = {0};
        const int rc = es_erasure_check(s->db, records, r, &why);
        if (rc < 0 && rc != ESDB_EINCOMPLETE)
            return es_pass_on(err, rc, &why);
        if (rc < 0 && r->kind != ES_ERASURE_BY_IDS && s->kinds & ES_UNFINISHED_SEARCH)
            s->fn(s->context, ES_UNFINISHED_SEARCH, why.text);
        has_missed |= rc < 0 && r->kind == ES_ERASURE_BY_IDS && !es_is_unnamed_place(&why);
    }
    if (has_missed && s->kinds & ES_UNFINISHED_MISSED)
        s->fn(s->context, ES_UNFINISHED_MISSED, "");
    return 0;
}

static int survey_notes(const struct survey *s, struct esdb_error *err) {
    struct es_erasure_records records;
    int rc = es_erasure_records_load(s->db, &records, err);
    if (rc == 0 && s->kinds & ES_UNFINISHED_PLACE)
        rc = survey_places(s, &records, err);
    if (rc == 0 && s->kinds & (ES_UNFINISHED_MISSED | ES_UNFINISHED_SEARCH))
        rc = survey_searches(s, &records, err);
    es_erasure_records_release(&records);
    return rc;
}

int es_unfinished_erasures(esdb *db, unsigned kinds, es_on_unfinished fn, void *context, struct esdb_error *err) {
    struct survey s = {.db = db, .kinds = kinds, .fn = fn, .context = context};
    int rc = es_link_open_tombstones(db, &s.tombstones, err);
    if (rc == 0 && es_tombstones_have_erasures(s.tombstones)) {
        if (kinds & ES_UNFINISHED_LOG)
            rc = survey_log(&s, err);
        if (rc == 0 && kinds & ES_UNFINISHED_ARCHIVE)
            rc = survey_own_folder(&s, err);
    }
    if (rc == 0)
        rc = survey_notes(&s, err);
    es_tombstones_close(s.tombstones);
    return rc;
}

bool es_is_unnamed_place(const struct esdb_error *err) {
    return err->code == ESDB_EINCOMPLETE && strcmp(err->stream_id, FMT_ARCHIVES_STREAM) == 0;
}
