/* archive_expiry.c: see archive_expiry.h. */
#include "libcore/archive/archive_expiry.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_evidence.h"
#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_successor.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/one_event.h"
#include "libcore/store/archive_expired_ranges.h"
#include "libcore/stream/origin.h"

static uint64_t name_of(const struct es_expiry *x, const struct es_archive_entry *e) {
    return es_origin_name(x->location->db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
}

static bool has_left_log(const struct es_expiry *x, struct esdb_text stream, uint64_t version) {
    struct es_stream_tombstones tombstones;
    es_tombstones_find(x->rules.tombstones, stream, &tombstones);
    return version < tombstones.truncated_before;
}

static bool has_any_expired(const struct es_archive_notes *notes) {
    for (ES_EACH(es_archive_deletion, d, notes->deletions))
        if (d->has_expired)
            return true;
    return false;
}

/* ---- planning ---- */

#define SMALL_ARCHIVE (64u << 10) /* bytes of events that are read sooner than a cancelled helper is replaced */

enum verdict { KEPT, YOUNG, OLD };

struct reading {
    struct es_archive_manifest manifest;
    uint64_t before_us;
    bool is_young;
    size_t bytes;
};

/* The manifest is not verified yet, but its word is enough to keep an archive. */
static int stop_if_young(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct reading *r = context;
    (void)err;
    r->is_young |= r->manifest.last_epoch_us >= r->before_us || e->epoch_us >= r->before_us;
    r->bytes += line.len;
    return r->is_young && r->bytes > SMALL_ARCHIVE ? -ECANCELED : 0;
}

/* -ECANCELED: the archive is young, whatever the rest of it holds. */
static int read_unless_young(esdb_archive *a, const char *key, struct reading *r, struct esdb_error *err) {
    const int rc = es_archive_load(a, key, stop_if_young, r, &r->manifest, err);
    return r->is_young ? -ECANCELED : rc;
}

/* Adds an old archive to x->of_other_history, or to x->old if it may expire. Returns a verdict, or an error that does not concern
 * this archive alone. */
static int judge(struct es_expiry *x, const struct es_archive_entry *e, bool may_expire, struct esdb_error *err) {
    struct reading r = {.before_us = x->before_us};
    struct esdb_error why = {0};
    const struct es_archive_manifest *m = &r.manifest;
    const bool is_spared =
        x->follows_policies && !es_archive_is_named_by_policy(x->location, &x->policies, ES_ARCHIVE_STREAM(e));
    if (is_spared && x->has_spared)
        return KEPT;
    const int rc = read_unless_young(x->location, e->key, &r, &why);
    const bool is_read = rc == 0 || rc == -ECANCELED;
    enum es_archive_owner owner = ES_ARCHIVE_OF_OTHER_STORE;
    const int decided = is_read ? es_archive_decide_owner(x->location->db, m, &owner, err) : 0;
    const struct es_old_archive old = {e, m->last_position, m->last_epoch_us, false, false};
    es_archive_manifest_release(&r.manifest);

    if (decided < 0)
        return decided;
    if (rc == 0 && owner == ES_ARCHIVE_OF_OTHER_HISTORY && es_buffer_add(&x->of_other_history, &old, sizeof old) < 0)
        return es_fail(err, -ENOMEM, "archives");
    if (!may_expire || (is_spared && !is_read))
        return KEPT;
    if (rc == ESDB_ECORRUPT || rc == ESDB_EDENIED || rc == ESDB_ECONFLICT || rc == -EACCES || rc == -EIO)
        x->on_unread(x->context, e->key, &why);
    else if (!is_read && rc != ESDB_ENOTFOUND)
        return es_pass_on(err, rc, &why);
    if (owner != ES_ARCHIVE_OWN)
        return KEPT;
    if (rc == -ECANCELED)
        return YOUNG;
    if (is_spared) {
        x->has_spared = true;
        return KEPT;
    }
    return es_buffer_add(&x->old, &old, sizeof old) < 0 ? es_fail(err, -ENOMEM, "archives") : OLD;
}

/* Times do not decrease within a stream, so the archives that end after a young one are not opened. */
static int judge_all(struct es_expiry *x, struct esdb_error *err) {
    const struct es_archive_entry *young = NULL;
    for (size_t i = 0; i < x->entry_count; i++) {
        const struct es_archive_entry *e = &x->entries[i];
        const struct esdb_text stream = ES_ARCHIVE_STREAM(e);
        const bool is_younger = young && fmt_text_equal(ES_ARCHIVE_STREAM(young), stream) && e->to >= young->to;
        const int verdict = is_younger ? KEPT : judge(x, e, has_left_log(x, stream, e->to), err);
        if (verdict < 0)
            return verdict;
        if (verdict == YOUNG)
            young = e;
    }
    return 0;
}

/* A stream's first archive has all successors that its later ones have. */
static int check_successors(const struct es_expiry *x, struct esdb_error *err) {
    struct esdb_text previous = FMT_TEXT("");
    int rc = 0;
    for (ES_EACH(es_old_archive, old, x->old)) {
        const struct esdb_text stream = ES_ARCHIVE_STREAM(old->entry);
        if (rc == 0 && !fmt_text_equal(stream, previous))
            rc = es_archive_check_successors(x->location, &x->rules.notes, old->entry, err);
        previous = stream;
    }
    return rc;
}

static int cover_own_folder(esdb *db, struct es_coverage *c, struct esdb_error *err) {
    struct es_buffer keys = {0};
    int rc = es_key_list_of_store(db, &keys, err);
    if (rc == 0)
        rc = es_coverage_add(c, db, es_buffer_text(&keys), err);
    es_buffer_release(&keys);
    return rc;
}

static int load(struct es_expiry *x, const struct esdb_query *q, struct esdb_error *err) {
    struct es_stream_filter streams;
    int rc = es_stream_filter_init(&streams, q, err);
    if (rc != 0)
        return rc;
    rc = es_archive_entries(x->location, &streams, &x->entries, &x->entry_count, err);
    es_stream_filter_release(&streams);
    return rc == 0 ? es_archive_rules_load(x->location->db, &x->rules, err) : rc;
}

int es_expiry_plan(struct es_expiry *x, const struct esdb_query *q, struct esdb_error *err) {
    esdb_archive *a = x->location;
    x->is_in_store = es_archive_is_in_store(a);
    if (!a->own && !a->command && a->dir < 0)
        return es_fail(err, ESDB_ENOTFOUND, "%s: no such archive directory", a->where);
    int rc = x->may_be_empty ? 0 : es_archive_check_vanished(a, err);
    if (rc == 0)
        rc = load(x, q, err);
    if (rc == 0 && x->follows_policies)
        rc = es_archive_policies_load(a->db, &x->policies, err);
    if (rc == 0)
        rc = judge_all(x, err);
    return rc == 0 ? check_successors(x, err) : rc;
}

int es_expiry_plan_one(struct es_expiry *x, const struct es_archive_entry *wanted, struct esdb_error *err) {
    const struct esdb_text stream = ES_ARCHIVE_STREAM(wanted);
    const struct esdb_query q = es_stream_query(&stream, 0);
    struct es_stream_tombstones tombstones;
    struct esdb_archive_info info;
    struct esdb_error why = {0};
    int rc = esdb_archive_verify(x->location, wanted->key, &info, &why);
    if (rc != 0 || !info.own)
        return rc == ESDB_ECORRUPT || rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
    if ((rc = load(x, &q, err)) != 0 || !has_left_log(x, stream, wanted->from))
        return rc;
    es_tombstones_find(x->rules.tombstones, stream, &tombstones);
    for (struct es_archive_entry *e = x->entries; e < x->entries + x->entry_count; e++) {
        const struct es_old_archive old = {.entry = e};
        if (strcmp(e->key, wanted->key) != 0)
            continue;
        e->to = MIN(e->to, tombstones.truncated_before - 1);
        return es_buffer_add(&x->old, &old, sizeof old) < 0 ? es_fail(err, -ENOMEM, "archives") : 0;
    }
    return 0;
}

void es_expiry_release(struct es_expiry *x) {
    es_buffer_release(&x->old);
    es_buffer_release(&x->of_other_history);
    es_archive_rules_release(&x->rules);
    es_archive_policies_release(&x->policies);
    free(x->entries);
}

/* ---- directories that are away ---- */

struct directory_check {
    esdb *db;
    struct es_stream_filter streams;
    struct es_archive_policies policies;
    const struct es_archive_policy *policy; /* whose directory is being checked */
};

static int stop_if_concerned(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct directory_check *c = context;
    const struct esdb_text stream = ES_ARCHIVE_STREAM(&gap->versions);
    (void)err;
    return es_stream_filter_wants(&c->streams, stream) && es_archive_policy_of(&c->policies, stream) == c->policy
               ? ESDB_END
               : 0;
}

static int check_directory(struct directory_check *c, struct esdb_error *err) {
    const char *directory = c->policy->directory;
    const struct es_coverage nothing = {0};
    struct es_archive_rules rules;
    struct esdb_error why = {0};
    if (es_archive_check_directory(c->db, directory, &why) == 0 &&
        es_known_place_check_mounted(c->db, directory, "its archives", &why) == 0)
        return 0;
    int rc = es_archive_rules_load(c->db, &rules, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&nothing, &rules, UINT64_MAX, stop_if_concerned, c, err);
    es_archive_rules_release(&rules);
    if (rc != ESDB_END)
        return rc;
    return es_fail(err, why.code == ESDB_EUNAVAILABLE ? ESDB_EUNAVAILABLE : ESDB_EINCOMPLETE,
                   "nothing was deleted, because a policy's directory was not searched: %s", why.text);
}

int es_expiry_check_directories(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct directory_check c = {.db = db};
    int rc = es_stream_filter_init(&c.streams, q, err);
    if (rc < 0)
        return rc;
    rc = es_archive_policies_load(db, &c.policies, err);
    for (ES_EACH(es_archive_policy, policy, c.policies.in_force)) {
        c.policy = policy;
        if (rc == 0 && policy->directory)
            rc = check_directory(&c, err);
    }
    es_archive_policies_release(&c.policies);
    es_stream_filter_release(&c.streams);
    return rc;
}

/* ---- deleting ---- */

/* Erased versions beside the key are included. The range then joins its neighbours, and covers another node's copy that the erasure
 * has not reached. */
static struct es_archive_deletion deletion_of(const struct es_expiry *x, const struct es_old_archive *old,
                                              bool is_copied) {
    const struct esdb_text stream = ES_ARCHIVE_STREAM(old->entry);
    struct es_archive_deletion d = {.stream = name_of(x, old->entry),
                                    .from = old->entry->from,
                                    .to = old->entry->to,
                                    .has_copies = is_copied,
                                    .last_position = old->last_position,
                                    .last_epoch_us = old->last_epoch_us};
    while (d.from > 0 && es_tombstones_erased(x->rules.tombstones, stream, d.from - 1))
        d.from--;
    while (has_left_log(x, stream, d.to + 1) && es_tombstones_erased(x->rules.tombstones, stream, d.to + 1))
        d.to++;
    return d;
}

/* Backups and other nodes expect in the store's own folder what was archived there, so a copy elsewhere replaces that only
 * with the record of a move. */
static int find_remaining(const struct es_expiry *x, struct es_evidence *remaining, struct esdb_error *err) {
    esdb_archive *a = x->location;
    const struct es_old_archive *next = (const void *)x->old.at;
    size_t left = x->old.len / sizeof *next;
    if (left == 0)
        return 0;
    for (ES_EACH(es_old_archive, old, x->old))
        es_evidence_want(remaining, a->db, old->entry);
    int rc = es_coverage_join(&remaining->wanted, err);
    for (const struct es_archive_entry *e = x->entries; rc == 0 && e < x->entries + x->entry_count; e++) {
        if (left > 0 && next->entry == e) {
            next++;
            left--;
        } else {
            rc = es_evidence_examine(remaining, a, e, err);
        }
    }
    if (rc == 0)
        rc = es_coverage_join(&remaining->verified, err);
    return rc < 0 || es_archive_is_in_store(a) ? rc
                                               : es_evidence_gather_elsewhere(remaining, a->db, a->where, NULL, err);
}

int es_expiry_excuse_copies(struct es_expiry *x, struct esdb_error *err) {
    struct es_evidence remaining = {0};
    esdb_archive *a = x->location;
    const bool records_moves = x->is_named && es_archive_is_in_store(a) && !a->db->settings.replicated;
    int rc = find_remaining(x, &remaining, err);
    if (rc == 0)
        rc = records_moves ? es_evidence_gather_elsewhere(&remaining, a->db, a->where, NULL, err)
                           : es_evidence_gather_moved_out(&remaining, a, &x->rules, NULL, err);
    for (ES_EACH(es_old_archive, old, x->old))
        if (rc == 0 && !es_coverage_lacks(&remaining.verified, &x->rules, old->entry))
            old->is_needed = false;
    es_evidence_release(&remaining);
    return rc;
}

/* The versions of a duplicate are still expected in the archive that remains. */
static int record(const struct es_expiry *x, bool is_copied, struct esdb_error *err) {
    struct es_buffer deletions = {0};
    struct es_evidence remaining = {0}, moved = {0};
    esdb *db = x->location->db;
    int rc = find_remaining(x, &remaining, err);
    for (ES_EACH(es_old_archive, old, x->old))
        es_evidence_want(&moved, db, old->entry);
    if (rc == 0)
        rc = es_evidence_gather_moved_out(&moved, x->location, &x->rules, x->is_named ? db : NULL, err);
    for (ES_EACH(es_old_archive, old, x->old)) {
        const struct es_archive_deletion d = deletion_of(x, old, is_copied);
        if (rc != 0 || !es_coverage_lacks(&remaining.verified, &x->rules, old->entry) ||
            es_archive_is_mirror(x->location, ES_ARCHIVE_STREAM(old->entry)))
            continue;
        if (es_coverage_lacks(&moved.verified, &x->rules, old->entry))
            es_buffer_add(&deletions, &d, sizeof d);
        else
            rc = es_archive_append_moved_out(db, d.stream, d.from, d.to, err);
    }
    if (rc == 0)
        rc = deletions.failed ? es_fail(err, -ENOMEM, "archives") : es_expired_ranges_add(db, &deletions, err);
    es_evidence_release(&moved);
    es_evidence_release(&remaining);
    es_buffer_release(&deletions);
    return rc;
}

static int remove_files(struct es_expiry *x, struct esdb_error *err) {
    for (ES_EACH(es_old_archive, old, x->old)) {
        struct esdb_error why = {0};
        const int rc = es_archive_remove(x->location, old->entry->key, &why);
        if (rc < 0 && rc != ESDB_ENOTFOUND) /* a command has no lock, so another node may have been faster */
            return es_pass_on(err, rc, &why);
        old->is_deleted = true;
    }
    return 0;
}

int es_expiry_apply(struct es_expiry *x, struct esdb_error *err) {
    esdb_archive *a = x->location;
    const bool is_copied = a->db->settings.replicated && es_archive_is_in_store(a);
    int rc = 0;
    assert(a->writable);
    for (ES_EACH(es_old_archive, old, x->old))
        if (rc == 0 && !a->command)
            rc = es_archive_check_removable(a, old->entry->key, err);
    if (rc == 0)
        rc = record(x, is_copied, err);
    if (rc == 0)
        rc = remove_files(x, err);
    if (rc == 0 && is_copied && x->old.len > 0)
        es_census_request(a->db);
    /* The index may also have archives that another node or an interrupted call has deleted. */
    if (rc == 0 && (x->old.len > 0 || has_any_expired(&x->rules.notes)))
        es_archive_index_prune(a);
    return rc;
}

/* ---- an empty place ---- */

static bool may_hold_erased(const esdb_archive *a, const struct es_archive_rules *rules) {
    uint64_t erased_before;
    char *where = es_archive_canonical(a->where);
    const struct es_archive_place *place = where ? es_archive_place_find(&rules->notes, where) : NULL;
    free(where);
    return !place || es_archives_erased_before(a->db, &rules->notes, rules->tombstones, &erased_before, NULL) < 0 ||
           es_archive_place_is_outdated(place, erased_before);
}

bool es_expiry_has_emptied(const esdb_archive *a) {
    struct es_archive_rules rules;
    struct es_coverage in_store = {0};
    struct es_archive_entry missing;
    bool has_emptied = false;
    if (es_archive_rules_load(a->db, &rules, NULL) == 0 && has_any_expired(&rules.notes) && !may_hold_erased(a, &rules))
        has_emptied = cover_own_folder(a->db, &in_store, NULL) == 0 &&
                      es_coverage_find_missing(&in_store, &rules, &missing, NULL) == 0;
    es_coverage_release(&in_store);
    es_archive_rules_release(&rules);
    return has_emptied;
}
