/* doctor_log.c: whether the store can be opened, and its log is whole and takes appends. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/doctor/doctor.h"
#include "libcore/base/node_advice.h"
#include "libcore/base/printed_time.h"
#include "libcore/base/warning.h"
#include "libcore/index/time_search.h"

#define VERIFICATIONS_MAX 4

/* ---- advice ---- */

static void advise_node(const struct doctor *d, struct doctor_finding *f) {
    const struct doctor_backup *b = cmd_doctor_best_backup(d);
    f->advice =
        "If you have a backup, run esdb-doctor again with --backup WHERE. Without one, a running esdb-raftd can "
        "fetch damaged sealed segments from the other nodes:";
    f->command = cmd_doctor_text("esdb-verify --repair %s", d->store);
    if (b) {
        f->advice = "While esdb-raftd is running, it can fetch damaged sealed segments from the other nodes. What they "
                    "cannot give is taken from the backup:";
        f->command = cmd_doctor_text("%s || %s", f->command, cmd_doctor_repair_command(d, b));
    }
    f->loss = "if esdb-raftd cannot run on this store, start it with --rejoin. " ES_REJOIN_CONDITION ".";
}

static void advise_standalone(const struct doctor *d, struct doctor_finding *f) {
    cmd_doctor_advise_repair(d, f);
    if (!f->command) {
        f->advice = cmd_doctor_text("%s Without one, only a damaged header or an unfinished append can be repaired:",
                                    f->advice);
        f->command = cmd_doctor_text("esdb-verify --repair %s", d->store);
    }
    f->loss = "if damage remains and the repair names no better step, copy the intact events to a new store:";
    f->last_resort =
        cmd_doctor_text("esdb-backup restore --salvage %s %s", d->store, cmd_doctor_unused_name(d->path, "salvaged"));
}

static void report_damage(struct doctor *d, const char *text) {
    struct doctor_finding f = {DOCTOR_DAMAGED, .text = text};
    if (d->is_node)
        advise_node(d, &f);
    else
        advise_standalone(d, &f);
    cmd_doctor_report(d, f);
}

static bool has_mode(const char *path, mode_t bit) {
    struct stat st;
    return stat(path, &st) == 0 && (st.st_mode & bit) != 0;
}

static void report_settings(struct doctor *d, const char *text) {
    const char *file = cmd_doctor_text("%s/store.yaml", d->path);
    const bool is_shared = has_mode(cmd_doctor_text("%s/lock", d->path), S_IWGRP);
    struct doctor_finding f = {DOCTOR_DAMAGED, .text = text};
    if (d->is_node) {
        f.advice = "Stop esdb-raftd, and copy store.yaml from another node, not from a backup.";
    } else if (cmd_doctor_best_backup(d)) {
        cmd_doctor_advise_repair(d, &f);
    } else {
        f.advice = "If you have a backup, run esdb-doctor again with --backup WHERE, which keeps the settings. "
                   "Without one, stop the programs that use the store, and make the file again from the log:";
        f.command = cmd_doctor_text("esdb-init --from-log %s%s", is_shared ? "--shared=group " : "", d->store);
        if (cmd_doctor_has_file(d->path, "store.yaml"))
            f.command = cmd_doctor_text("mv %s %s && %s", cmd_doctor_word(file),
                                        cmd_doctor_unused_name(file, "damaged"), f.command);
    }
    cmd_doctor_report(d, f);
}

static void report_lost_log(struct doctor *d, const char *text) {
    const struct doctor_backup *b = cmd_doctor_best_backup(d);
    struct doctor_finding f = {DOCTOR_DAMAGED, .text = text};
    if (d->is_node) {
        f.loss = "start esdb-raftd with --rejoin. " ES_REJOIN_CONDITION ".";
    } else if (b) {
        f.loss = "if log/ cannot be put back, make a new store from the backup, and use that. Newer events are lost:";
        f.last_resort = cmd_doctor_text("esdb-backup restore %s %s", cmd_doctor_word(b->where),
                                        cmd_doctor_unused_name(d->path, "restored"));
    } else {
        cmd_doctor_advise_repair(d, &f);
    }
    cmd_doctor_report(d, f);
}

