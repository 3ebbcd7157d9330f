/* doctor_backups.c: how old the store's backups are, and whether those that the caller names can be restored. The store does not
 * record where its backups are. */
#include <inttypes.h>
#include <sys/stat.h>

#include "cmd/common/verify_output.h"
#include "cmd/doctor/doctor.h"
#include "libcore/backup/backup_history.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/backup/continuous/continuous_backup.h"
#include "libcore/base/error.h"
#include "libcore/files/known_place.h"

#define COMMAND_TIMEOUT_MS 120000u /* as in esdb-backup */

/* ---- ordinary backups ---- */

static int keep_damage(void *context, const struct esdb_finding *f) {
    struct doctor_backup *b = context;
    if (f->kind == ESDB_FINDING_DAMAGE)
        es_fail(&b->fault, ESDB_ECORRUPT, "%s/%s: %s", b->where, f->file, f->text);
    return 0;
}

static void read_ordinary(const struct doctor *d, struct doctor_backup *b) {
    const struct esdb_verify_options o = {.finding = keep_damage, .context = b};
    struct esdb_verify_result result;
    struct es_log_files files;
    struct esdb_stat stat;
    esdb *db = NULL;
    int rc = esdb_open(b->where, ESDB_EXAMINE, &db, &b->fault);
    if (rc == 0)
        rc = esdb_stat(db, &stat, &b->fault);
    if (rc == 0) {
        b->end_position = stat.end_position;
        b->incarnation = stat.incarnation;
        rc = d->deep ? esdb_backup_verify(b->where, &o, &result, &b->fault) : es_check_log_files(db, &files, &b->fault);
    }
    if (rc == 0 && d->deep)
        rc = cmd_verify_all(db, &o, &result, &b->fault);
    if (rc == ESDB_EUSAGE) /* its manifest or its store.yaml */
        b->fault.code = ESDB_ECORRUPT;
    esdb_close(db);
}

struct examination {
    const struct doctor *d;
    struct doctor_backup *backup;
};

static int attempt_ordinary(struct es_backup_reader *reader, void *context, struct esdb_error *err) {
    const struct examination *e = context;
    (void)reader;
    (void)err;
    struct doctor_backup *b = e->backup;
    b->fault = b->refusal = (struct esdb_error){0};
    read_ordinary(e->d, b);
    if (b->fault.code == 0 && e->d->db)
        es_check_backup_replaceable(e->d->db, b->where, &b->refusal);
    return b->fault.code == 0 && b->refusal.code == 0 ? 0 : ES_MISSING;
}

static void examine_ordinary(const struct doctor *d, struct doctor_backup *b) {
    struct es_backup_reader reader;
    struct esdb_error why = {0};
    int rc = es_backup_reader_init(&reader, &(struct es_target){.where = b->where}, false, &why);
    if (rc == 0)
        rc = es_backup_read(&reader, attempt_ordinary, &(struct examination){d, b}, &why);
    es_backup_reader_release(&reader);
    if (rc < 0)
        b->fault = why;
}

/* One of its two marks may be lost. */
static bool is_ordinary(const char *where) {
    esdb *db = NULL;
    const bool is_backup = cmd_doctor_has_file(where, "backup.manifest") ||
                           (esdb_open(where, ESDB_EXAMINE, &db, NULL) == 0 && es_backup_kind_of(db) != ES_NO_BACKUP);
    esdb_close(db);
    return is_backup;
}

/* ---- continuous backups ---- */

static void list_newest(const struct es_target *t, struct es_history *out, struct esdb_error *err) {
    struct es_buffer histories = {0};
    const int rc = es_continuous_list(t, &histories, err);
    for (ES_EACH(es_history, h, histories))
        if (h->is_newest && h->replaced_us == 0)
            *out = *h;
    es_buffer_release(&histories);
    if (rc == 0 && !out->is_complete)
        es_fail(err, ESDB_ECORRUPT, "%s: cannot be restored, because objects are missing", t->where);
}

static void show_progress(void *context, uint64_t done, uint64_t total) {
    cmd_progress_update(context, done, total, true);
}

