/* doctor_archives.c: whether all archived events are still there. */
#include "cmd/doctor/doctor.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/files/known_place.h"

#define KEYS_MAX 20u /* in one command; the next run names the next ones */

enum loss { NO_LOSS, MISSING, DAMAGED, DAMAGED_SPARE };

static const char *delete_command(const struct doctor *d, const struct es_archive_audit *audit, size_t place,
                                  enum loss loss) {
    if (loss == MISSING)
        return cmd_doctor_text("esdb-archive delete -S %s --lost --", d->store);
    if (place == 0)
        return cmd_doctor_text("esdb-archive delete -S %s --", d->store);
    return cmd_doctor_text("esdb-archive delete -S %s --archive %s --", d->store,
                           cmd_doctor_word(audit->places[place].where));
}

/* Returns the newest named backup that includes the archives of a location outside the store, or NULL. */
static const struct doctor_backup *find_backup_of(const struct doctor *d, const char *where) {
    const struct doctor_backup *newest = NULL;
    if (fmt_begins(where, "exec:"))
        return NULL;
    for (const struct doctor_backup *b = d->backups; b < d->backups + d->backup_count; b++)
        if (es_backup_has_outside_archives(b->where) && (!newest || b->end_position > newest->end_position))
            newest = b;
    return newest;
}

static enum loss loss_of(const struct es_audit_finding *f) {
    if (f->kind == ES_AUDIT_UNREADABLE && f->code == ESDB_ECORRUPT)
        return f->is_needed ? DAMAGED : DAMAGED_SPARE;
    return f->kind == ES_AUDIT_MISSING ? MISSING : NO_LOSS;
}

/* One finding covers all archives that the same commands deal with. Missing ones count for the first place. */
static void report_losses(struct doctor *d, const struct es_archive_audit *audit, size_t place, enum loss loss) {
    struct doctor_finding f = {DOCTOR_DAMAGED, .last_resort = delete_command(d, audit, place, loss)};
    size_t count = 0;
    for (size_t i = 0; i < audit->finding_count; i++) {
        const struct es_audit_finding *found = &audit->findings[i];
        if (loss_of(found) != loss || found->place != place)
            continue;
        if (count++ == 0)
            f.text = found->text;
        if (count <= KEYS_MAX)
            f.last_resort = cmd_doctor_text("%s %s", f.last_resort, cmd_doctor_word(found->key));
    }
    if (count == 0)
        return;
    if (count > 1)
        f.text = cmd_doctor_text("%s; esdb-archive verify lists %zu more", f.text, count - 1);
    const struct doctor_backup *backup = audit->place_count > 1 ? find_backup_of(d, audit->places[place].where) : NULL;
    d->may_need_backup = true;
    f.loss = "if no copy is left anywhere, give up these events for good:";
    if (loss == DAMAGED_SPARE) {
        f.advice = "No event is lost: they are all elsewhere too, or were given up. Move the file out of that place.";
        f.loss = f.last_resort = NULL;
    } else if (backup && (place > 0 || loss == MISSING)) {
        f.advice = "Take what is lost from the backup, into the store's own directory:";
        f.command = cmd_doctor_repair_command(d, backup);
    } else if (place > 0) {
        f.advice = "Put the file back from your own copy of it. If you have an ordinary backup, run esdb-doctor again "
                   "with --backup WHERE.";
    } else if (d->is_node && d->backup_count == 0) {
        f.advice = "esdb-raftd fetches it if another node has it. Otherwise run esdb-doctor again with --backup WHERE.";
    } else {
        cmd_doctor_advise_repair(d, &f);
    }
    if (loss == MISSING && audit->place_count > 1)
        f.advice = cmd_doctor_text("If it was kept outside the store, put it back from your own copy. If that disk was "
                                   "ever unmounted, look under its mount point. If you have moved it, record that with "
                                   "esdb-archive relocate. %s",
                                   f.advice);
    cmd_doctor_report(d, f);
}

