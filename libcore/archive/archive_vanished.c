/* archive_vanished.c: notices that a known place has lost its archives, before new ones are written under a mount point that
 * is empty, or before it is copied over its backup. See files/known_place.h. */
#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_set.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/files/known_place.h"
#include "libcore/query/one_event.h"

static int stop_at_archive(void *is_empty, const char *key) {
    struct es_archive_entry e;
    if (es_archive_entry_parse(key, &e, NULL) < 0)
        return 0;
    *(bool *)is_empty = false;
    return ESDB_END;
}

struct suspect {
    const struct es_archive_notes *notes;
    const struct es_archive_place *place; /* NULL: the store's own folder */
};

static int stop_if_expected_there(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    const struct suspect *s = context;
    const struct es_archive_place *other;
    (void)err;
    if (s->place)
        return es_archive_gap_may_be_in(gap, s->place) ? ESDB_END : 0;
    for (size_t i = 0; (other = es_archive_place_at(s->notes, i)); i++)
        if (es_archive_gap_may_be_in(gap, other))
            return 0;
    return ESDB_END;
}

/* Returns whether the place lacks versions that the log expects, and that may have gone there. True if in doubt. */
static bool lacks_expected(esdb_archive *a) {
    struct es_archive_rules rules;
    struct es_coverage have = {0};
    char *where = es_archive_canonical(a->where);
    int rc = es_archive_rules_load(a->db, &rules, NULL);
    if (rc == 0)
        rc = where ? es_coverage_add_others(&have, a, "", NULL) : -ENOMEM;
    if (rc == 0) {
        struct suspect s = {&rules.notes, es_archive_place_find(&rules.notes, where)};
        rc = es_coverage_each_gap(&have, &rules, UINT64_MAX, stop_if_expected_there, &s, NULL);
    }
    es_coverage_release(&have);
    es_archive_rules_release(&rules);
    free(where);
    return rc != 0;
}

/* Unlike es_archive_is_in_store(), this also knows the path of the store's own folder while that is missing. */
static bool names_own_folder(const esdb_archive *a) {
    char *own = es_archive_own_place(a->db), *where = es_archive_canonical(a->where);
    const bool is_own = es_archive_is_in_store(a) || (own && where && strcmp(own, where) == 0);
    free(own);
    free(where);
    return is_own;
}

/* Tells an empty place that has lost archives from one whose archives esdb has deleted, or whose first upload failed. */
static bool has_lost_all(esdb_archive *a, bool is_remembered) {
    if (names_own_folder(a)) /* a node gets the archives that it lacks from the others */
        return !a->db->settings.replicated && lacks_expected(a);
    return es_archive_seems_absent(a) && (is_remembered || lacks_expected(a));
}

int es_archive_check_vanished(esdb_archive *a, struct esdb_error *err) {
    struct esdb_error why = {0};
    bool is_empty = true;
    if (!names_own_folder(a) && !es_archive_is_noted(a)) /* it is new, or was given up */
        return a->command ? 0 : es_known_place_check_mounted(a->db, a->where, "its archives", err);
    if (es_archive_keys(a, stop_at_archive, &is_empty, &why) < 0) {
        es_warn(ES_WARN_MISSING_ARCHIVES, "cannot tell whether the earlier archives are still there: %s", why.text);
        return 0;
    }
    const int memory =
        a->command ? ES_PLACE_NOT_REMEMBERED : es_known_place_judge(a->db, a->where, "its archives", &why);
    /* Archives that were moved to a new disk are all there. A few strays below a mount point are not. */
    if (memory < 0)
        return is_empty || lacks_expected(a) ? es_pass_on(err, memory, &why) : 0;
    if (is_empty && has_lost_all(a, memory == ES_PLACE_EMPTIED))
        es_warn(ES_WARN_MISSING_ARCHIVES,
                "%s: shows none of the archives that were written to it; if its disk is not mounted, move "
                "the new archives to that disk",
                a->where);
    return 0;
}

int es_archive_check_mounted(esdb_archive *a, struct esdb_error *err) {
    struct esdb_error why = {0};
    if (a->set || a->command ||
        es_known_place_check_mounted(a->db, a->where, "its archives", &why) != ESDB_EUNAVAILABLE)
        return 0;
    const bool is_known = names_own_folder(a) || es_archive_is_noted(a);
    return is_known && lacks_expected(a) ? es_pass_on(err, why.code, &why) : 0;
}

/* ---- archives that have moved away ---- */

struct place_search {
    char *where;
    bool is_found;
};

static int note_if_recorded(void *context, const struct esdb_event *e) {
    struct place_search *s = context;
    struct esdb_text where;
    if (!e->binary && fmt_json_find(e->data, "where", &where))
        s->is_found |= fmt_json_string_equal(where, fmt_text(s->where));
    return 0;
}

/* For a place that is not on record: returns whether it once was, and no policy has taken it into use again. */
static bool was_left(const esdb_archive *a) {
    const struct esdb_query q = es_stream_query(&FMT_TEXT(FMT_ARCHIVES_STREAM), ESDB_WITH_SYSTEM);
    struct place_search s = {.where = es_archive_canonical(a->where)};
    if (s.where && !es_archive_is_by_policy(a->db, s.where))
        (void)es_each_event(a->db, &q, note_if_recorded, &s, NULL);
    free(s.where);
    return s.is_found;
}

/* The log does not say which place got an archive, so only the index shows a move that was not recorded. That of a node also
 * lists what other nodes have deleted. */
static bool has_moved_unrecorded(esdb_archive *a) {
    return !a->db->settings.replicated && es_archive_index_expects_any(a) && lacks_expected(a);
}

void es_archive_warn_if_moved_away(esdb_archive *a, bool has_others) {
    struct esdb_error gap = {0};
    if (a->set || es_is_accepted(ES_WARN_MISSING_ARCHIVES))
        return;
    const bool is_recorded = es_archive_is_noted(a);
    if (is_recorded && !has_others && has_moved_unrecorded(a))
        es_warn(ES_WARN_MISSING_ARCHIVES,
                "%s: has none of the archives that were written to it; if you have moved them, record that with "
                "esdb-archive relocate, and verify and copy their new location instead",
                a->where);
    else if (!is_recorded && was_left(a) && es_archive_lacks_keys(a, NULL, &gap))
        es_warn(ES_WARN_MISSING_ARCHIVES,
                "%s: the store no longer keeps its archives here; verify and copy the locations that esdb-stat "
                "lists instead",
                a->where);
}
