/* doctor_consumers.c: whether subscriptions and links keep up. */
#include <stdlib.h>
#include <sys/param.h>

#include "cmd/doctor/doctor.h"
#include "libcore/link/link_lag.h"
#include "libcore/ops/renamed_types.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/saved_projections.h"
#include "libcore/subscription/failing.h"

typedef int list_fn(esdb *db, struct esdb_text **names, size_t *count, struct esdb_error *err);
typedef int check_fn(struct doctor *d, const char *name, struct esdb_error *err);

/* Returns how many there are. */
static size_t check_each(struct doctor *d, list_fn *list, check_fn *check) {
    struct esdb_error err = {0};
    struct esdb_text *names;
    size_t count;
    int rc = list(d->db, &names, &count, &err);
    if (rc != 0) {
        cmd_doctor_failed(d, rc, &err);
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        err = (struct esdb_error){0};
        rc = check(d, cmd_doctor_string(names[i]), &err);
        if (rc != 0 && rc != ESDB_ENOTFOUND) /* which means that it was removed meanwhile */
            cmd_doctor_failed(d, rc, &err);
    }
    free(names);
    return count;
}

/* An event that is older than its consumer has waited only since that was created. A time of creation in the future tells
 * nothing. */
static int find_wait(const struct doctor *d, uint64_t position, uint64_t created_us, uint64_t *waited_us,
                     struct esdb_error *err) {
    const int rc = cmd_doctor_age_at(d->db, position, waited_us, err);
    if (rc == 0 && created_us <= es_clock_us() + DOCTOR_CLOCK_TOLERANCE_US)
        *waited_us = MIN(*waited_us, cmd_doctor_since(created_us));
    return rc;
}

static void conclude(struct doctor *d, size_t count, const char *noun) {
    if (count == 0)
        cmd_doctor_ok(d, "there are none");
    else
        cmd_doctor_ok(d, cmd_doctor_text("%s; no event has waited for more than %s", cmd_doctor_count(count, noun),
                                         cmd_doctor_age(d->max_wait_us)));
}

static void note_former_name(void *doctor, const char *problem, const char *advice) {
    struct doctor_finding f = {DOCTOR_NOTE, .text = problem};
    f.advice = cmd_doctor_text("If that is not intended, %s.", advice);
    cmd_doctor_report(doctor, f);
}

/* ---- subscriptions ---- */

static void report_stuck(struct doctor *d, const char *name, const char *text) {
    struct doctor_finding f = {DOCTOR_WARNING, .text = text};
    f.advice = "Start its consumer, or look into that program's log. This shows where it ran last:";
    f.command = cmd_doctor_text("esdb-sub info -S %s %s", d->store, cmd_doctor_operand(name));
    f.loss = "if nobody needs it any more, remove it. Its waiting and parked events are then never delivered:";
    f.last_resort = cmd_doctor_text("esdb-sub remove -S %s %s", d->store, cmd_doctor_operand(name));
    cmd_doctor_report(d, f);
}

/* ESDB_END: an event is failing, and was reported. */
static int check_failing(struct doctor *d, const char *name, const esdb_subscription *s, struct esdb_error *err) {
    struct doctor_finding f = {.state = DOCTOR_WARNING};
    struct es_buffer command = {0};
    struct es_failing failing;
    const int rc = es_failing_find(s, &failing, err);
    if (rc != 0 || !failing.texts)
        return rc;

    const struct esdb_parked *p = &failing.event;
    es_failing_add_command(&command, d->path, s, p);
    f.text = cmd_doctor_text("%s is held up by position %llu (%s), which has failed at least %u times: %s", name,
                             (unsigned long long)p->position, cmd_doctor_string(p->stream_id), p->attempts,
                             cmd_doctor_string(p->reason));
    f.advice = "It is retried until it succeeds, so mend the cause. If it can never succeed, stop the consumer, park "
               "the event with this command, and start the consumer again:";
    f.command = cmd_doctor_string(cmd_buffer_text(&command));
    cmd_doctor_report(d, f);
    es_buffer_release(&command);
    free(failing.texts);
    return ESDB_END;
}

static int check_lag(struct doctor *d, const char *name, struct esdb_error *err) {
    struct esdb_subscription_info before, info;
    struct esdb_subscription_lag lag;
    esdb_subscription *s;
    int rc = esdb_subscription_open(d->db, fmt_text(name), 0, &s, err);
    if (rc != 0)
        return rc;
    rc = esdb_subscription_info(s, &before, err);
    if (rc == 0)
        rc = esdb_subscription_lag(s, 1, &lag, err);
    if (rc == 0)
        rc = esdb_subscription_look(s, err);
    if (rc == 0)
        rc = esdb_subscription_info(s, &info, err);
    if (rc == 0 && lag.events > 0 && lag.damage.code == 0)
        rc = check_failing(d, name, s, err);
    esdb_subscription_close(s);
    if (rc != 0 || lag.events == 0)
        return rc == ESDB_END ? 0 : rc;

    uint64_t waited = 0;
    if (lag.damage.code == 0 && (rc = find_wait(d, lag.position, info.created_us, &waited, err)) != 0)
        return rc;
    if (lag.damage.code == ESDB_ECORRUPT)
        cmd_doctor_failed(d, lag.damage.code, &lag.damage);
    else if (lag.damage.code != 0 && info.position == before.position)
        report_stuck(d, name, cmd_doctor_text("%s cannot go on: %s", name, lag.damage.text));
    else if (waited > d->max_wait_us)
        report_stuck(d, name, cmd_doctor_text("%s has an event that has waited for %s", name, cmd_doctor_age(waited)));
    return 0;
}