static void examine_continuous(const struct doctor *d, struct doctor_backup *b) {
    struct cmd_progress progress;
    const struct es_target t = {.where = b->where,
                                .limits = {COMMAND_TIMEOUT_MS, CMD_STOP_FLAG},
                                .progress = show_progress,
                                .context = &progress};
    struct es_history h = {0};
    cmd_progress_begin(&progress, "verified");
    if (!d->deep) {
        list_newest(&t, &h, &b->fault);
    } else if (es_continuous_verify(&t, d->db, &h, &b->fault) == ESDB_ENOTFOUND) { /* the store has no record of it */
        b->fault = (struct esdb_error){0};
        es_continuous_verify(&t, NULL, &h, &b->fault);
    }
    cmd_progress_end(&progress);
    b->end_position = h.end_position;
    b->incarnation = h.incarnation;
    b->history = h.id;
    if (d->db && !fmt_begins(b->where, "exec:"))
        es_known_place_check_mounted(d->db, b->where, "its backup", &b->refusal);
}

static void print_notice(void *context, const char *text) {
    (void)context;
    cmd_message("%s", text);
}

void cmd_doctor_examine_backups(struct doctor *d) {
    esdb_on_notice(NULL, NULL); /* even an intact target causes some, and -q must stay silent */
    for (struct doctor_backup *b = d->backups; b < d->backups + d->backup_count; b++) {
        if (es_is_continuous(b->where)) {
            b->kind = DOCTOR_CONTINUOUS;
            examine_continuous(d, b);
        } else if (is_ordinary(b->where)) {
            b->kind = DOCTOR_ORDINARY;
            examine_ordinary(d, b);
        }
    }
    esdb_on_notice(print_notice, NULL);
}

/* ---- repairing the store ---- */

static bool is_foreign(const struct doctor *d, const struct doctor_backup *b) {
    return d->db && b->incarnation != 0 && b->incarnation != es_incarnation(d->db);
}

/* Even a damaged backup may have what the store lacks, and esdb-verify refuses one that does not fit. */
static bool is_better(const struct doctor *d, const struct doctor_backup *b, const struct doctor_backup *other) {
    if (is_foreign(d, b) != is_foreign(d, other))
        return !is_foreign(d, b);
    if ((b->fault.code == 0) != (other->fault.code == 0))
        return b->fault.code == 0;
    return b->end_position > other->end_position;
}

const struct doctor_backup *cmd_doctor_best_backup(const struct doctor *d) {
    const struct doctor_backup *best = NULL;
    for (const struct doctor_backup *b = d->backups; b < d->backups + d->backup_count; b++)
        if (b->kind != DOCTOR_NO_BACKUP && (!best || is_better(d, b, best)))
            best = b;
    return best;
}

const char *cmd_doctor_repair_command(const struct doctor *d, const struct doctor_backup *b) {
    return cmd_doctor_text("esdb-verify --repair --from-backup %s %s", cmd_doctor_word(b->where), d->store);
}

void cmd_doctor_advise_repair(const struct doctor *d, struct doctor_finding *f) {
    const struct doctor_backup *b = cmd_doctor_best_backup(d);
    if (!b) {
        f->advice = "If you have a backup, run esdb-doctor again with --backup WHERE.";
        return;
    }
    f->advice = "Take what is lost from the backup. Newer events are kept:";
    f->command = cmd_doctor_repair_command(d, b);
}

/* ---- reporting ---- */

/* Without --copy, an independent backup would come to share its files with the store. */
static const char *backup_command(const struct doctor *d, const struct doctor_backup *b) {
    return cmd_doctor_text("esdb-backup -S %s %s%s", d->store,
                           b->kind == DOCTOR_CONTINUOUS ? "--follow --once " : "--copy ", cmd_doctor_word(b->where));
}

static void advise_renewal(const struct doctor *d, const struct doctor_backup *b, struct doctor_finding *f) {
    const char *where = cmd_doctor_word(b->where);
    if (fmt_begins(b->where, "exec:")) {
        f->advice =
            "Delete the objects that this calls damaged, and restart esdb-backup --follow, which sends them again:";
        f->command = cmd_doctor_text("esdb-backup --verify %s", where);
        return;
    }
    f->advice = b->kind == DOCTOR_CONTINUOUS
                    ? "Stop the continuous backup, set its target aside, and make a new one. Then start it again:"
                    : "Set it aside, and make a new one:";
    f->command =
        cmd_doctor_text("mv %s %s && %s", where, cmd_doctor_unused_name(b->where, "damaged"), backup_command(d, b));
}

