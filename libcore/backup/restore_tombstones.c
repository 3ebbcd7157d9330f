/* restore_tombstones.c: see restore_tombstones.h. */
#include "libcore/backup/restore_tombstones.h"

#include "format/system_streams.h"
#include "libcore/append/remote.h"
#include "libcore/backup/lost_records.h"
#include "libcore/backup/restore_archives.h"
#include "libcore/backup/restore_report.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/erase_inherited.h"
#include "libcore/retention/erased_states.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/replay_erasures.h"
#include "libcore/retention/stranded.h"
#include "libcore/store/store.h"
#include "libcore/token/access.h"

struct replay {
    struct es_restored_tombstones *x;
    struct es_truncation_replay truncations;
    bool needs_compaction;
    bool has_other_erasure; /* the new store has taken over an unfinished one, or one of saved states */
    struct esdb_error *err;
};

static int take_truncations(struct replay *r, struct es_restored_archives *archives) {
    struct es_truncation_replay *t = &r->truncations;
    struct es_removal_report report = {.losses = &r->x->losses};
    uint64_t removed_end = 0;
    t->lost = es_report_removed;
    t->archived = es_report_archived;
    t->context = &report;
    int rc = es_removed_end(t->to, &removed_end, r->err);
    t->has_holes = removed_end > 0;
    if (rc == 0)
        rc = es_restore_archive_places(archives, r->err);
    if (rc == 0 && t->has_holes)
        rc = es_holds_load(t->to, &report.holds, r->err);
    if (rc == 0)
        rc = es_truncations_take(t, r->err);
    es_holds_release(&report.holds);
    t->context = NULL;
    if (rc == 0)
        rc = es_lost_snapshots_report(t->from, t->to, &r->x->end, &r->x->losses, r->err);
    if (rc == 0)
        es_warn_of_stranded_by_restore(t->from, t->to, r->x->end.position);
    if (rc == 0 && t->has_archived)
        es_notice("some events of that time were archived later, so reading them needs their archives");
    if (rc == 0 && t->has_archived && t->last_epoch_us > r->x->how->o.until_us &&
        (t->until_us == UINT64_MAX || archives->has_outside))
        es_warn(ES_WARN_INCOMPLETE_BACKUP,
                "--to: events from before and after that time were compacted together, so archives may show "
                "some later ones");
    return rc;
}

static int take_other_erasures(struct replay *r, esdb *from, struct esdb_error *err) {
    uint64_t before = 0, after = 0;
    int rc = esdb_end_position(r->x->to, &before, err);
    if (rc == 0)
        rc = es_unfinished_erasures_take(from, r->x->to, &r->x->erased, &r->needs_compaction, err);
    if (rc == 0)
        rc = es_erased_states_take(from, r->x->to, &r->needs_compaction, err);
    if (rc == 0)
        rc = esdb_end_position(r->x->to, &after, err);
    r->has_other_erasure |= after > before;
    return rc;
}

/* Each takes one record. */
static int take_revocations(struct replay *r, esdb *from, struct esdb_error *err) {
    uint64_t before = 0, after = 0;
    int rc = esdb_end_position(r->x->to, &before, err);
    if (rc == 0)
        rc = es_revocations_take(from, r->x->to, err);
    if (rc == 0)
        rc = esdb_end_position(r->x->to, &after, err);
    if (rc == 0)
        r->x->repeated.revocations += after - before;
    return rc;
}

/* The revocations of a store whose erasures cannot be read are still taken. */
static int take_erasures_of(struct replay *r, esdb *from, bool is_newest, struct esdb_error *err) {
    int rc = es_erasures_take(from, r->x->to, &r->x->erased, &r->needs_compaction, err);
    if (rc == 0)
        rc = take_other_erasures(r, from, err);
    if (rc == 0 && is_newest)
        rc = es_erasures_warn_of_imports(from, r->x->to, err);
    const int of_revocations = take_revocations(r, from, err);
    return rc != 0 ? rc : of_revocations;
}

static int take_erasures_at(struct replay *r, const char *path, bool is_newest, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb *other = NULL;
    int rc = es_open(path, ESDB_READ, &other, err);
    if (rc == 0 && es_check_up_to_date(other, ES_NODE_CATCH_UP_MS, &why) != 0)
        es_warn(ES_WARN_STALE_NODE, "the newest erasures and revocations of the cluster may not be repeated: %s",
                why.text);
    if (rc == 0)
        rc = take_erasures_of(r, other, is_newest, err);
    esdb_close(other);
    return rc;
}

static int take_erasures_of_store(struct replay *r) {
    struct esdb_error why = {0};
    const int rc = take_erasures_at(r, r->x->erasures, true, &why);
    if (rc < 0 && r->x->unread) {
        es_fail(&why, rc, "%s", r->x->erasures); /* in case no cause was recorded */
        es_pass_on(r->x->unread, rc, &why);
        return 0;
    }
    return es_pass_on(r->err, rc, &why);
}

