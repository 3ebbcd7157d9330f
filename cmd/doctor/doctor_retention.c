/* doctor_retention.c: whether the retention policies are applied, and what holds expired events back. */
#include <ctype.h>

#include "cmd/doctor/doctor.h"
#include "libcore/base/each.h"
#include "libcore/ops/overdue_events.h"
#include "libcore/ops/unarchived_limits.h"
#include "libcore/retention/holders.h"
#include "libcore/retention/log_streams.h"

/* Holding events back is what snapshots and subscriptions are meant to do, so this is only a note. */
static void report_held(struct doctor *d, const esdb_plan *plan, enum esdb_held reason) {
    const struct esdb_cut *largest = NULL;
    size_t count, streams = 0;
    const struct esdb_cut *cuts = esdb_plan_cuts(plan, &count);
    for (size_t i = 0; i < count; i++) {
        if (cuts[i].held != reason || (reason == ESDB_HELD_BY_SNAPSHOT && cuts[i].holder.len > 0))
            continue;
        streams++;
        if (!largest || cuts[i].wanted - cuts[i].before > largest->wanted - largest->before)
            largest = &cuts[i];
    }
    if (!largest)
        return;

    struct doctor_finding f = {DOCTOR_NOTE, .advice = "This lists all that is held back:"};
    const char *until = reason == ESDB_HELD_BY_SNAPSHOT
                            ? "a newer snapshot is saved"
                            : cmd_doctor_text("%s has caught up", cmd_doctor_string(largest->holder));
    f.text = cmd_doctor_text("%s keeps %s until %s", cmd_doctor_string(largest->stream_id),
                             cmd_doctor_count(largest->wanted - largest->before, "expired event"), until);
    if (streams > 1)
        f.text = cmd_doctor_text("%s; %zu streams wait in this way", f.text, streams);
    f.command = cmd_doctor_text("esdb-scavenge -S %s --dry-run", d->store);
    cmd_doctor_report(d, f);
}

static void report_unsaved(struct doctor *d, const esdb_plan *plan) {
    struct es_unsaved_streams u;
    struct esdb_error err = {0};
    const int rc = es_plan_find_unsaved(d->db, plan, &u, &err);
    if (rc != 0)
        cmd_doctor_failed(d, rc, &err);
    if (rc != 0 || u.count == 0)
        return;
    struct doctor_finding f = {DOCTOR_NOTE, .advice = "Save a snapshot of it, or declare that such streams are logs:"};
    f.text = cmd_doctor_text("%s is not taken for a log, because %s has snapshots%s", cmd_doctor_string(u.first),
                             u.similar, u.count > 1 ? "; the same goes for other streams" : "");
    f.command =
        cmd_doctor_text("esdb-stream set -S %s --no-require-snapshot %s", d->store, cmd_doctor_operand(u.pattern));
    cmd_doctor_report(d, f);
}

/* Releases the holders. `what` is kept. */
static void report_holders(struct doctor *d, struct es_holders *holders, const char *what) {
    for (ES_EACH(es_holder, h, holders->list)) {
        struct es_holder_words words;
        struct doctor_finding f = {.state = DOCTOR_NOTE};
        es_holder_describe(holders, h, d->store, &words);
        f.text = cmd_doctor_text("%s: %s are kept for %s%s%s", words.streams, what, words.who,
                                 words.others[0] ? "; " : "", words.others);
        f.advice = cmd_doctor_text("%c%s.", toupper((unsigned char)words.advice[0]), words.advice + 1);
        f.loss = cmd_doctor_text("%c%s, run:", toupper((unsigned char)words.when[0]), words.when + 1);
        f.last_resort = words.command;
        cmd_doctor_report(d, f);
    }
    es_holders_release(holders);
}

static void report_saved_states(struct doctor *d, const esdb_plan *plan) {
    struct es_holders of_events = {.db = d->db}, of_snapshots = {.db = d->db};
    struct esdb_error err = {0};
    int rc = es_holders_add_plan(&of_events, plan, &err);
    if (rc == 0)
        rc = es_holders_add_left_behind(&of_snapshots, &err);
    report_holders(d, &of_events, "expired events");
    report_holders(d, &of_snapshots, "the records of expired snapshots");
    if (rc != 0)
        cmd_doctor_failed(d, rc, &err);
}

/* The advice has no command that removes events, since only the job knows whether they are to be archived. */
static void report_overdue(struct doctor *d, const struct es_overdue *overdue) {
    struct doctor_finding f = {.state = DOCTOR_WARNING};
    f.text = cmd_doctor_text("%s still has %s that its policy could have removed more than %s ago",
                             cmd_doctor_string(overdue->stream_id), cmd_doctor_count(overdue->events, "event"),
                             cmd_doctor_age(d->max_age_us));
    if (overdue->streams > 1)
        f.text = cmd_doctor_text("%s; %zu streams have such events", f.text, overdue->streams);
    f.advice = "See why the timer or cron job of esdb-scavenge does not run, or fails. This lists what it will remove:";
    f.command = cmd_doctor_text("esdb-scavenge -S %s --dry-run", d->store);
    cmd_doctor_report(d, f);
}

static void conclude(struct doctor *d, const esdb_plan *plan) {
    uint64_t due = 0;
    size_t count;
    const struct esdb_cut *cuts = esdb_plan_cuts(plan, &count);
    for (size_t i = 0; i < count; i++)
        due += cuts[i].before - cuts[i].from;
    if (due == 0)
        cmd_doctor_ok(d, "no event has outlived its policy");
    else
        cmd_doctor_ok(d, cmd_doctor_text("the next scavenge removes %s; none has waited for it for more than %s",
                                         cmd_doctor_count(due, "expired event"), cmd_doctor_age(d->max_age_us)));
}

/* A job that passes --archive is correct, so this is only a note. Only that job knows the location. */
static void report_unarchived(struct doctor *d) {
    struct es_unarchived_limits found;
    struct esdb_error err = {0};
    const int rc = es_find_unarchived_limits(d->db, &found, &err);
    if (rc != 0)
        cmd_doctor_failed(d, rc, &err);
    if (rc != 0 || !found.stream_id[0])
        return;
    struct doctor_finding f = {.state = DOCTOR_NOTE};
    f.text = cmd_doctor_text("%s has archives and a limit, but no archive policy%s", found.stream_id,
                             found.has_more ? "; the same goes for other streams" : "");
    f.advice = "A scavenge that is not told to archive continues where the last one did, but removes the events of "
               "new streams for good. To archive those too, use esdb-stream set --archive=DIR PATTERN; --no-archive "
               "ends the archiving.";
    cmd_doctor_report(d, f);
}

void cmd_doctor_retention(struct doctor *d) {
    struct esdb_retention policies;
    struct es_overdue overdue;
    struct esdb_error err = {0};
    esdb_plan *plan = NULL;
    esdb_retention_init(&policies);
    int rc = esdb_plan_make(d->db, &policies, &plan, &err);
    if (rc == 0)
        rc = es_find_overdue(d->db, plan, d->max_age_us, &overdue, &err);
    if (rc == 0) {
        if (overdue.streams > 0)
            report_overdue(d, &overdue);
        report_held(d, plan, ESDB_HELD_BY_SUBSCRIPTION);
        report_held(d, plan, ESDB_HELD_BY_SNAPSHOT);
        report_saved_states(d, plan);
        conclude(d, plan);
        report_unsaved(d, plan);
        report_unarchived(d);
    } else {
        cmd_doctor_failed(d, rc, &err);
    }
    esdb_plan_close(plan);
}
