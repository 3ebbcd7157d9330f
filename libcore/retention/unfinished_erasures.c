#include "libcore/retention/unfinished_erasures.h"

#include <stdio.h>
#include <stdlib.h>

#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_links.h"
#include "libcore/archive/archive_missed.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/one_event.h"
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

/* The name of a permanently deleted stream is the last thing that compaction removes. */
static int survey_log(const struct survey *s, struct esdb_error *err) {
    for (size_t i = 0; i < s->tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &s->tombstones->slot[i];
        const struct esdb_text stream = es_tombstones_name(s->tombstones, e);
        char name[FMT_NAME_ROOM];
        if (e->name_len == 0 || fmt_is_system(stream))
            continue;
        bool remains = e->first_version == UINT64_MAX;
        int rc = remains ? 0 : es_stream_has_erased_data(s->db, s->tombstones, stream, &remains, err);
        if (rc < 0)
            return rc;
        if (!remains)
            continue;
        snprintf(name, sizeof name, "%.*s", (int)stream.len, stream.at);
        s->fn(s->context, ES_UNFINISHED_LOG, name);
    }
    return 0;
}

/* ---- the store's own archives ---- */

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
    int rc = es_erased_events(s->db, stream, &r.erasures, err);
    if (rc == 0 &&
        es_archive_load_own(index->a, entry->key, is_closed ? NULL : look_at_event, &r, &m, &owner, NULL) == 0 &&
        owner != ES_ARCHIVE_OF_OTHER_STORE && r.has_erased)
        s->fn(s->context, ES_UNFINISHED_ARCHIVE, entry->key);
    es_archive_manifest_release(&m);
    es_buffer_release(&r.erasures);
    return rc;
}

static int survey_own_folder(const struct survey *s, struct esdb_error *err) {
    struct es_archive_entry *list = NULL;
    size_t count = 0, reads = 0;
    esdb_archive *own;
    int rc = esdb_archive_open(s->db, NULL, ESDB_READ, &own, err);
    if (rc < 0)
        return rc;
    struct es_archive_search index = {.a = own};
    es_hashes_add_erased(&index.wanted, s->tombstones);
    es_archive_index_read(&index);
    rc = es_archive_entries(own, NULL, &list, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = survey_archive(s, &index, &list[i], &reads, err);
    free(list);
    es_archive_search_release(&index);
    esdb_archive_close(own);
    return rc;
}

/* ---- what the log records ---- */

static int survey_notes(const struct survey *s, struct esdb_error *err) {
    struct es_archive_notes notes;
    const struct es_archive_place *p;
    uint64_t erased = 0;
    int rc = es_archive_notes_load(s->db, &notes, err);
    if (rc == 0)
        rc = es_archives_erased_before(s->db, &notes, s->tombstones, &erased, err);
    for (size_t i = 0; rc == 0 && (p = es_archive_place_at(&notes, i)); i++)
        if (s->kinds & ES_UNFINISHED_PLACE && es_archive_place_is_outdated(p, erased))
            s->fn(s->context, ES_UNFINISHED_PLACE, p->where);
    if (rc == 0 && s->kinds & ES_UNFINISHED_LOST && notes.missed.any)
        rc = es_missed_any_expected(s->db, err);
    if (rc == 1)
        s->fn(s->context, ES_UNFINISHED_LOST, "");
    es_archive_notes_release(&notes);
    return rc < 0 ? rc : 0;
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
