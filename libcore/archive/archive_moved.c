#include "libcore/archive/archive_moved.h"

#include <errno.h>
#include <stdlib.h>

#include "libcore/archive/archive_destination.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/stream/origin.h"

/* Calls fn for the archived versions that the store's own folder lacks. */
static int each_gap_in_store(const struct es_archive_rules *rules, es_archive_on_gap fn, void *context,
                             struct esdb_error *err) {
    struct es_coverage left = {0};
    struct es_buffer keys = {0};
    int rc = es_key_list_of_store(rules->db, &keys, err);
    if (rc == 0)
        rc = es_coverage_add(&left, rules->db, es_buffer_text(&keys), err);
    if (rc == 0)
        rc = es_coverage_each_gap(&left, rules, UINT64_MAX, fn, context, err);
    es_coverage_release(&left);
    es_buffer_release(&keys);
    return rc;
}

/* ---- recording a move ---- */

struct move_out {
    const struct es_archive_rules *rules;
    const struct es_coverage *arrived;
    struct es_buffer ranges; /* struct es_archive_deletion */
};

static int add_if_arrived(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct move_out *m = context;
    const struct es_archive_entry *e = &gap->versions;
    if (!gap->was_in_store || es_coverage_lacks(m->arrived, m->rules, e))
        return 0;
    const struct es_archive_deletion range = {
        .stream = es_origin_name(m->rules->db->settings.user.store_id, ES_ARCHIVE_STREAM(e)),
        .from = e->from,
        .to = e->to};
    return es_buffer_add(&m->ranges, &range, sizeof range) < 0 ? es_fail(err, -ENOMEM, "archives") : 0;
}

/* The store's own folder stays in use, so the versions are recorded by range. Backups still expect the others there. */
static int record_moved_out(const struct es_archive_rules *rules, const struct es_coverage *arrived,
                            struct esdb_error *err) {
    struct move_out m = {.rules = rules, .arrived = arrived};
    int rc = each_gap_in_store(rules, add_if_arrived, &m, err);
    for (ES_EACH(es_archive_deletion, range, m.ranges))
        if (rc == 0)
            rc = es_archive_append_moved_out(rules->db, range->stream, range->from, range->to, err);
    es_buffer_release(&m.ranges);
    return rc;
}

int es_archive_record_move(const struct es_archive_rules *rules, const struct es_archive_place *from,
                           const esdb_archive *to, const struct es_coverage *arrived, struct esdb_error *err) {
    if (arrived->ranges.len == 0 || es_archive_is_in_store(to))
        return 0;
    char *place = es_archive_canonical(to->where);
    if (!place)
        return es_fail(err, -ENOMEM, "%s", to->where);
    const int rc = es_archive_append_move(rules->db, place, from ? from->since : 0, err);
    if (rc == 0 && !to->command) /* so that its empty mount point is not taken for a loss */
        es_known_place_remember(rules->db, place);
    free(place);
    return rc < 0 || from ? rc : record_moved_out(rules, arrived, err);
}

/* ---- noticing one ---- */

struct move {
    const struct es_archive_rules *rules;
    const struct es_archive_place *from; /* NULL: the store's own folder */
    const struct es_archive_place *to;   /* NULL: it is not recorded */
    struct es_evidence arrived;
};

/* Wants the versions that nobody would look for in the new place. */
static int want_if_unexpected(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct move *m = context;
    const bool may_have_left = m->from ? es_archive_gap_may_be_in(gap, m->from) : gap->was_in_store;
    (void)err;
    if (may_have_left && !(m->to && es_archive_gap_may_be_in(gap, m->to)))
        es_evidence_want(&m->arrived, m->rules->db, &gap->versions);
    return 0;
}

static int note_move_to(esdb_archive *a, const char *from, const char *to, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    struct es_archive_rules rules;
    int rc = es_archive_rules_load(a->db, &rules, err);
    struct move m = {.rules = &rules,
                     .from = es_archive_place_find(&rules.notes, from),
                     .to = es_archive_place_find(&rules.notes, to)};
    if (rc == 0)
        rc = m.from ? es_coverage_each_gap(&nothing, &rules, UINT64_MAX, want_if_unexpected, &m, err)
                    : each_gap_in_store(&rules, want_if_unexpected, &m, err);
    if (rc == 0)
        rc = es_archive_check_destination(a, &m.arrived, err);
    if (rc == 0)
        rc = es_archive_record_move(&rules, m.from, a, &m.arrived.verified, err);
    es_evidence_release(&m.arrived);
    es_archive_rules_release(&rules);
    return rc;
}

int es_archive_note_move(esdb *db, const char *from, const char *to, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_archive *a;
    char *place = to ? es_archive_canonical(to) : NULL;
    if (to && !place)
        return es_fail(err, -ENOMEM, "%s", to);
    int rc = to && strcmp(place, from) != 0 ? esdb_archive_open(db, to, ESDB_READ, &a, &why) : ESDB_ENOTFOUND;
    if (rc == 0) {
        rc = es_archive_is_in_store(a) ? 0 : note_move_to(a, from, place, &why);
        esdb_archive_close(a);
    }
    free(place);
    return rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
}