/* Of several generations, only the newest one is kept up to date. */
static bool is_earlier_generation(const struct doctor *d, const struct doctor_backup *b) {
    for (const struct doctor_backup *other = d->backups; other < d->backups + d->backup_count; other++)
        if (b->kind == DOCTOR_ORDINARY && other->kind == b->kind && is_better(d, other, b))
            return true;
    return false;
}

static void judge_age(const struct doctor *d, const struct doctor_backup *b, struct doctor_finding *f) {
    struct esdb_error err = {0};
    uint64_t age_us = 0;
    if (d->has_readable_log && cmd_doctor_age_from(d->db, b->end_position, &age_us, &err) != 0) {
        f->state = DOCTOR_UNKNOWN;
        f->text = cmd_doctor_text("%s", err.text);
    } else if (age_us > d->max_age_us) {
        f->text = cmd_doctor_text("%s lacks events that are %s old", b->where, cmd_doctor_age(age_us));
        if (is_earlier_generation(d, b)) {
            f->state = DOCTOR_NOTE;
            f->advice = "Another named backup is newer. Updating this one would drop what the store has removed since.";
            return;
        }
        f->advice = "See why its timer or service has stopped. To bring it up to date now:";
        f->command = backup_command(d, b);
    } else {
        f->state = DOCTOR_OK;
        f->text = cmd_doctor_text(d->deep ? "%s is intact" : "%s is there (only --deep reads its contents)", b->where);
    }
}

/* A copy of the store that was put back keeps its incarnation, so only the logs tell. Returns false after filling in *f. */
static bool is_of_this_history(const struct doctor *d, const struct doctor_backup *b, struct doctor_finding *f) {
    const struct es_target t = {
        .where = b->where, .limits = {COMMAND_TIMEOUT_MS, CMD_STOP_FLAG}, .history = b->history};
    enum es_backup_relation relation;
    struct esdb_error err = {0};
    if (!d->has_readable_log)
        return true;
    if (es_compare_with_backup_at(d->db, &t, &relation, &err) != 0) {
        f->state = DOCTOR_UNKNOWN;
        f->text = cmd_doctor_text("%s could not be compared with the store: %s", b->where, err.text);
        return false;
    }
    if (relation == ES_BACKUP_OF_STORE || (relation == ES_BACKUP_AHEAD && d->is_node))
        return true;
    f->text = cmd_doctor_text("%s %s a backup of another history, as after an older copy of the store was put back",
                              b->where, relation == ES_BACKUP_FORGOTTEN ? "may be" : "is");
    f->advice =
        b->kind == DOCTOR_CONTINUOUS
            ? "It may have events that the store has lost. Its next run begins a new history, and keeps this one."
            : "It may have events that the store has lost. Keep it, and back this store up to another place.";
    return false;
}

static void report_named(struct doctor *d, const struct doctor_backup *b) {
    struct doctor_finding f = {.state = DOCTOR_WARNING};
    struct stat st;
    if (b->kind == DOCTOR_NO_BACKUP && stat(b->where, &st) == 0 && S_ISREG(st.st_mode)) {
        f.text = cmd_doctor_text("%s is a file, and only a backup's directory can be checked", b->where);
        f.advice = "If it is an archive of esdb-backup --tar, extract it, and name the directory that it contains.";
    } else if (b->kind == DOCTOR_NO_BACKUP) {
        f.text = cmd_doctor_text("no backup can be found at %s", b->where);
        f.advice = "Check the path, that its disk is mounted, and that you may read it. If it is lost, make a new one.";
    } else if (b->fault.code == ESDB_ECORRUPT && b->kind == DOCTOR_CONTINUOUS && d->db &&
               es_continuous_is_in_first_pass(d->db, b->where)) {
        f.text = cmd_doctor_text("%s cannot be restored yet, because its first pass has not finished", b->where);
        f.advice = "Wait for that. If esdb-backup --follow is not running, start it.";
    } else if (b->fault.code == ESDB_EINCOMPLETE && b->kind == DOCTOR_ORDINARY) {
        f.text = b->fault.text;
        f.advice = "Keep this backup. Make the directory of those archives available, and back up to it again. If they "
                   "are on tape or behind a command, add --no-archive.";
    } else if (b->fault.code == ESDB_ECORRUPT || b->fault.code == ESDB_EINCOMPLETE) {
        f.state = DOCTOR_DAMAGED;
        f.text = b->fault.text;
        if (is_foreign(d, b))
            f.advice = "It seems to be another store's. If it is this one's, make a new backup in another place.";
        else
            advise_renewal(d, b, &f);
    } else if (b->fault.code != 0) {
        cmd_doctor_failed(d, b->fault.code, &b->fault);
        return;
    } else if (is_foreign(d, b)) {
        f.text = cmd_doctor_text("%s is a backup of another store, or of this one before it was restored", b->where);
        f.advice = cmd_doctor_text("Keep it, and back this store up to another place. If it is neither, store.yaml was "
                                   "changed, and should have the incarnation 0x%" PRIx64 ".",
                                   b->incarnation);
    } else if (b->refusal.code != 0) {
        f.text = b->refusal.text;
        f.advice =
            "esdb-backup refuses to update this backup until that is mended. Or keep it, and back up to another place.";
    } else if (is_of_this_history(d, b, &f)) {
        judge_age(d, b, &f);
    }
    if (f.command && d->may_need_backup) {
        f.advice = "Leave it as it is until the store is mended.";
        f.command = NULL;
    }
    cmd_doctor_report(d, f);
}

