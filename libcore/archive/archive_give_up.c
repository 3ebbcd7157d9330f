/* archive_give_up.c: records that a lost archive or place is not expected any more. It deletes no file, and gives up only
 * versions that an audit has not found, so that a mistaken key cannot hide a later loss. */
#include <inttypes.h>
#include <stdlib.h>

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_erasure_records.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_moved.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/index/tombstones.h"
#include "libcore/stream/origin.h"

/* ---- erasures that wait for what is given up ---- */

static void warn_of_erasure(const char *name) {
    es_warn(ES_WARN_INCOMPLETE_ERASURE,
            "%s: an erasure has yet to search it, and no longer waits for it; if you find it, delete it, or put it "
            "back and repeat the erasure",
            name);
}

/* Asks about an archive, or else about a place. Returns 1 if an erasure has yet to search it, 0, or an error. */
static int is_awaited(esdb *db, const struct es_archive_entry *archive, const char *where, struct esdb_error *err) {
    struct es_erasure_records records;
    struct es_tombstones *tombstones = NULL;
    uint64_t erased_before = 0;
    int rc = es_erasure_records_load(db, &records, err);
    const struct es_archive_place *place = archive ? NULL : es_archive_place_find(&records.notes, where);
    if (rc == 0 && place)
        rc = es_tombstones_open(db, UINT64_MAX, &tombstones, err);
    if (rc == 0 && place)
        rc = es_archives_erased_before(db, &records.notes, tombstones, &erased_before, err);
    bool is_found = place && es_archive_place_is_outdated(place, erased_before);
    for (ES_EACH(es_erasure_record, r, records.all)) {
        is_found |= archive && es_unsearched_may_have(&r->backlog, db, archive);
        is_found |= place && es_unsearched_has_place(&r->backlog, place);
    }
    es_tombstones_close(tombstones);
    es_erasure_records_release(&records);
    return rc < 0 ? rc : is_found;
}

/* ---- archives ---- */

/* What was given up. A range of versions may have been in several archives. */
struct loss {
    uint64_t ranges, events;
};

static int give_up_key(esdb *db, const struct es_archive_audit *audit, const char *key, bool also_unseen,
                       struct loss *loss, struct esdb_error *err) {
    struct es_archive_entry wanted, absent;
    const char *objection = NULL;
    const uint64_t earlier = loss->ranges;
    int rc = es_archive_entry_parse(key, &wanted, err);
    for (size_t i = 0; rc == 0 && i < audit->finding_count; i++) {
        const struct es_audit_finding *f = &audit->findings[i];
        if (es_archive_entry_parse(f->key, &absent, NULL) < 0 || absent.to < wanted.from || absent.from > wanted.to ||
            !fmt_text_equal(ES_ARCHIVE_STREAM(&absent), ES_ARCHIVE_STREAM(&wanted)))
            continue;
        if (f->kind != ES_AUDIT_MISSING && !(f->kind == ES_AUDIT_UNSEEN && also_unseen)) {
            objection = f->text;
            continue;
        }
        const struct es_archive_deletion d = {
            .stream = es_origin_name(db->settings.user.store_id, ES_ARCHIVE_STREAM(&wanted)),
            .from = absent.from > wanted.from ? absent.from : wanted.from,
            .to = absent.to < wanted.to ? absent.to : wanted.to,
        };
        rc = es_archive_append_deletion(db, &d, err);
        if (rc == 0) {
            loss->ranges++;
            loss->events += d.to - d.from + 1;
        }
    }
    if (rc < 0 || loss->ranges > earlier)
        return rc;
    if (objection)
        return es_fail(err, ESDB_ENOTFOUND, "%s", objection);
    return es_fail(err, ESDB_ENOTFOUND, "%s: none of these versions is missing", key);
}

int es_archive_give_up(esdb *db, const struct es_archive_audit *audit, const char *key, bool also_unseen,
                       struct esdb_error *err) {
    struct es_archive_entry e;
    int rc = es_archive_entry_parse(key, &e, err);
    const int awaited = rc < 0 ? rc : is_awaited(db, &e, NULL, err);
    if (awaited < 0)
        return awaited;
    rc = give_up_key(db, audit, key, also_unseen, &(struct loss){0}, err);
    if (rc == 0 && awaited)
        warn_of_erasure(key);
    return rc;
}

