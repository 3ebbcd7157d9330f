/* archive_moved.c: notices that the archives of a place that is given up are in another one. ARCHIVE.md section 8. */
#include <errno.h>
#include <stdlib.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/base/each.h"
#include "libcore/stream/origin.h"

struct move {
    const struct es_archive_rules *rules;
    const struct es_archive_place *from, *to; /* to: NULL if it is not recorded */
    struct es_coverage arrived;               /* the versions in the new place */
};

static int stop_if_moved(void *context, const struct es_archive_gap *expected, struct esdb_error *err) {
    const struct move *m = context;
    struct es_archive_entry absent = expected->versions;
    (void)err;
    if (!es_archive_gap_may_be_in(expected, m->from) || (m->to && es_archive_gap_may_be_in(expected, m->to)))
        return 0;
    const bool lacks_all = es_coverage_narrow(&m->arrived, m->rules, &absent) &&
                           absent.from == expected->versions.from && absent.to == expected->versions.to;
    return lacks_all ? 0 : ESDB_END;
}

/* ESDB_END: the place has archives that nobody would look for there. */
static int find_moved(esdb_archive *a, struct move *m, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    struct es_buffer keys = {0};
    int rc = es_key_list_of(a, &keys, err);
    if (rc == 0)
        rc = es_coverage_add(&m->arrived, a->db, es_buffer_text(&keys), err);
    if (rc == 0)
        rc = es_coverage_each_gap(&nothing, m->rules, UINT64_MAX, stop_if_moved, m, err);
    es_coverage_release(&m->arrived);
    es_buffer_release(&keys);
    return rc;
}

static int note_if_moved(esdb_archive *a, const char *from, const char *to, struct esdb_error *err) {
    struct es_archive_rules rules;
    int rc = es_archive_rules_load(a->db, &rules, err);
    struct move m = {.rules = &rules,
                     .from = es_archive_place_find(&rules.notes, from),
                     .to = es_archive_place_find(&rules.notes, to)};
    if (rc == 0 && m.from && m.from != m.to)
        rc = find_moved(a, &m, err);
    if (rc == ESDB_END && (rc = es_archive_note(a, err)) == 0)
        rc = es_archive_append_move(a->db, to, m.from->since, err);
    es_archive_rules_release(&rules);
    return rc;
}

/* ---- out of the store's own folder ---- */

struct move_out {
    const struct es_archive_rules *rules;
    struct es_coverage arrived;
    struct es_buffer ranges; /* struct es_archive_deletion */
};

static int add_if_arrived(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct move_out *m = context;
    const struct es_archive_entry *e = &gap->versions;
    if (!gap->was_in_store || es_coverage_lacks(&m->arrived, m->rules, e))
        return 0;
    const struct es_archive_deletion range = {
        .stream = es_origin_name(m->rules->db->settings.user.store_id, ES_ARCHIVE_STREAM(e)),
        .from = e->from,
        .to = e->to};
    return es_buffer_add(&m->ranges, &range, sizeof range) < 0 ? es_fail(err, -ENOMEM, "archives") : 0;
}

static int find_moved_out(esdb_archive *a, struct move_out *m, struct esdb_error *err) {
    struct es_coverage left = {0};
    struct es_buffer keys = {0};
    int rc = es_key_list_of_store(a->db, &keys, err);
    if (rc == 0)
        rc = es_coverage_add(&left, a->db, es_buffer_text(&keys), err);
    if (rc == 0)
        rc = es_coverage_add_others(&m->arrived, a, "", err);
    if (rc == 0)
        rc = es_coverage_each_gap(&left, m->rules, UINT64_MAX, add_if_arrived, m, err);
    es_coverage_release(&left);
    es_buffer_release(&keys);
    return rc;
}

/* The folder stays in use, so the versions are recorded by range. Backups still expect the others there. */
static int note_if_moved_out(esdb_archive *a, const char *to, struct esdb_error *err) {
    struct es_archive_rules rules;
    struct move_out m = {.rules = &rules};
    int rc = es_archive_rules_load(a->db, &rules, err);
    if (rc == 0)
        rc = find_moved_out(a, &m, err);
    if (rc == 0 && m.ranges.len > 0 && (rc = es_archive_note(a, err)) == 0)
        rc = es_archive_append_move(a->db, to, 0, err);
    for (ES_EACH(es_archive_deletion, range, m.ranges))
        if (rc == 0)
            rc = es_archive_append_moved_out(a->db, range->stream, range->from, range->to, err);
    es_buffer_release(&m.ranges);
    es_coverage_release(&m.arrived);
    es_archive_rules_release(&rules);
    return rc;
}

/* ---- either kind ---- */

static int note_move_to(esdb_archive *a, const char *from, const char *to, struct esdb_error *err) {
    char *own = es_archive_own_place(a->db);
    if (!own)
        return es_fail(err, -ENOMEM, "%s", from);
    const int rc = strcmp(from, own) == 0 ? note_if_moved_out(a, to, err) : note_if_moved(a, from, to, err);
    free(own);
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
