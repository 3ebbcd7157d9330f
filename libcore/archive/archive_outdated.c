/* archive_outdated.c: decides which places of archives an erasure has yet to reach. ARCHIVE.md section 8.
 *
 * A known place is never opened unasked (archive_note.c), so it may keep erased events for any length of time. Until it
 * has been examined, no compaction may report that they are gone. */
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_missed.h"
#include "libcore/archive/archive_presence.h"
#include "libcore/base/shell_word.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/one_event.h"

/* Raises *end to the position after the newest permanent deletion. */
static int find_closings(esdb *db, const struct es_tombstones *tombstones, uint64_t *end, struct esdb_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        const struct esdb_text stream = es_tombstones_name(tombstones, e);
        char meta[FMT_NAME_ROOM];
        struct es_event_trace deletion;
        if (!e->name_len || e->first_version != UINT64_MAX || fmt_is_system(stream))
            continue;
        rc = es_stream_trace(db, fmt_name_join(meta, FMT_META_PREFIX, stream), e->meta_version, &deletion, err);
        if (rc == 0 && deletion.position >= *end)
            *end = deletion.position + 1;
    }
    return rc;
}

int es_archives_erased_before(esdb *db, const struct es_archive_notes *notes, const struct es_tombstones *tombstones,
                              uint64_t *out, struct esdb_error *err) {
    *out = notes->outdated;
    return notes->places.len > 0 ? find_closings(db, tombstones, out, err) : 0;
}

int es_archive_fail_unexamined(esdb *db, const char *where, struct esdb_error *err) {
    struct esdb_error why = {0}, refusal = {0};
    if (es_archive_check_inherited(db, where, &refusal) == ESDB_ECONFLICT)
        es_fail(&why, ESDB_EINCOMPLETE, "erased events may remain in archives: %s", refusal.text);
    else
        es_fail(&why, ESDB_EINCOMPLETE, "erased events may remain in archives in %s, which were not examined", where);
    memcpy(why.stream_id, FMT_ARCHIVES_STREAM, sizeof FMT_ARCHIVES_STREAM);
    return es_pass_on(err, why.code, &why);
}

/* ESDB_EINCOMPLETE: the place `only`, or any (NULL), may hold erased events. Sets *unrecorded to the position after the
 * newest erasure if no record says that places are outdated by it; otherwise to 0. */
static int check_examined(esdb *db, const struct es_tombstones *tombstones, const char *only, uint64_t *unrecorded,
                          struct esdb_error *err) {
    struct es_archive_notes notes;
    const struct es_archive_place *p;
    int rc = es_archive_notes_load(db, &notes, err);
    uint64_t erased = 0;
    if (rc == 0)
        rc = es_archives_erased_before(db, &notes, tombstones, &erased, err);
    for (size_t i = 0; rc == 0 && (p = es_archive_place_at(&notes, i)); i++)
        if ((!only || strcmp(only, p->where) == 0) && es_archive_place_is_outdated(p, erased))
            rc = es_archive_fail_unexamined(db, p->where, err);
    *unrecorded = erased > notes.outdated ? erased : 0;
    es_archive_notes_release(&notes);
    return rc;
}

static int note_inherited_if_closed(esdb *db, const struct es_tombstones *tombstones, struct esdb_error *err) {
    uint64_t end = 0;
    const int rc = db->settings.restored ? find_closings(db, tombstones, &end, err) : 0;
    return rc == 0 && end > db->settings.restored_position ? es_archive_note_inherited(db, err) : rc;
}

int es_archives_check_examined(esdb *db, const struct es_tombstones *tombstones, struct esdb_error *err) {
    struct esdb_error why = {0};
    uint64_t unrecorded;
    int rc = note_inherited_if_closed(db, tombstones, err);
    if (rc < 0)
        return rc;
    rc = check_examined(db, tombstones, NULL, &unrecorded, &why);
    int noted = rc == ESDB_EINCOMPLETE && unrecorded ? es_archive_note_position(db, NULL, unrecorded, err) : 0;
    return noted < 0 ? noted : es_pass_on(err, rc, &why);
}

int es_archive_fail_absent(const esdb_archive *a, struct esdb_error *err) {
    return es_fail(err, ESDB_EINCOMPLETE,
                   "not examined: a location shows none of the archives that were written to it; mount it, or give it "
                   "up: esdb-archive delete --lost --archive=%s",
                   ES_SHELL_WORD(a->where));
}

int es_archive_note_examined(esdb_archive *a, const struct es_tombstones *tombstones, uint64_t end, bool seems_absent,
                             struct esdb_error *err) {
    char *place = a->own ? NULL : es_archive_canonical(a->where);
    uint64_t unrecorded;
    int rc = 0;
    if (place && check_examined(a->db, tombstones, place, &unrecorded, NULL) == ESDB_EINCOMPLETE) {
        rc = seems_absent ? es_archive_fail_absent(a, err) : es_archives_check_present(a->db, err);
        if (rc == 0)
            (void)es_archive_note_position(a->db, place, end, NULL);
    }
    free(place);
    return rc;
}

int es_archives_outdate(esdb *db, struct esdb_error *err) {
    struct es_archive_notes notes;
    uint64_t end;
    int rc = es_archive_notes_load(db, &notes, err);
    bool has_places = notes.places.len > 0;
    es_archive_notes_release(&notes);
    if (rc < 0 || !has_places)
        return rc;
    rc = esdb_end_position(db, &end, err);
    return rc == 0 ? es_archive_note_position(db, NULL, end, err) : rc;
}

/* ---- places that are not open ---- */

static bool is_open(const esdb *db, const char *where) {
    bool same = false;
    for (const esdb_archive *a = db->archives; a && !same; a = a->next) {
        char *place = es_archive_canonical(a->where);
        same = place && strcmp(place, where) == 0;
        free(place);
    }
    return same;
}

int es_archives_check_reached(esdb *db, struct esdb_error *err) {
    struct es_archive_notes notes;
    const struct es_archive_place *p;
    int rc = es_archive_notes_load(db, &notes, err);
    for (size_t i = 0; rc == 0 && (p = es_archive_place_at(&notes, i)); i++)
        if (!is_open(db, p->where))
            rc = es_archive_fail_unexamined(db, p->where, err);
    es_archive_notes_release(&notes);
    return rc;
}
