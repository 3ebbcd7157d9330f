/* archive_verify.c: reports an audit as the findings of a verification. */
#include <stdarg.h>
#include <stdio.h>

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/os/calls.h"

struct report {
    const struct esdb_verify_options *o;
    uint64_t damaged;
    int stopped;               /* what the callback has returned */
    struct esdb_error failure; /* the first place or file that could not be read */
};

__attribute__((format(printf, 3, 4))) static void tell(struct report *r, bool is_damage, const char *format, ...) {
    struct esdb_finding f = {.kind = is_damage ? ESDB_FINDING_DAMAGE : ESDB_FINDING_NOTE};
    va_list args;
    va_start(args, format);
    vsnprintf(f.text, sizeof f.text, format, args);
    va_end(args);
    r->damaged += is_damage;
    if (r->o->finding && r->stopped == 0)
        r->stopped = r->o->finding(r->o->context, &f);
}

static void tell_places(struct report *r, bool needs_no_other_place, const struct es_audit_request *request,
                        const struct es_archive_audit *audit) {
    for (size_t i = 0; i < audit->place_count; i++) {
        const struct es_audit_place *p = &audit->places[i];
        if (p->state == ES_PLACE_NOT_CHECKED && !needs_no_other_place)
            tell(r, false, "not checked: the archives in %s; use esdb-archive verify --archive=WHERE", p->where);
        else if (p->state == ES_PLACE_UNREACHABLE)
            es_fail(&r->failure, ESDB_EUNAVAILABLE, "archives cannot be reached: %s", p->why.text);
        else if (request->only_lists_commands && request->notes_unread && p->present > 0 && !p->is_verified &&
                 fmt_begins(p->where, "exec:"))
            tell(r, false, "listed, but not read: the archives in %s; use esdb-archive verify --archive=WHERE",
                 p->where);
    }
}

/* A directory that is away looks like one that was lost, and a read of its events fails in either case. */
static void doubt_former_directories(const struct es_archive_audit *audit) {
    for (const struct es_audit_place *p = audit->places; p < audit->places + audit->place_count; p++)
        if (p->is_former && p->state == ES_PLACE_NOT_CHECKED && p->may_have_unseen)
            es_failure(ES_WARN_MISSING_ARCHIVES,
                       "archived events are missing unless they are in %s, which cannot be read. Mount it or, if it is "
                       "lost, run esdb-archive delete --lost --archive=%s",
                       p->where, ES_SHELL_WORD(p->where));
}

static void tell_findings(struct report *r, const struct es_archive_audit *audit, bool expects_all) {
    for (size_t i = 0; i < audit->finding_count; i++) {
        const struct es_audit_finding *f = &audit->findings[i];
        if (f->code == ESDB_ECORRUPT && f->kind == ES_AUDIT_UNREADABLE && !f->is_needed && f->place > 0) {
            tell(r, true, "%s; the store does not need this copy, so move it away", f->text);
        } else if (f->code == ESDB_ECORRUPT || (f->kind == ES_AUDIT_MISSING && expects_all)) {
            tell(r, true, "%s", f->text);
        } else if (f->kind == ES_AUDIT_ON_OTHER_NODE) {
            tell(r, false, "%s", f->text);
        } else if (f->kind == ES_AUDIT_UNREADABLE && r->failure.code == 0) {
            r->failure.code = f->code;
            snprintf(r->failure.text, sizeof r->failure.text, "%s", f->text);
        }
    }
    if (!expects_all && audit->counts[ES_AUDIT_MISSING] > 0)
        tell(r, false, "this backup lacks the store's archives, because an earlier version made it");
}

static bool has_own_folder(const esdb *db) {
    struct stat st;
    return es_fstatat(db->dir, ES_ARCHIVE_FOLDER, &st) == 0;
}

int es_archives_verify(esdb *db, const struct es_audit_request *request, bool expects_all,
                       const struct esdb_verify_options *o, struct esdb_verify_result *r, struct esdb_error *err) {
    struct report report = {.o = o};
    struct es_archive_audit audit;
    struct esdb_error why = {0};
    const bool has_other_faults = r->damaged > 0 || r->derived > 0; /* which explain that the log cannot be read */
    const int rc = es_archive_audit(db, request, &audit, &why);
    tell_findings(&report, &audit, expects_all);
    const bool is_complete_backup = db->settings.backup && rc == 0 && audit.finding_count == 0;
    tell_places(&report, is_complete_backup, request, &audit);
    if (!db->settings.backup && (!request->verified || request->verified->set))
        doubt_former_directories(&audit);
    if (es_is_shortage(rc))
        es_fail(&report.failure, rc, "%s: the archives were not checked", db->path);
    else if (rc < 0 && (!has_other_faults || has_own_folder(db)))
        tell(&report, false, "not checked: whether archives are missing: %s", why.text);
    es_archive_audit_release(&audit);

    r->damaged += report.damaged;
    if (report.stopped != 0)
        return report.stopped;
    if (report.damaged == 0)
        return es_pass_on(err, report.failure.code, &report.failure);
    if (report.failure.code != 0)
        tell(&report, false, "%s", report.failure.text);
    return es_fail(err, ESDB_ECORRUPT, "%s: archives are damaged or missing", db->path);
}