static void report_error(struct doctor *d, const struct esdb_error *err) {
    const bool is_invalid = err->code == ESDB_ECORRUPT || err->code == ESDB_EUSAGE;
    if (is_invalid && strcmp(err->file, "store.yaml") == 0)
        report_settings(d, err->text);
    else if (err->code == ESDB_ECORRUPT && !d->db)
        report_lost_log(d, err->text);
    else if (err->code == ESDB_ECORRUPT || err->code == -EIO)
        report_damage(d, err->text);
    else
        cmd_doctor_failed(d, err->code, err);
}

/* ---- reading every byte ---- */

struct verification {
    const char *store;
    const char *first[ESDB_FINDING_NOTE]; /* of each kind of finding but notes */
    uint64_t missing_indexes;             /* which is normal for a while after a segment was sealed */
    struct cmd_progress progress;
};

static bool is_missing_index(const struct verification *v, const struct esdb_finding *f) {
    struct stat st;
    return f->kind == ESDB_FINDING_DERIVED && fmt_begins(f->file, "log/") &&
           lstat(cmd_doctor_text("%s/%s", v->store, f->file), &st) != 0 && errno == ENOENT;
}

static int keep_first(void *context, const struct esdb_finding *f) {
    struct verification *v = context;
    if (is_missing_index(v, f))
        v->missing_indexes++;
    else if (f->kind != ESDB_FINDING_NOTE && !v->first[f->kind])
        v->first[f->kind] = cmd_doctor_text("%s, offset %" PRIu64 ": %s", f->file, f->offset, f->text);
    return 0;
}

static void show_progress(void *context, uint64_t done, uint64_t total) {
    struct verification *v = context;
    cmd_progress_update(&v->progress, done, total, true);
}

static const char *and_others(const char *first, uint64_t count) {
    return count > 1 ? cmd_doctor_text("%s; esdb-verify lists %" PRIu64 " more", first, count - 1) : first;
}

static void report_derived(struct doctor *d, enum doctor_state state, const char *text) {
    struct doctor_finding f = {state, .text = text};
    f.advice = d->is_node ? "No event is lost. Stop esdb-raftd, rebuild the file from the log, and start it again:"
                          : "No event is lost. Rebuild the file from the log:";
    f.command = cmd_doctor_text("esdb-verify --rebuild %s", d->store);
    cmd_doctor_report(d, f);
}

static int verify_once(const struct doctor *d, esdb *db, struct verification *v, struct esdb_verify_result *r,
                       struct esdb_error *err) {
    const struct esdb_verify_options o = {.finding = keep_first, .progress = show_progress, .context = v};
    *v = (struct verification){.store = d->path};
    *r = (struct esdb_verify_result){0};
    cmd_progress_begin(&v->progress, "verified");
    const int rc = esdb_verify(db, &o, r, err);
    cmd_progress_end(&v->progress);
    return rc;
}

/* A scavenge replaces segments before their indexes and tables, so these may disagree for a moment. A real fault stays the
 * same, so the store is opened and verified again until the finding is gone or repeats. */
static int verify_until_settled(const struct doctor *d, struct verification *v, struct esdb_verify_result *r,
                                struct esdb_error *err) {
    const char *earlier = "";
    int rc = verify_once(d, d->db, v, r, err);
    for (int pass = 1; rc == 0 && pass < VERIFICATIONS_MAX; pass++) {
        const char *found = v->first[ESDB_FINDING_DERIVED];
        esdb *db;
        if (!found || strcmp(found, earlier) == 0 || esdb_open(d->path, ESDB_READ, &db, NULL) != 0)
            break;
        earlier = found;
        rc = verify_once(d, db, v, r, err);
        esdb_close(db);
    }
    return rc;
}

