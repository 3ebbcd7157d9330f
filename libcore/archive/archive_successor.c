#include "libcore/archive/archive_successor.h"

#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/archive/archive_moved.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/files/known_place.h"
#include "libcore/index/tombstones.h"
#include "libcore/os/archive_calls.h"
#include "libcore/query/one_event.h"

struct move_search {
    const struct es_archive_place *from, *to;
    uint64_t position, epoch_us; /* of the last such move; 0: there is none */
};

/* The record of a move does not name the old place, but repeats its `since`. */
static int note_if_moved(void *context, const struct esdb_event *e) {
    struct move_search *s = context;
    char hash[ES_PLACE_HASH_ROOM];
    struct esdb_text place;
    uint64_t since;
    if (e->binary || !fmt_text_is(e->event_type, ES_PLACE_MOVED) || e->position < s->from->position)
        return 0;
    if (es_json_number(e->data, "since", &since) && since == s->from->since &&
        fmt_json_find(e->data, "place", &place) &&
        fmt_json_string_equal(place, fmt_text(es_place_hash(s->to->where, hash)))) {
        s->position = e->position;
        s->epoch_us = e->epoch_us;
    }
    return 0;
}

static int find_move(esdb *db, struct move_search *s) {
    const struct esdb_query q = es_stream_query(&FMT_TEXT(FMT_ARCHIVES_STREAM), ESDB_WITH_SYSTEM);
    return s->to->since <= s->from->since ? es_each_event(db, &q, note_if_moved, s, NULL) : 0;
}

/* True if in doubt. */
static bool was_relocated(esdb *db, const struct es_archive_place *from, const struct es_archive_place *to) {
    struct move_search s = {.from = from, .to = to};
    return find_move(db, &s) < 0 || s.position > 0;
}

/* Compaction may have removed the truncation, and an erasure may have rewritten the file, so either is enough. True if in doubt. */
static bool precedes_move(const esdb_archive *own, const struct es_archive_entry *e, const struct move_search *move) {
    struct es_stream_tombstones then;
    struct stat st;
    if (es_tombstones_of(own->db, ES_ARCHIVE_STREAM(e), move->position, &then, NULL) < 0 ||
        e->from < then.truncated_before)
        return true;
    return es_fstatat_with_times(own->dir, e->key, &st) < 0 ||
           (uint64_t)st.st_mtim.tv_sec * 1000000 + (uint64_t)st.st_mtim.tv_nsec / 1000 < move->epoch_us;
}

/* True if in doubt. */
static bool was_copied_out(const esdb_archive *own, const struct es_archive_entry *e,
                           const struct es_archive_place *to) {
    const struct es_archive_place own_folder = {.since = 0};
    struct move_search s = {.from = &own_folder, .to = to};
    return find_move(own->db, &s) < 0 || (s.position > 0 && precedes_move(own, e, &s));
}

static int check_present(const esdb *db, const char *directory, struct esdb_error *err) {
    struct esdb_error why = {0};
    if (es_archive_check_directory(db, directory, &why) == 0 &&
        es_known_place_check_mounted(db, directory, "its archives", &why) == 0)
        return 0;
    return es_fail(
        err, why.code == ESDB_EUNAVAILABLE ? ESDB_EUNAVAILABLE : ESDB_EINCOMPLETE,
        "nothing was deleted, because a directory that may have copies of these archives was not searched: %s",
        why.text);
}

static int check_others(esdb *db, const struct es_archive_notes *notes, const struct es_archive_place *old,
                        const struct es_archive_policy *policy, struct esdb_error *err) {
    const struct es_archive_place *by_policy =
        policy && policy->directory ? es_archive_place_find(notes, policy->directory) : NULL;
    int rc = 0;
    for (ES_EACH(es_archive_place, p, notes->places)) {
        const bool is_other_directory = p != old && p->where[0] == '/';
        if (rc == 0 && is_other_directory && (p == by_policy || was_relocated(db, old, p)))
            rc = check_present(db, p->where, err);
    }
    return rc;
}

static int check_for_own_folder(const esdb_archive *own, const struct es_archive_notes *notes,
                                const struct es_archive_entry *e, struct esdb_error *err) {
    int rc = 0;
    if (own->db->settings.replicated) /* a copy elsewhere does not change what a cluster records */
        return 0;
    for (ES_EACH(es_archive_place, p, notes->places))
        if (rc == 0 && p->where[0] == '/' && was_copied_out(own, e, p))
            rc = check_present(own->db, p->where, err);
    return rc;
}

int es_archive_check_successors(const esdb_archive *a, const struct es_archive_notes *notes,
                                const struct es_archive_entry *e, struct esdb_error *err) {
    const struct esdb_text stream = ES_ARCHIVE_STREAM(e);
    struct es_archive_policies policies;
    if (es_archive_is_in_store(a))
        return check_for_own_folder(a, notes, e, err);
    char *where = es_archive_canonical(a->where);
    if (!where)
        return es_fail(err, -ENOMEM, "%s", a->where);
    const struct es_archive_place *old = es_archive_place_find(notes, where);
    free(where);
    if (!old || !es_archive_place_at(notes, 1))
        return 0;
    int rc = es_archive_policies_load(a->db, &policies, err);
    if (rc == 0 && !es_archive_is_named_by_policy(a, &policies, stream))
        rc = check_others(a->db, notes, old, es_archive_policy_of(&policies, stream), err);
    es_archive_policies_release(&policies);
    return rc;
}
