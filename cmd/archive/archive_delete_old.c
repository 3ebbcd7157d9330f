/* archive_delete_old.c: esdb-archive delete --before. */
#include <stdlib.h>

#include "cmd/archive/archive_actions.h"
#include "libcore/append/leader_time.h"
#include "libcore/archive/archive_expiry.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/archive/archive_set.h"
#include "libcore/archive/archive_wait.h"
#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/wait.h"
#include "libcore/index/time_search.h"
#include "libcore/retention/needed_archives.h"

/* One run over all locations. */
struct run {
    esdb *db;
    const struct cmd_archive_request *r;
    uint64_t before_us;
    int status;
    bool has_found; /* archives of the streams, of any age */
    bool has_kept;  /* old archives, for a saved state */
};

static void report_unread(void *status, const char *key, const struct esdb_error *why) {
    *(int *)status = cmd_report(why->code, why);
    if (why->code == ESDB_ECORRUPT)
        cmd_message("that archive is kept, because its age is unknown; to delete it, give its key instead of --before "
                    "and the streams: %s",
                    ES_SHELL_OPERAND(key));
}

static void warn_of_other_history(const struct es_expiry *x, const char *where, bool is_dry_run) {
    es_warn(
        ES_WARN_MISSING_ARCHIVES,
        "%s: has old archives of another history of the store, which never expire; --dry-run names the files: remove "
        "them yourself, unless another copy of the store needs them",
        where);
    if (is_dry_run)
        for (ES_EACH(es_old_archive, old, x->of_other_history))
            cmd_message("belongs to another history: %s/%s", where, old->entry->key);
}

static void print_old(const struct cmd_archive_request *r, const struct es_archive_entry *e) {
    if (r->json)
        cmd_archive_print_key(e->key, ES_ARCHIVE_STREAM(e), e->from, e->to);
    else
        cmd_out_printf(cmd_stdout(), "%s: %s\n", e->key, r->dry_run ? "would be deleted" : "deleted");
}

static int expire(struct run *run, struct es_expiry *x, struct esdb_error *err) {
    const struct cmd_archive_request *r = run->r;
    int rc = es_expiry_plan(x, &r->q, err);
    if (rc == 0)
        rc = es_expiry_keep_needed(x, &r->consent, r->dry_run, &run->has_kept, err);
    if (rc == 0 && !r->dry_run) /* --strict must refuse a doubtful time or pattern before anything is deleted */
        rc = es_audience_check(es_audience(), err);
    if (rc == 0 && !r->dry_run)
        rc = es_expiry_apply(x, err);
    for (ES_EACH(es_old_archive, old, x->old))
        if (!r->quiet && (old->is_deleted || (r->dry_run && rc == 0)))
            print_old(r, old->entry);
    cmd_out_flush(cmd_stdout());
    return rc;
}

/* `directory` NULL: the store's own folder. */
static int open_location(struct run *run, const char *directory, int wait_ms, esdb_archive **out,
                         struct esdb_error *err) {
    const unsigned flags = run->r->dry_run ? ESDB_READ : ESDB_APPEND;
    int rc = directory && !run->r->archive ? es_archive_check_inherited(run->db, directory, err) : 0;
    const bool were_fixed = es_fix_wait_limits(true);
    esdb_set_lock_timeout(run->db, wait_ms);
    if (rc == 0 && run->r->archive)
        rc = esdb_archive_open(run->db, directory, flags, out, err);
    else if (rc == 0)
        rc = es_archive_open_checked(run->db, directory, flags, out, err);
    esdb_set_lock_timeout(run->db, ES_USUAL_WAIT_MS);
    es_fix_wait_limits(were_fixed);
    return rc;
}

/* A location that is not needed is still tried, because its index may list archives that another node has deleted. The caller
 * releases *x. */
static void expire_in(struct run *run, const char *directory, bool is_needed, struct es_expiry *x) {
    struct esdb_error err = {0};
    *x = (struct es_expiry){.before_us = run->before_us,
                            .may_be_empty = !is_needed,
                            .follows_policies = directory && !run->r->archive,
                            .is_named = run->r->archive != NULL,
                            .on_unread = report_unread,
                            .context = &run->status};
    int rc = open_location(run, directory, is_needed ? ES_ARCHIVE_LONG_WAIT_MS : 0, &x->location, &err);
    if (rc == 0)
        rc = expire(run, x, &err);
    esdb_archive_close(x->location);
    x->location = NULL;
    if (rc < 0 && is_needed)
        run->status = cmd_report(rc, &err);
}

static void finish(const struct run *run, const char *where, struct es_expiry *x) {
    if (x->of_other_history.len > 0)
        warn_of_other_history(x, where, run->r->dry_run);
    if (x->has_spared)
        es_warn(ES_WARN_MISSING_ARCHIVES,
                "a directory keeps old archives of streams for which no policy names it; to delete them, add "
                "--archive=%s",
                ES_SHELL_WORD(where));
    es_expiry_release(x);
}

/* ---- all locations ---- */

static void expire_member(struct run *run, esdb_archive *all, struct es_archive_member *m, struct es_expiry *x) {
    const bool is_own = m->location->kind == ES_LOCATION_OWN;
    if (!es_archive_member_open(all, m))
        return;
    const bool has_archives = cmd_archive_has_any(m->handle, &run->r->q, &m->failure);
    run->has_found |= has_archives;
    if (m->failure.code == 0)
        expire_in(run, is_own ? NULL : m->location->where, has_archives, x);
}