static const char *title_of(const struct es_backup_figures *b) {
    return b->is_continuous ? cmd_doctor_text("backup %s", b->name) : "ordinary backup";
}

static void offer_to_forget(const struct doctor *d, const struct es_backup_figures *b, struct doctor_finding *f) {
    f->loss = "if you have given up that backup, make the store forget it. Nothing will warn of its age any more:";
    f->last_resort = cmd_doctor_text("rm %s", cmd_doctor_word(cmd_doctor_text("%s/backup-state/%s", d->path, b->name)));
}

static void report_recorded(struct doctor *d, const struct es_backup_figures *b) {
    struct doctor_finding f = {DOCTOR_OK, .text = cmd_doctor_text("the backup %s has never succeeded", b->name)};
    if (b->success_us != 0)
        f.text = cmd_doctor_text("the %s last succeeded %s ago", title_of(b), cmd_doctor_age(b->age_us));
    if (b->lacks_archives) {
        f.state = DOCTOR_WARNING;
        f.text = cmd_doctor_text("the %s is incomplete: %s", title_of(b), d->figures.uncovered.text);
    } else if (es_backup_is_older(b, d->max_age_us)) {
        f.state = DOCTOR_WARNING;
        f.advice =
            b->success_us == 0
                ? "If esdb-backup is running, wait for its first pass. Otherwise see why it has stopped, and run it."
                : "See why the timer or service of esdb-backup has stopped, and run it.";
    } else if (d->backup_count == 0) {
        f.text = cmd_doctor_text("%s (only --deep --backup WHERE reads its contents)", f.text);
    }
    if (es_backup_is_older(b, d->max_age_us) && b->is_continuous)
        offer_to_forget(d, b, &f);
    cmd_doctor_report(d, f);
}

/* After a move, a job that still names the old path fails. It is given as long as any other job. */
static void report_inherited(struct doctor *d, const struct es_backup_figures *b) {
    struct doctor_finding f = {.state = es_backup_is_older(b, d->max_age_us) ? DOCTOR_WARNING : DOCTOR_NOTE};
    f.text = cmd_doctor_text("the %s has not run since the store was moved or copied here; its record is %s old",
                             title_of(b), cmd_doctor_age(b->age_us));
    f.advice = "Check that the timer or service of esdb-backup names the store's present path, and run it.";
    if (f.state == DOCTOR_WARNING)
        offer_to_forget(d, b, &f);
    cmd_doctor_report(d, f);
}

void cmd_doctor_backups(struct doctor *d) {
    const struct es_store_figures *f = &d->figures;
    for (size_t i = 0; i < d->backup_count; i++)
        report_named(d, &d->backups[i]);
    if (!cmd_doctor_can_rely_on_log(d, true))
        return;
    for (size_t i = 0; i < f->backup_count; i++)
        if (es_backup_counts(f, i))
            report_recorded(d, &f->backups[i]);
    for (size_t i = 0; i < f->inherited_count; i++)
        if (f->inherited[i].is_continuous || f->backup_count + f->inherited_count == 1) /* as es_backup_counts() */
            report_inherited(d, &f->inherited[i]);
    if (d->findings == 0)
        cmd_doctor_report(d, (struct doctor_finding){d->expects_backup ? DOCTOR_WARNING : DOCTOR_NOTE,
                                                     .text = "none is on record; esdb-backup makes one"});
}
