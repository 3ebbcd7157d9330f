/* doctor_erasures.c: whether erased events are gone from all places. */
#include "cmd/doctor/doctor.h"
#include "cmd/select/archive_option.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/files/lock_probe.h"
#include "libcore/retention/unfinished_erasures.h"

struct search {
    struct doctor *d;
    const char *named_place; /* one that the caller names and erasures have yet to reach, or NULL */
    size_t unread;           /* archives */
    size_t outdated;         /* archives with erased events, in the place that is being searched */
    const char *left_over;   /* the key of one there that no scavenge deletes, or NULL */
    unsigned kinds;
    bool has_reported_store; /* one scavenge finishes everything in the log and in the store's own archives */
    bool has_seen_running;
};

/* An erasure that is running looks like one that was interrupted. One may begin at any time, so ask before each finding. */
static bool sees_running(struct search *s) {
    s->has_seen_running |= es_lock_is_held(s->d->db, ES_LOCK_ERASING);
    return s->has_seen_running;
}

static bool is_named(const struct doctor *d, const char *where) {
    for (size_t i = 0; i < d->audit.place_count; i++)
        if (d->audit.places[i] && strcmp(cmd_doctor_absolute(d->audit.places[i]), where) == 0)
            return true;
    return false;
}

static bool is_inherited_setting(const struct doctor *d, const char *where) {
    const char *configured = cmd_configured_archive();
    return configured && strcmp(cmd_doctor_absolute(configured), where) == 0 &&
           es_archive_check_configured(d->db, where, NULL) == ESDB_ECONFLICT;
}

static void keep_named(void *context, enum es_unfinished_kind kind, const char *where) {
    struct search *s = context;
    (void)kind;
    if (!s->named_place && is_named(s->d, where) && !is_inherited_setting(s->d, where))
        s->named_place = cmd_doctor_text("%s", where);
}

static const char *scavenge_command(const struct doctor *d, const char *place) {
    const char *command = cmd_doctor_text("esdb-scavenge -S %s " DOCTOR_REMOVE_NOTHING, d->store);
    return place ? cmd_doctor_text("%s --archive=%s", command, cmd_doctor_word(place)) : command;
}

static void count_archive(void *context, enum es_unfinished_kind kind, const char *key) {
    struct search *s = context;
    s->unread += kind == ES_UNFINISHED_UNREAD;
    s->outdated += kind == ES_UNFINISHED_ARCHIVE;
    if (kind == ES_UNFINISHED_OTHER_HISTORY && !s->left_over)
        s->left_over = cmd_doctor_text("%s", key);
}

/* The check of the archives reports a place that cannot be opened. Only --deep downloads anything. */
static void count_archives(struct search *s, const char *where) {
    struct esdb_error err = {0};
    esdb_archive *a;
    s->outdated = 0;
    s->left_over = NULL;
    if ((!s->d->deep && fmt_begins(where, "exec:")) || esdb_archive_open(s->d->db, where, ESDB_READ, &a, NULL) != 0)
        return;
    const int rc = es_unfinished_erasures_in(a, s->kinds, count_archive, s, &err);
    esdb_archive_close(a);
    if (rc != 0)
        cmd_doctor_failed(s->d, rc, &err);
}

static struct doctor_finding left_over_finding(const char *where, const char *key) {
    return (struct doctor_finding){
        DOCTOR_WARNING,
        cmd_doctor_text("%s/%s has events of a permanently deleted stream, but belongs to another history", where, key),
        .advice = "No scavenge deletes it. Delete the file yourself, or move it elsewhere if another copy of the store "
                  "needs it. Then run the scavenge again."};
}

/* Reports a finding about a place that count_archives() has searched. A scavenge is the remedy only if it may and can work there. */
static void report_place(const struct search *s, const char *where, struct doctor_finding f) {
    if (es_archive_check_inherited(s->d->db, where, NULL) == ESDB_ECONFLICT) {
        f.advice = "First tell this store whether it replaces its original, as the check \"archives\" explains.";
        f.command = NULL;
    } else if (is_inherited_setting(s->d, where)) {
        f.advice = "This store was restored, and its original may use that directory. esdb-scavenge says how to go on.";
        f.command = NULL;
    } else if (s->left_over) {
        f = left_over_finding(where, s->left_over);
    }
    cmd_doctor_report(s->d, f);
}

