/* archive_relocate.c: see es_archive_relocate(). All checks come before the first record, and the old place is forgotten last. */
#include <errno.h>
#include <stdlib.h>

#include "libcore/archive/archive_destination.h"
#include "libcore/archive/archive_moved.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"

struct relocation {
    esdb *db;
    char *from, *to, *own; /* as the log would record them; owned */
    struct es_archive_rules rules;
    struct es_archive_policies policies;
    const struct es_archive_place *recorded; /* the old place; NULL: the store has no record of it */
    esdb_archive *target;
    struct es_evidence arrived, elsewhere;
    struct es_evidence *sought; /* the one of these that is being gathered */
    const char *unchecked;      /* a third place that may have versions which were not found */
    bool lacks_archives;
};

static bool leaves_store(const struct relocation *r) {
    return strcmp(r->from, r->own) == 0;
}

static bool names_old_place(const struct relocation *r, const struct es_archive_policy *p) {
    if (!p->directory)
        return leaves_store(r);
    return strcmp(p->directory, r->from) == 0 || (r->recorded && strcmp(p->directory, r->recorded->where) == 0);
}

/* ---- checking ---- */

static int check_places(const struct relocation *r, struct esdb_error *err) {
    bool has_policy = false;
    for (ES_EACH(es_archive_policy, p, r->policies.in_force))
        has_policy |= names_old_place(r, p);
    if (!r->recorded && !has_policy && !leaves_store(r))
        return es_fail(err, ESDB_ENOTFOUND, "%s: the store has no record of archives in this location", r->from);
    if (strcmp(r->recorded ? r->recorded->where : r->from, r->to) == 0)
        return es_fail(err, ESDB_EUSAGE, "%s: is both the old and the new location", r->to);
    if (leaves_store(r) && r->db->settings.replicated)
        return es_fail(err, ESDB_EUSAGE, "%s: the nodes of a cluster keep these archives in their stores", r->from);
    const int rc = has_policy ? es_archive_check_directory(r->db, r->to, err) : 0;
    return rc < 0 || r->to[0] != '/' ? rc : es_known_place_check_mounted(r->db, r->to, "its archives", err);
}

/* The store's own folder may also have archives that were moved into it. */
static bool may_have_left(const struct relocation *r, const struct es_archive_gap *gap) {
    return r->recorded ? es_archive_gap_may_be_in(gap, r->recorded) : leaves_store(r);
}

static int want_if_moved(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct relocation *r = context;
    (void)err;
    if (may_have_left(r, gap))
        es_evidence_want(r->sought, r->db, &gap->versions);
    return 0;
}

/* Returns a third place that may have the versions, and that is opened only if the user names it; or NULL. */
static const char *find_unchecked(const struct relocation *r, const struct es_archive_gap *gap) {
    for (ES_EACH(es_archive_place, p, r->rules.notes.places))
        if (p != r->recorded && strcmp(p->where, r->to) != 0 && es_archive_gap_may_be_in(gap, p) &&
            es_archive_check_directory(r->db, p->where, NULL) < 0)
            return p->where;
    return NULL;
}

/* Names every missing archive, so that the user can deal with all of them before the next attempt. */
static int report_if_missing(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct relocation *r = context;
    (void)err;
    if (!may_have_left(r, gap) || !es_coverage_lacks(&r->elsewhere.verified, &r->rules, &gap->versions))
        return 0;
    r->unchecked = find_unchecked(r, gap);
    if (!r->unchecked) {
        es_notice("%s: lacks this store's archive %s", r->to, gap->versions.key);
        r->lacks_archives = true;
    }
    return 0;
}

/* The log does not say which outside place got an archive, so what has not arrived may always have been in a third one. */
static int verify(struct relocation *r, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    r->sought = &r->arrived;
    int rc = es_coverage_each_gap(&nothing, &r->rules, UINT64_MAX, want_if_moved, r, err);
    if (rc == 0)
        rc = es_archive_check_destination(r->target, &r->arrived, err);
    r->sought = &r->elsewhere;
    if (rc == 0)
        rc = es_coverage_each_gap(&r->arrived.verified, &r->rules, UINT64_MAX, want_if_moved, r, err);
    if (rc == 0)
        rc = es_evidence_gather_elsewhere(&r->elsewhere, r->db, r->from, r->to, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&r->arrived.verified, &r->rules, UINT64_MAX, report_if_missing, r, err);
    if (rc == 0 && r->lacks_archives)
        rc = es_fail(err, ESDB_ECORRUPT,
                     "%s: archives are missing, so nothing was changed; put each at exactly that path there, or, if no "
                     "copy is left, give it up with esdb-archive delete --lost",
                     r->to);
    if (rc == 0 && r->unchecked)
        es_warn(
            ES_WARN_MISSING_ARCHIVES,
            "cannot tell whether all archives have arrived: those that %s lacks may be in %s, which was not checked",
            r->to, r->unchecked);
    return rc == 0 ? es_audience_check(es_audience(), err) : rc;
}

/* ---- recording ---- */

/* ESDB_ECONFLICT: it still has archives. */
static int check_own_folder_empty(esdb *db, struct esdb_error *err) {
    struct es_buffer keys = {0};
    int rc = es_key_list_of_store(db, &keys, err);
    if (rc == 0 && keys.len > 0)
        rc = ESDB_ECONFLICT;
    es_buffer_release(&keys);
    return rc;
}

/* While the old place has copies, erasures must still reach it. */
static int leave(const struct relocation *r, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = 0;
    if (r->recorded)
        rc = es_archive_leave_place(r->db, r->recorded->where, strcmp(r->from, r->to) == 0, &why);
    else if (leaves_store(r))
        rc = check_own_folder_empty(r->db, &why);
    if (rc != ESDB_ECONFLICT)
        return es_pass_on(err, rc, &why);
    es_notice("%s: still has archives, so the store keeps it on record; once they are gone, run this command again",
              r->from);
    return 0;
}

static int relocate(struct relocation *r, struct esdb_error *err) {
    int rc = es_archive_rules_load(r->db, &r->rules, err);
    r->recorded = es_archive_place_leading_to(&r->rules.notes, r->from);
    if (rc == 0)
        rc = es_archive_policies_load(r->db, &r->policies, err);
    if (rc == 0)
        rc = check_places(r, err);
    if (rc == 0)
        rc = esdb_archive_open(r->db, r->to, ESDB_READ, &r->target, err);
    if (rc == 0)
        rc = verify(r, err);
    if (rc == 0)
        rc = es_archive_record_move(&r->rules, r->recorded, r->target, &r->arrived.verified, err);
    for (ES_EACH(es_archive_policy, p, r->policies.in_force))
        if (rc == 0 && names_old_place(r, p))
            rc = es_archive_policy_move(r->db, p, r->to, err);
    return rc == 0 ? leave(r, err) : rc;
}

int es_archive_relocate(esdb *db, const char *from, const char *to, struct esdb_error *err) {
    struct relocation r = {
        .db = db, .from = es_archive_canonical(from), .to = es_archive_canonical(to), .own = es_archive_own_place(db)};
    const int rc = r.from && r.to && r.own ? relocate(&r, err) : es_fail(err, -ENOMEM, "%s", from);
    es_evidence_release(&r.arrived);
    es_evidence_release(&r.elsewhere);
    esdb_archive_close(r.target);
    es_archive_policies_release(&r.policies);
    es_archive_rules_release(&r.rules);
    free(r.from);
    free(r.to);
    free(r.own);
    return rc;
}