/* Copies in links, snapshots and parked records go with their events, and do not count. */
static int count_erasure(void *context, const struct esdb_event *e) {
    struct es_repeated *repeated = context;
    repeated->erasures += !fmt_is_system(fmt_name_after(e->stream_id, FMT_META_PREFIX));
    return 0;
}

/* An erasure counts even if it has yet to find its events, or has found only saved states. */
static int count_erasures(struct replay *r, uint64_t from) {
    const struct esdb_query q = es_erasures_query(from);
    const int rc = es_each_event(r->x->to, &q, count_erasure, &r->x->repeated, r->err);
    if (r->x->repeated.erasures == 0 && r->has_other_erasure)
        r->x->repeated.erasures = 1;
    return rc;
}

/* Takes them from the rest of the backup, from a later state of it, and from another store. */
static int take_erasures(struct replay *r) {
    const struct es_restored_tombstones *x = r->x;
    const struct es_restoring *how = x->how;
    struct es_tombstones *earlier = NULL;
    uint64_t end = 0;
    int rc = esdb_end_position(x->to, &end, r->err);
    if (rc == 0 && how->names_erased)
        rc = es_tombstones_open(x->to, UINT64_MAX, &earlier, r->err);
    if (rc == 0 && x->cuts && !how->skips_erasures)
        rc = take_erasures_of(r, x->from, !how->newer && !x->erasures, r->err);
    if (rc == 0 && how->newer && !how->skips_erasures)
        rc = take_erasures_at(r, how->newer, !x->erasures, r->err);
    if (rc == 0 && x->erasures)
        rc = take_erasures_of_store(r);
    if (rc == 0)
        rc = count_erasures(r, end);
    if (rc == 0 && earlier)
        rc = es_report_erased(&r->truncations, earlier, r->err);
    if (rc == 0 && x->erased > 0)
        es_needs_warn_of_erasures(x->to, end);
    es_tombstones_close(earlier);
    return rc;
}

/* Names what the source has erased and the new store does not record. That is a loss only if erasures were to be undone. */
static int report_unrecorded(struct replay *r) {
    struct es_restored_tombstones *x = r->x;
    uint64_t intended = 0;
    if (!x->how->skips_erasures && !x->how->names_erased)
        return 0;
    return es_report_unrecorded(&r->truncations, x->how->skips_erasures ? &x->losses : &intended, r->err);
}

/* Archives elsewhere are left to a scavenge of the restored store, which knows that they are outdated. */
static int compact_log(esdb *db, struct esdb_error *err) {
    struct esdb_compaction c;
    struct esdb_error why = {0};
    int rc = esdb_compact(db, &c, &why);
    rc = rc == ESDB_EINCOMPLETE || rc == ESDB_EHISTORY ? 0 : es_pass_on(err, rc, &why);
    return rc == 0 ? esdb_seal(db, err) : rc;
}

int es_restore_tombstones(struct es_restored_tombstones *x, struct esdb_error *err) {
    /* The log cannot end inside a hole, so it may go beyond the wanted time. Archives need not, unless the hole has entries. */
    const uint64_t until_us = x->to->settings.features_required & ES_FEATURE_PROOFS ? UINT64_MAX : x->how->o.until_us;
    struct replay r = {.x = x,
                       .truncations = {.from = x->from,
                                       .to = x->to,
                                       .end = x->end.position,
                                       .last_epoch_us = x->end.last_epoch_us,
                                       .until_us = until_us},
                       .err = err};
    struct es_restored_archives archives = {.from = x->from,
                                            .to = x->to,
                                            .stop = x->cuts ? x->end.position : UINT64_MAX,
                                            .until_us = until_us,
                                            .manifest = x->manifest,
                                            .losses = x->how->salvage,
                                            .lengths = &r.truncations.lengths};
    int rc = x->how->archive ? es_omitted_open(&archives.omitted, x->to, x->how->archive, err) : 0;
    if (rc == 0)
        rc = es_restore_archives(&archives, err);
    if (rc == 0 && x->cuts)
        rc = take_truncations(&r, &archives);
    if (rc == 0)
        rc = es_restore_abandoned_archives(&archives, err);
    if (rc == 0)
        rc = take_erasures(&r);
    if (rc == 0 && x->cuts)
        rc = report_unrecorded(&r);
    if (rc == 0 && x->cuts)
        rc = es_closed_entries_cover(x->from, x->to, x->end.position, err);
    if (rc == 0)
        rc = es_restore_settle_archives(&archives, err);
    if (rc == 0 && r.needs_compaction)
        rc = compact_log(x->to, err);
    x->lacks_archives = archives.lost > 0;
    es_buffer_release(&archives.abandoned);
    es_omitted_release(&archives.omitted);
    es_buffer_release(&r.truncations.lengths);
    es_buffer_release(&r.truncations.estimates);
    return rc;
}