/* Returns whether the log is intact. */
static bool verify(struct doctor *d) {
    struct verification v;
    struct esdb_verify_result r;
    struct esdb_error err = {0};
    const int rc = verify_until_settled(d, &v, &r, &err);
    if (v.first[ESDB_FINDING_DAMAGE])
        report_damage(d, and_others(v.first[ESDB_FINDING_DAMAGE], r.damaged));
    else if (rc != 0)
        report_error(d, &err);
    else if (v.missing_indexes > 0 && v.missing_indexes == r.derived)
        report_derived(d, DOCTOR_NOTE,
                       cmd_doctor_text("every byte is intact, but there is no index yet for %s",
                                       cmd_doctor_count(v.missing_indexes, "segment")));
    else if (r.derived > 0)
        report_derived(d, DOCTOR_WARNING, and_others(v.first[ESDB_FINDING_DERIVED], r.derived));
    else if (r.torn > 0)
        cmd_doctor_report(d, (struct doctor_finding){DOCTOR_NOTE, v.first[ESDB_FINDING_TORN],
                                                     .advice = "The next append removes it."});
    return rc == 0;
}

/* ---- what esdb-stat warns of ---- */

static void report_poison(struct doctor *d) {
    struct doctor_finding f = {DOCTOR_DAMAGED, .text = d->figures.stat.poison};
    f.advice = d->is_node ? "Once the disk works again (see dmesg), stop esdb-raftd, run this, and start it again:"
                          : "Once the disk works again (see dmesg), allow appends again:";
    f.command = cmd_doctor_text("esdb-verify --repair %s", d->store);
    cmd_doctor_report(d, f);
}

static void report_future_time(struct doctor *d, enum doctor_state state) {
    struct doctor_finding f = {state, .advice = "Check the clock. If it is right, see " ES_FUTURE_TIME_SECTION "."};
    f.text = cmd_doctor_text("this machine's clock is %s behind the newest event",
                             cmd_doctor_age((uint64_t)d->figures.stat.clock_behind_us));
    cmd_doctor_report(d, f);
    es_audience()->silenced |= ES_WARNING_BIT(ES_WARN_CLOCK); /* the check of retention would say it again */
}

static void report_notes(struct doctor *d) {
    const struct es_store_figures *f = &d->figures;
    if (f->quarantine_files > 0)
        cmd_doctor_note(d, cmd_doctor_text("recovery or a repair has set %s aside in quarantine/; esdb-verify says why",
                                           cmd_doctor_count(f->quarantine_files, "file")));
    if (f->stat.settings.durability == ESDB_NOT_DURABLE)
        cmd_doctor_note(d, "durability is none, so a system crash can lose events");
    if (f->stat.clock_behind_us > DOCTOR_CLOCK_TOLERANCE_US && !es_event_time_is_ahead(f->stat.last_epoch_us))
        report_future_time(d, DOCTOR_NOTE); /* an import may have set this time */
}

void cmd_doctor_log(struct doctor *d) {
    struct esdb_error err = d->open_error;
    d->may_need_backup = true;
    if (!d->db || es_check_log_files(d->db, &d->files, &err) != 0 ||
        es_store_figures_take(d->db, &d->figures, &err) != 0) {
        report_error(d, &err);
        return;
    }
    if (d->deep && !verify(d))
        return;
    if (es_check_log_end(d->db, &err) != 0) {
        report_error(d, &err);
        return;
    }
    d->has_readable_log = true;
    d->may_need_backup = d->figures.stat.poisoned;
    if (d->figures.stat.poisoned)
        report_poison(d);
    if (es_check_takes_appends(d->db, &err) != 0)
        cmd_doctor_report(d, (struct doctor_finding){DOCTOR_WARNING, err.text,
                                                     .advice = "The store takes no appends until that is changed."});
    if (es_event_time_is_ahead(d->figures.stat.last_epoch_us))
        report_future_time(d, DOCTOR_WARNING);
    if (!d->deep && d->files.unindexed > 0)
        cmd_doctor_note(d, cmd_doctor_text("for lack of an index, only --deep can check the length of %s",
                                           cmd_doctor_count(d->files.unindexed, "segment")));
    cmd_doctor_ok(d, cmd_doctor_text("%s; %s", cmd_doctor_count(d->files.segments, "segment"),
                                     d->deep ? "every byte is intact"
                                             : "none is missing or cut short (only --deep reads their contents)"));
    report_notes(d);
}
