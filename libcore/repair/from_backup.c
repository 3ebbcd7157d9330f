#include "libcore/repair/from_backup.h"

#include <inttypes.h>

#include "libcore/base/shell_word.h"
#include "libcore/files/header_repair.h"
#include "libcore/log/lock.h"
#include "libcore/log/poison.h"
#include "libcore/log/shared_head.h"
#include "libcore/repair/repair_steps.h"
#include "libcore/retention/heal_segment.h"
#include "libcore/store/store.h"

#define COMMAND_TIMEOUT_MS 600000 /* for one object; generous, since no option raises it */

typedef int step(struct es_repairing *r, esdb *db, struct esdb_error *err);

/* Each step has a handle of its own, which remembers nothing of the damage that the earlier ones have repaired. */
static int take_step(struct es_repairing *r, const char *store, step *fn, struct esdb_error *err) {
    esdb *db;
    int rc = es_open(store, ESDB_APPEND, &db, err);
    if (rc < 0)
        return rc;
    rc = fn(r, db, err);
    esdb_close(db);
    return rc;
}

void es_tell_repaired(struct es_repairing *r, const esdb *db, uint64_t segment, uint64_t frames) {
    r->repaired++;
    r->has_taken_frames = true;
    es_notice("%s/log/%016" PRIx64 ".log: repaired with %" PRIu64 " frame%s from the backup", db->path, segment, frames,
              frames == 1 ? "" : "s");
}

/* ---- choosing a history ---- */

static int check_history(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    return es_check_history(db, &r->backup, err);
}

static int try_history(struct es_repairing *r, const char *store, uint64_t history, struct esdb_error *err) {
    int rc = es_backup_reader_choose(&r->backup, history, err);
    if (rc == 0)
        rc = es_repair_settings(r, store, err);
    return rc == 0 ? take_step(r, store, check_history, err) : rc;
}

/* Chooses the furthest history of the backup that leads to this store. */
static int choose_history(struct es_repairing *r, const char *store, struct esdb_error *err) {
    struct es_buffer histories = {0};
    struct esdb_error cause = {0}; /* the first one, unless a later history fails for another reason */
    int rc = es_backup_histories(&r->backup, &histories, &cause);
    const uint64_t *ids = (const void *)histories.at;
    const size_t count = rc == 0 ? histories.len / sizeof *ids : 0;
    for (size_t i = 0; i < count; i++) {
        struct esdb_error why = {0};
        const int result = try_history(r, store, ids[i], &why);
        const bool does_not_fit = result == ESDB_ECONFLICT || result == ESDB_ECORRUPT;
        if (i == 0 || !does_not_fit) {
            rc = result;
            cause = why;
        }
        if (!does_not_fit)
            break;
    }
    es_buffer_release(&histories);
    return es_pass_on(err, rc, &cause);
}

/* ---- the steps ---- */

/* A copy that is put over the store brings its head page, which looks valid if it was taken during this boot. It hides the later
 * segments and their erasures. A writer begins a segment only right after the last frame, so a later one gives it away. */
static int discard_outdated_head(esdb *db, struct esdb_error *err) {
    uint64_t newest;
    assert(db->holds_append);
    const int rc = es_segment_newest(db, &newest, err);
    if (rc == 0 && es_head_valid(db) && newest > es_head_appended(db) + 1)
        es_head_invalidate(db);
    return rc;
}

/* A node's peers come first, because they also have what is newer than the backup. */
static int repair_by_itself(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    if (db->settings.replicated) {
        r->needs_recovery = esdb_repair(db->path, NULL) < 0;
        return 0;
    }
    int rc = es_lock_append(db, err);
    if (rc < 0)
        return rc;
    rc = es_lock_sync(db, err);
    if (rc == 0) {
        rc = es_repair_headers(db, err);
        if (rc == 0)
            rc = discard_outdated_head(db, err);
        es_unlock_sync(db);
    }
    es_unlock_append(db);
    return rc;
}

/* Recovery tells waiting writers that their outcome is unknown, so it is done only if it is needed. */
static int recover(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    const bool is_needed = r->needs_recovery || !es_head_valid(db) || es_check_poison(db, NULL) < 0;
    if (!is_needed || r->segments_left > 0)
        return 0;
    const int rc = esdb_repair(db->path, &why);
    if (rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    r->segments_left++;
    es_notice("not repaired: %s", why.text);
    return 0;
}

static int remove_again(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    bool has_proofs;
    int rc = es_heal_finish(db, &why);
    if (rc == 0 && r->segments_left == 0 && !db->settings.replicated)
        rc = esdb_seal(db, &why);
    if (rc == 0) /* this also completes a store.yaml from before the proofs began */
        rc = es_has_proofs(db, &has_proofs, &why);
    if (rc == 0 && has_proofs && r->has_taken_frames && !(r->backup.settings.features_required & ES_FEATURE_PROOFS))
        es_warn(ES_WARN_INCOMPLETE_BACKUP,
                "the backup was made before proofs were turned on, and may have brought back system records "
                "that no signed checkpoint covers; check with esdb-proof verify");
    return rc == ESDB_ECORRUPT && r->segments_left > 0 ? 0 : es_pass_on(err, rc, &why);
}

/* A lost frame may record an erasure. The indexes of sealed segments can rule that out. */
static int repair_archives(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    const bool is_log_whole = r->segments_left == 0;
    const int rc = is_log_whole || !r->end_is_damaged ? es_repair_archives(r, db, &why) : ESDB_ECORRUPT;
    if (is_log_whole || rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    es_notice("%s: no archives are taken from the backup, because the lost frames may record erasures", db->path);
    return 0;
}

static int require_whole_log(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    if (r->segments_left == 0)
        return 0;
    if (db->settings.replicated)
        return es_fail(err, ESDB_ECORRUPT, "%s: the log is still damaged; try another backup", db->path);
    if (r->backup_has_more)
        return es_fail(err, ESDB_ECORRUPT,
                       "%s: the log is still damaged. Try a newer backup, or give up the events that this one lacks: "
                       "esdb-backup restore BACKUP NEW",
                       db->path);
    return es_fail(err, ESDB_ECORRUPT,
                   "%s: the log is still damaged. Try another backup, or give up the lost events: "
                   "esdb-backup restore --salvage %s NEW",
                   db->path, ES_SHELL_OPERAND(db->path));
}

int es_repair_from_backup(const char *store, const char *backup, struct esdb_error *err) {
    static step *const steps[] = {repair_by_itself, es_repair_active, es_repair_sealed, recover,
                                  remove_again,     repair_archives,  require_whole_log};
    static const volatile sig_atomic_t never = 0;
    const struct es_target target = {.where = backup, .limits = {.timeout_ms = COMMAND_TIMEOUT_MS, .stop = &never}};
    struct es_repairing r = {.has_outside_archives = es_backup_has_outside_archives(backup)};
    int rc = es_backup_reader_init(&r.backup, &target, false, err);
    if (rc == 0)
        rc = choose_history(&r, store, err);
    for (size_t i = 0; rc == 0 && i < sizeof steps / sizeof *steps; i++)
        rc = take_step(&r, store, steps[i], err);
    if (rc == 0 && r.repaired == 0)
        es_notice("%s: nothing was taken from the backup", store);
    es_backup_reader_release(&r.backup);
    return rc;
}