/* An unmounted disk or a silent node may have them, and a node that lags may not know yet that they were deleted. */
static bool can_call_missing(const struct doctor *d, const struct es_archive_audit *audit) {
    return !d->has_unmounted_archives && !audit->has_silent_node && d->figures.is_up_to_date;
}

static void report_doubt(struct doctor *d) {
    struct doctor_finding f = {.state = DOCTOR_UNKNOWN};
    if (d->has_unmounted_archives) {
        f.text = "some were not found, and may be on the disk that is not mounted";
    } else {
        f.text = "this node lacks archives, and not all other nodes have said what they have";
        f.advice =
            "Run esdb-doctor again when all nodes are running and can be reached, and none is busy copying archives.";
    }
    d->may_need_backup = true;
    cmd_doctor_report(d, f);
}

static void report_unreadable(struct doctor *d, const struct es_archive_audit *audit) {
    for (size_t i = 0; i < audit->finding_count; i++) {
        const struct es_audit_finding *found = &audit->findings[i];
        if (found->kind == ES_AUDIT_UNREADABLE && loss_of(found) == NO_LOSS) {
            d->may_need_backup = true;
            cmd_doctor_report(d, (struct doctor_finding){DOCTOR_UNKNOWN, .text = found->text});
            return;
        }
    }
}

/* Only --deep downloads anything. The audit has reported a place that cannot be listed. `where` NULL: the own folder. */
static void report_rivals(struct doctor *d, const char *where) {
    struct esdb_error err = {0};
    esdb_archive *a;
    const bool is_command = where && fmt_begins(where, "exec:");
    if ((!d->deep && is_command) || esdb_archive_open(d->db, where, ESDB_READ, &a, NULL) != 0)
        return;
    const int rc = es_archive_check_rivals(a, d->deep && !is_command, &err);
    struct doctor_finding f = {DOCTOR_WARNING, err.text,
                               .advice = "Give each store a directory of its own for its archives."};
    if (rc == ESDB_EHISTORY)
        f.advice = cmd_doctor_text("It may have events that the store has lost. Move the file out of %s, and keep it.",
                                   where ? "that location" : "the store");
    if (rc == ESDB_EINCOMPLETE)
        f.advice = "The file is still needed, because no other archive has its earlier events. Readers get those, and "
                   "omit only the events that the store never had.";
    if (rc == ESDB_ECONFLICT || ((rc == ESDB_EHISTORY || rc == ESDB_EINCOMPLETE) && d->figures.is_up_to_date))
        cmd_doctor_report(d, f);
    esdb_archive_close(a);
}

static void report_place(struct doctor *d, const struct es_audit_place *p, bool is_own) {
    struct doctor_finding f = {.state = DOCTOR_NOTE};
    struct esdb_error err = {0};
    struct esdb_error refusal = {0};
    const bool is_inherited = es_archive_check_inherited(d->db, p->where, &refusal) == ESDB_ECONFLICT;
    if (is_inherited)
        cmd_doctor_report(d, (struct doctor_finding){DOCTOR_WARNING, .text = refusal.text});
    switch (p->state) {
    case ES_PLACE_CHECKED:
        /* The original's newer archives belong in an inherited directory. */
        if (!p->is_former && es_archive_check_configured(d->db, p->where, NULL) != ESDB_ECONFLICT)
            report_rivals(d, is_own ? NULL : p->where);
        return;
    case ES_PLACE_NOT_CHECKED:
        f.text = cmd_doctor_text("those in %s were not checked", p->where);
        f.advice = "If you know and trust this place, name it with --archive.";
        break;
    case ES_PLACE_UNUSED:
        if (es_known_place_check_mounted(d->db, p->where, "its archives", &err) != 0) {
            f = (struct doctor_finding){DOCTOR_WARNING, .text = err.text};
            break;
        }
        f.text = cmd_doctor_text("%s does not exist, and nothing was archived there", p->where);
        if (p->where[0] == '/' && !cmd_doctor_has_file(cmd_doctor_parent(p->where), ".")) {
            f.state = DOCTOR_WARNING;
            f.advice =
                "A scavenge cannot create it, because the directory above it is missing too. Mount that, or create it.";
        }
        break;
    case ES_PLACE_UNREACHABLE:
        f.state = DOCTOR_UNKNOWN;
        f.text = p->why.text;
        f.advice = "Check that its disk is mounted, or that its server can be reached.";
        if (!is_own && p->where[0] == '/')
            f.advice = cmd_doctor_text(
                "%s If you have moved the archives to a directory NEW, run esdb-archive relocate -S %s %s NEW.",
                f.advice, d->store, cmd_doctor_word(p->where));
        if (is_inherited && p->where[0] == '/')
            f.advice = cmd_doctor_text("%s If the backup included them, NEW is %s/archive.", f.advice, d->store);
        if (!is_own) {
            f.loss = "if this place is lost for good, give up all events that were archived there:";
            f.last_resort =
                cmd_doctor_text("esdb-archive delete -S %s --lost --archive %s", d->store, cmd_doctor_word(p->where));
        }
    }
    cmd_doctor_report(d, f);
}