/* ---- places ---- */

const struct es_archive_place *es_archive_place_leading_to(const struct es_archive_notes *notes, const char *place) {
    const struct es_archive_place *found = es_archive_place_find(notes, place);
    for (ES_EACH(es_archive_place, p, notes->places)) {
        char *now = es_archive_canonical(p->where);
        if (now && strcmp(now, place) == 0 && strcmp(p->where, place) != 0)
            found = p;
        free(now);
    }
    return found;
}

/* The caller frees *out. */
static int find_recorded(esdb *db, const char *place, char **out, struct esdb_error *err) {
    struct es_archive_notes notes;
    int rc = es_archive_notes_load(db, &notes, err);
    const struct es_archive_place *found = es_archive_place_leading_to(&notes, place);
    *out = rc == 0 && found ? strdup(found->where) : NULL;
    if (rc == 0 && !found)
        rc = es_fail(err, ESDB_ENOTFOUND, "%s: the store has no record of archives in this location", place);
    else if (rc == 0 && !*out)
        rc = es_fail(err, -ENOMEM, "%s", place);
    es_archive_notes_release(&notes);
    return rc;
}

static int stop_at_first(void *context, const char *key, struct esdb_text stream, uint64_t from, uint64_t to) {
    (void)context, (void)key, (void)stream, (void)from, (void)to;
    return ESDB_END;
}

/* Returns 1 if a place has archives of the store, 0 if it has none or was removed, or the error that hides its contents. */
static int has_archives(esdb *db, const char *place) {
    esdb_archive *a;
    int rc = esdb_archive_open(db, place, ESDB_READ, &a, NULL);
    if (rc == 0) {
        rc = esdb_archive_list(a, NULL, stop_at_first, NULL, NULL);
        esdb_archive_close(a);
    }
    if (rc == ESDB_END)
        return 1;
    if (rc < 0 && rc != ESDB_ENOTFOUND)
        return rc;
    return place[0] == '/' ? es_known_place_check_mounted(db, place, "its archives", NULL) : 0;
}

/* For a place that still has archives: no erasure would reach them once it is given up. */
static int check_may_leave(esdb *db, const char *place, struct esdb_error *err) {
    if (!es_archive_may_leave(db, place))
        return es_fail(err, ESDB_ECONFLICT, "%s: is not lost, since it still has archives of this store", place);
    es_warn(ES_WARN_INCOMPLETE_ERASURE,
            "%s: its archives are left to the store from which this one was restored; erase events from them there",
            place);
    return 0;
}

/* Gives up what is unseen, and would be missing if the place were known to be empty. */
static int give_up_versions(esdb *db, const struct es_audit_request *request, const char *place,
                            struct esdb_error *err) {
    struct es_audit_request if_empty = *request;
    struct es_archive_audit own_only, without = {0};
    struct loss loss = {0};
    if_empty.lost_place = place;
    int rc = es_archive_audit(db, &(struct es_audit_request){.depth = ES_AUDIT_KEYS}, &own_only, err);
    if (rc == 0)
        rc = es_archive_audit(db, &if_empty, &without, err);
    for (size_t i = 0; rc == 0 && i < own_only.finding_count; i++) {
        struct esdb_error why = {0};
        if (own_only.findings[i].kind != ES_AUDIT_UNSEEN)
            continue;
        rc = give_up_key(db, &without, own_only.findings[i].key, false, &loss, &why);
        rc = rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
    }
    if (loss.ranges > 0)
        es_warn(ES_WARN_MISSING_ARCHIVES,
                "%s: gave up %" PRIu64 " events in at least %" PRIu64 " archive%s, found in no other location; if you "
                "have moved them, erasures miss them until their streams' folders are directly in the new location",
                place, loss.events, loss.ranges, loss.ranges == 1 ? "" : "s");
    es_archive_audit_release(&own_only);
    es_archive_audit_release(&without);
    return rc;
}