static void ignore_unread(void *context, const char *key, const struct esdb_error *why) {
    (void)context, (void)key, (void)why;
}

/* `location` may be NULL. */
static bool has_due(const struct run *run, esdb_archive *location) {
    struct es_expiry x = {
        .location = location, .before_us = run->before_us, .may_be_empty = true, .on_unread = ignore_unread};
    const bool is_due = x.location && es_expiry_plan(&x, &run->r->q, NULL) == 0 && x.old.len > 0;
    es_expiry_release(&x);
    return is_due;
}

/* The configuration says where archives are written; it is no order to delete there. Other locations may be kept on purpose. */
static void tell_of_spared(const struct run *run, esdb_archive *all, struct es_archive_member *m) {
    const struct es_location *l = m->location;
    if (l->kind == ES_LOCATION_CONFIGURED && has_due(run, es_archive_member_open(all, m)))
        es_warn(ES_WARN_MISSING_ARCHIVES,
                "the configured directory keeps its old archives; to delete them, add --archive=%s",
                ES_SHELL_WORD(l->where));
    else if (l->kind == ES_LOCATION_FORMER && es_is_watched() && has_due(run, es_archive_member_open(all, m)))
        es_hint("a directory that no policy names keeps its old archives; to delete them, add --archive=%s",
                ES_SHELL_WORD(l->where));
    else if (l->kind == ES_LOCATION_COMMAND || (l->kind > ES_LOCATION_POLICY && m->failure.code != 0))
        es_hint("a location was not searched; to delete old archives there, add --archive=%s", ES_SHELL_WORD(l->where));
}

/* A job that finds no archives at all, although the log expects some, may be looking at an empty mount point. */
static void report_missing(struct run *run, esdb_archive *all) {
    struct esdb_error gap = {0}, why = {0};
    /* This comes first because it opens the former directories. Only then is it known whether one of them is away. */
    const bool has_gap = !run->has_found && es_archive_lacks_keys(all, &run->r->q, &gap);
    const int rc = es_archive_check_searched(all, &run->r->q, &why);
    if (rc < 0 && rc != ESDB_ENOTFOUND) {
        const int status = cmd_archive_report_left_out(rc, &why, run->has_found);
        run->status = run->status != 0 ? run->status : status;
    } else if (rc == 0 && has_gap) {
        es_warn(ES_WARN_MISSING_ARCHIVES, "%s", gap.text);
    }
}

/* The warnings about what is kept come last, so that --strict still lets the other archives expire. */
static void expire_everywhere(struct run *run, esdb_archive *all) {
    const size_t count = all->set->locations.count;
    struct es_archive_member *members = all->set->members;
    struct es_expiry *expiries = cmd_alloc(count * sizeof *expiries);
    for (size_t i = 0; i < count; i++) {
        expiries[i] = (struct es_expiry){0};
        if (members[i].location->kind <= ES_LOCATION_POLICY)
            expire_member(run, all, &members[i], &expiries[i]);
    }
    for (size_t i = 0; i < count; i++) {
        finish(run, members[i].location->where, &expiries[i]);
        tell_of_spared(run, all, &members[i]);
    }
    free(expiries);
    report_missing(run, all);
}

/* ---- a location that the user has named ---- */

/* A restore puts the archives of all locations into the store's own folder, where a job that names one would never find them.
 * In other stores, they may be kept there on purpose. */
static void tell_of_own_folder(const struct run *run) {
    const char *const advice = "to delete them, run this command without --archive first";
    const bool is_restored = run->db->settings.restored;
    esdb_archive *own = NULL;
    if (!(is_restored || es_is_watched()) || esdb_archive_open(run->db, NULL, ESDB_READ, &own, NULL) < 0)
        return;
    const bool is_due = has_due(run, own);
    esdb_archive_close(own);
    if (is_due && is_restored)
        es_warn(ES_WARN_MISSING_ARCHIVES, "the store was restored, and its own directory keeps its old archives; %s",
                advice);
    else if (is_due)
        es_hint("the store's own directory keeps its old archives; %s", advice);
}

int cmd_archive_delete_old(esdb *db, const struct cmd_archive_request *r) {
    struct run run = {.db = db, .r = r};
    struct esdb_error err = {0};
    esdb_archive *all = NULL;
    run.status = cmd_report(es_leader_time_parse(db, r->before, &run.before_us, &err), &err);
    if (run.status == 0)
        run.status = cmd_report(es_cutoff_check(db, run.before_us, &err), &err);
    if (run.status == 0 && !r->archive)
        run.status = cmd_report(es_expiry_check_directories(db, &r->q, &err), &err);
    if (run.status == 0 && !r->archive)
        run.status = cmd_archive_open_requested(db, r, ESDB_READ, &all);
    if (run.status != 0)
        return run.status;
    es_warn_of_future_events(db, run.before_us);
    if (all && all->set) {
        expire_everywhere(&run, all);
    } else {
        struct es_expiry x;
        expire_in(&run, r->archive, true, &x);
        finish(&run, all ? all->where : r->archive, &x);
        if (r->archive && !x.is_in_store)
            tell_of_own_folder(&run);
    }
    esdb_archive_close(all);
    return run.status == 0 && run.has_kept ? ES_EXIT_INCOMPLETE : run.status;
}