static void report_contents(struct doctor *d, const struct es_archive_audit *audit) {
    for (size_t i = 0; i < audit->place_count; i++) {
        const struct es_audit_place *p = &audit->places[i];
        if (p->present == 0)
            continue;
        const char *size = p->bytes > 0 ? cmd_doctor_text(" (%s)", cmd_doctor_size(p->bytes)) : "";
        struct doctor_finding f = {.state = DOCTOR_OK};
        f.text = cmd_doctor_text("%s%s in %s", cmd_doctor_count(p->present, "archive"), size,
                                 i == 0 ? "the store" : p->where);
        if (i > 0 && fmt_begins(p->where, "exec:"))
            f.text = cmd_doctor_text("%s, which no backup includes", f.text);
        cmd_doctor_report(d, f);
    }
}

static void report_audit(struct doctor *d, const struct es_archive_audit *audit) {
    const bool is_certain = can_call_missing(d, audit);
    size_t present = 0;
    if (!is_certain && audit->counts[ES_AUDIT_MISSING] > 0)
        report_doubt(d);
    for (size_t place = 0; place < audit->place_count; place++) {
        present += audit->places[place].present;
        for (enum loss loss = is_certain ? MISSING : DAMAGED; loss <= DAMAGED_SPARE; loss++)
            report_losses(d, audit, place, loss);
        report_place(d, &audit->places[place], place == 0);
    }
    report_unreadable(d, audit);
    if (audit->counts[ES_AUDIT_ON_OTHER_NODE] > 0)
        cmd_doctor_note(d, "this node has yet to copy some from other nodes");
    if (audit->counts[ES_AUDIT_UNSEEN] > 0 && d->findings == 0)
        cmd_doctor_note(d, "some may be on other hosts, and were not checked");
    const char *size =
        audit->place_count == 1 ? cmd_doctor_text("; %s in the store", cmd_doctor_size(audit->places[0].bytes)) : "";
    if (present == 0)
        cmd_doctor_ok(d, "there are none");
    else
        cmd_doctor_ok(d, cmd_doctor_text("%s; none is missing%s%s", cmd_doctor_count(present, "archive"),
                                         d->deep ? " or damaged" : " (only --deep reads all their contents)", size));
    if (audit->place_count > 1 && audit->counts[ES_AUDIT_MISSING] + audit->counts[ES_AUDIT_UNREADABLE] == 0)
        report_contents(d, audit);
}

void cmd_doctor_archives(struct doctor *d) {
    struct es_archive_audit audit;
    struct esdb_error err = {0};
    d->audit.asks_nodes = d->figures.replication == ES_DAEMON_ANSWERS; /* otherwise it would wait for the daemon */
    d->audit.only_probes_nodes = true;
    const int rc = es_archive_audit(d->db, &d->audit, &audit, &err);
    if (rc == 0)
        report_audit(d, &audit);
    else
        cmd_doctor_failed(d, rc, &err);
    es_archive_audit_release(&audit);
}