/* Looks for the archives of a place in all others that an audit would open. */
static int note_moves(esdb *db, const struct es_audit_request *request, const char *place, struct esdb_error *err) {
    struct es_locations list = {0};
    int rc = request->follows_policies ? es_locations_load(db, NULL, &list, err) : 0;
    for (size_t i = 0; rc == 0 && i < request->place_count; i++)
        rc = es_archive_note_move(db, place, request->places[i], err);
    for (ES_EACH(es_location, l, list.all))
        if (rc == 0 && l->kind != ES_LOCATION_OWN && es_archive_check_directory(db, l->where, NULL) == 0)
            rc = es_archive_note_move(db, place, l->where, err);
    es_locations_release(&list);
    return rc;
}

/* The place comes last, so that an interrupted call can be repeated. `now` is where its recorded path leads. */
static int give_up_recorded(esdb *db, const struct es_audit_request *request, const char *place, const char *now,
                            struct esdb_error *err) {
    const int awaited = is_awaited(db, NULL, place, err);
    if (awaited < 0)
        return awaited;
    int rc = 0;
    if (strcmp(place, now) != 0)
        rc = es_archive_note_move(db, place, now, err);
    else if (has_archives(db, place) == 1)
        rc = check_may_leave(db, place, err);
    if (rc == 0)
        rc = note_moves(db, request, place, err);
    if (rc == 0)
        rc = give_up_versions(db, request, place, err);
    if (rc == 0)
        rc = es_archive_append_lost_place(db, place, err);
    if (rc == 0 && awaited)
        warn_of_erasure(place);
    return rc;
}

int es_archive_leave_place(esdb *db, const char *place, bool leads_to_successor, struct esdb_error *err) {
    const int awaited = is_awaited(db, NULL, place, err);
    if (awaited < 0)
        return awaited;
    const int found = leads_to_successor ? 0 : has_archives(db, place);
    int rc = found == 1 ? check_may_leave(db, place, err) : 0;
    if (rc == 0)
        rc = es_archive_append_lost_place(db, place, err);
    if (rc == 0 && found < 0)
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "%s: is not mounted or cannot be read; if it still has archives, delete them yourself, because "
                "erasures no longer search it",
                place);
    if (rc == 0 && awaited)
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "%s: an erasure had yet to search these archives; repeat it in their new location", place);
    return rc;
}

static int count_moved_out(esdb *db, size_t *out, struct esdb_error *err) {
    struct es_archive_notes notes;
    const int rc = es_archive_notes_load(db, &notes, err);
    *out = notes.moved_out.len / sizeof(struct es_archive_deletion);
    es_archive_notes_release(&notes);
    return rc;
}

/* The store's own folder is never given up, but archives may be moved out of it. A node would copy them from the others again. */
static int note_moves_out(esdb *db, const struct es_audit_request *request, const char *own, struct esdb_error *err) {
    size_t before, after = 0;
    if (db->settings.replicated)
        return es_fail(err, ESDB_ENOTFOUND, "%s: the nodes of a cluster keep these archives in their stores", own);
    int rc = count_moved_out(db, &before, err);
    if (rc == 0)
        rc = note_moves(db, request, own, err);
    if (rc == 0)
        rc = count_moved_out(db, &after, err);
    if (rc == 0 && after == before)
        rc = es_fail(err, ESDB_ENOTFOUND, "%s: no archive that it lacks was found in another location", own);
    return rc;
}

int es_archive_give_up_place(esdb *db, const struct es_audit_request *request, const char *where,
                             struct esdb_error *err) {
    char *now = es_archive_canonical(where), *own = es_archive_own_place(db), *place = NULL;
    int rc;
    if (!now || !own)
        rc = es_fail(err, -ENOMEM, "%s", where);
    else if (strcmp(now, own) == 0)
        rc = note_moves_out(db, request, own, err);
    else
        rc = find_recorded(db, now, &place, err);
    if (place)
        rc = give_up_recorded(db, request, place, now, err);
    free(place);
    free(own);
    free(now);
    return rc;
}