static void report(void *context, enum es_unfinished_kind kind, const char *where) {
    struct search *s = context;
    if (kind == ES_UNFINISHED_UNREAD) {
        s->unread++;
        return;
    }
    if (kind == ES_UNFINISHED_OTHER_HISTORY) {
        cmd_doctor_report(s->d, left_over_finding(cmd_doctor_text("%s/archive", s->d->path), where));
        return;
    }
    if (sees_running(s))
        return;
    const bool is_in_store = kind == ES_UNFINISHED_LOG || kind == ES_UNFINISHED_ARCHIVE;
    if (is_in_store && s->has_reported_store)
        return;
    s->has_reported_store |= is_in_store;

    struct doctor_finding f = {DOCTOR_WARNING, .advice = "Finish the erasure. This removes no other events:"};
    if (is_in_store) {
        f.text = cmd_doctor_text("erased events are still in the store's files, such as those of %s", where);
        f.command = scavenge_command(s->d, s->named_place);
    } else if (kind == ES_UNFINISHED_MISSED) {
        f.text = cmd_doctor_text("archives may still hold the events of an erasure that %s or could not read them",
                                 s->d->db->settings.replicated ? "is running on another node, was interrupted,"
                                                               : "was interrupted");
        f.advice =
            "Put back any archive that is lost, and finish the erasure, with --archive if they are outside the store. "
            "This removes no other events:";
        f.command = scavenge_command(s->d, s->named_place);
    } else if (kind == ES_UNFINISHED_SEARCH) {
        f.text = cmd_doctor_text("%s", where);
        f.advice = "Put back any archive that is lost, and repeat the original command. A plain scavenge cannot finish "
                   "this erasure, because the log does not say what to search for.";
    } else {
        f.text = cmd_doctor_text("erased events may still be in the archives in %s", where);
        f.command = scavenge_command(s->d, where);
    }
    if (kind == ES_UNFINISHED_PLACE && is_named(s->d, where)) {
        count_archives(s, where);
        report_place(s, where, f);
        return;
    }
    if (kind == ES_UNFINISHED_PLACE) {
        f.advice = "If you know and trust this place, run esdb-doctor again and name it with --archive.";
        f.command = NULL;
    }
    cmd_doctor_report(s->d, f);
}

static void search_place(struct search *s, const char *where) {
    struct doctor_finding f = {DOCTOR_WARNING, .advice = "Erase them there again. This removes no other events:"};
    count_archives(s, where);
    if ((s->outdated == 0 && !s->left_over) || sees_running(s))
        return;
    f.text = cmd_doctor_text("erased events are in %s in %s, as after an older copy was put back",
                             cmd_doctor_count(s->outdated + (s->left_over != NULL), "archive"), where);
    f.command = scavenge_command(s->d, where);
    report_place(s, where, f);
}

void cmd_doctor_erasures(struct doctor *d) {
    struct esdb_error err = {0};
    struct search s = {.d = d, .kinds = ES_UNFINISHED_ANY | ES_UNFINISHED_OTHER_HISTORY};
    if (!d->deep)
        s.kinds |= ES_UNFINISHED_UNREAD;
    (void)sees_running(&s); /* it may end before its traces are reported */
    int rc = es_unfinished_erasures(d->db, ES_UNFINISHED_PLACE, keep_named, &s, &err);
    if (rc == 0)
        rc = es_unfinished_erasures(d->db, s.kinds, report, &s, &err);
    if (rc != 0)
        cmd_doctor_failed(d, rc, &err);
    for (size_t i = 0; i < d->audit.place_count && d->findings == 0; i++) /* where the log calls them finished */
        if (d->audit.places[i] && !is_inherited_setting(d, cmd_doctor_absolute(d->audit.places[i])))
            search_place(&s, cmd_doctor_absolute(d->audit.places[i]));
    if (s.unread > 0)
        cmd_doctor_note(
            d, cmd_doctor_text("only --deep can rule out erased events in %s", cmd_doctor_count(s.unread, "archive")));
    if (s.has_seen_running)
        cmd_doctor_note(d, "an erasure is running; check again when it has ended");
    else
        cmd_doctor_ok(d, "none is unfinished");
}