static int check_progress(struct doctor *d, const char *name, struct esdb_error *err) {
    bool is_stranded;
    const int rc = es_projection_is_stranded(d->db, fmt_text(name), &is_stranded, err);
    if (rc != 0 || !is_stranded)
        return rc != 0 ? rc : check_lag(d, name, err);
    struct doctor_finding f = {
        DOCTOR_WARNING,
        .advice = "If one of its streams was deleted by mistake, use esdb-stream undelete. " ES_REBUILD_ADVICE};
    f.text = cmd_doctor_text("the projection %s must be rebuilt, but older events were removed", name);
    cmd_doctor_report(d, f);
    return 0;
}

/* Versions up to 1.5 saved such a state after a warning. Its program is not recorded, so the user has to add that. */
static int check_beginning(struct doctor *d, const char *name, struct esdb_error *err) {
    bool began_late;
    const int rc = es_projection_began_late(d->db, fmt_text(name), &began_late, err);
    if (rc != 0 || !began_late)
        return rc;
    struct doctor_finding f = {.state = DOCTOR_WARNING};
    f.text = cmd_doctor_text("the projection %s was begun without events that had been removed from the log", name);
    f.advice = "To keep its state as it is, run it once with --no-snapshot. If the events are archived, rebuild it "
               "with this command, to which you add the options of its fold:";
    f.command = cmd_doctor_text("esdb-fold -S %s --name=%s --change", d->store, cmd_doctor_word(name));
    cmd_doctor_report(d, f);
    return 0;
}

static int check_subscription(struct doctor *d, const char *name, struct esdb_error *err) {
    int rc = check_progress(d, name, err);
    if (rc == 0)
        rc = check_beginning(d, name, err);
    return rc != 0 ? rc : es_check_renamed_types(d->db, fmt_text(name), false, note_former_name, d, err);
}

void cmd_doctor_subscriptions(struct doctor *d) {
    conclude(d, check_each(d, esdb_subscription_names, check_subscription), "subscription");
}

static int check_parked(struct doctor *d, const char *name, struct esdb_error *err) {
    struct doctor_finding f = {.state = DOCTOR_WARNING};
    struct esdb_parked_entry *parked;
    size_t count, marked = 0;
    int rc = esdb_parked_list(d->db, fmt_text(name), &parked, &count, err);
    if (rc != 0)
        return rc;
    for (size_t i = 0; i < count; i++)
        marked += parked[i].retry;
    free(parked);
    if (count == 0)
        return 0;

    f.text = cmd_doctor_text("%s has %s", name, cmd_doctor_count(count, "parked event"));
    if (marked == count) {
        f.advice = cmd_doctor_text(
            "All are marked for another delivery. Start the subscription's consumer if it is not running, "
            "with its handler as COMMAND: esdb-tail -S %s --name %s --once --exec -- COMMAND",
            d->store, cmd_doctor_word(name));
    } else {
        f.advice = "esdb-sub parked list says why its handler failed. When that is mended, deliver them again:";
        f.command = cmd_doctor_text("esdb-sub parked retry -S %s --every %s", d->store, cmd_doctor_operand(name));
    }
    cmd_doctor_report(d, f);
    return 0;
}

void cmd_doctor_parked(struct doctor *d) {
    check_each(d, esdb_subscription_names, check_parked);
    cmd_doctor_ok(d, "no event is parked");
}

/* ---- links ---- */

static void report_link(struct doctor *d, const char *name, struct doctor_finding f, const char *action) {
    f.text = cmd_doctor_text("%s %s", name, f.text);
    f.command = cmd_doctor_text("esdb-link %s -S %s %s", action, d->store, cmd_doctor_operand(name));
    cmd_doctor_report(d, f);
}

static int check_link(struct doctor *d, const char *name, struct esdb_error *err) {
    struct esdb_link_info info;
    struct es_link_lag lag = {0};
    uint64_t waited = 0;
    esdb_link *l;
    int rc = esdb_link_open(d->db, fmt_text(name), &l, err);
    if (rc != 0)
        return rc;
    esdb_link_info(l, &info);
    if (info.state != ESDB_LINK_STOPPED)
        rc = es_link_lag_up_to(l, 1, &lag, err);
    esdb_link_close(l);

    if (rc == 0 && lag.events > 0)
        rc = find_wait(d, lag.epoch_us != 0 ? lag.position : info.position, info.created_us, &waited, err);
    if (waited > d->max_wait_us) {
        struct doctor_finding f = {DOCTOR_WARNING,
                                   .advice = "Start its runner (esdb-link@.service), or catch up once:"};
        f.text = cmd_doctor_text("has an event that has waited for %s", cmd_doctor_age(waited));
        report_link(d, name, f, "run --once");
    }
    if (info.state == ESDB_LINK_STOPPED)
        report_link(d, name, (struct doctor_finding){DOCTOR_NOTE, "was stopped", .advice = "To start it again:"},
                    "start");
    if (info.skipped > 0) {
        struct doctor_finding f = {DOCTOR_NOTE, .advice = "This shows why:"};
        f.text = cmd_doctor_text("has skipped %s", cmd_doctor_count(info.skipped, "event"));
        report_link(d, name, f, "info --skipped");
    }
    return rc != 0 ? rc : es_check_renamed_types(d->db, fmt_text(name), true, note_former_name, d, err);
}

void cmd_doctor_links(struct doctor *d) {
    conclude(d, check_each(d, esdb_link_names, check_link), "link");
}
