/* doctor_consumers.c: whether subscriptions and links keep up, and what they hold back. */
#include <stdlib.h>

#include "cmd/doctor/doctor.h"
#include "libcore/link/link_lag.h"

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

/* An event that is older than its consumer has waited only since that was created. */
static uint64_t waited_us(uint64_t event_us, uint64_t created_us) {
    return cmd_doctor_since(event_us > created_us ? event_us : created_us);
}

static void conclude(struct doctor *d, size_t count, const char *noun) {
    if (count == 0)
        cmd_doctor_ok(d, "there are none");
    else
        cmd_doctor_ok(d, cmd_doctor_text("%s; no event has waited for more than %s", cmd_doctor_count(count, noun),
                                         cmd_doctor_age(d->max_wait_us)));
}

/* ---- subscriptions ---- */

static void report_stuck(struct doctor *d, const char *name, const char *text) {
    struct doctor_finding f = {DOCTOR_WARNING, .text = text};
    f.advice = "Start its consumer, or look into that program's log. This shows where it ran last:";
    f.command = cmd_doctor_text("esdb-sub info -S %s %s", d->store, cmd_doctor_operand(name));
    f.loss = "if nobody needs it any more, remove it. Its waiting events are then never delivered:";
    f.last_resort = cmd_doctor_text("esdb-sub remove -S %s %s", d->store, cmd_doctor_operand(name));
    cmd_doctor_report(d, f);
}

static int check_subscription(struct doctor *d, const char *name, struct esdb_error *err) {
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
    esdb_subscription_close(s);
    if (rc != 0 || lag.events == 0)
        return rc;

    const uint64_t waited = waited_us(lag.epoch_us, info.created_us);
    if (lag.damage.code == ESDB_ECORRUPT)
        cmd_doctor_failed(d, lag.damage.code, &lag.damage);
    else if (lag.damage.code != 0 && info.position == before.position)
        report_stuck(d, name, cmd_doctor_text("%s cannot go on: %s", name, lag.damage.text));
    else if (lag.damage.code == 0 && waited > d->max_wait_us)
        report_stuck(d, name, cmd_doctor_text("%s has an event that has waited for %s", name, cmd_doctor_age(waited)));
    return 0;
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
    uint64_t events = 0, epoch_us = 0;
    esdb_link *l;
    int rc = esdb_link_open(d->db, fmt_text(name), &l, err);
    if (rc != 0)
        return rc;
    esdb_link_info(l, &info);
    if (info.state != ESDB_LINK_STOPPED)
        rc = es_link_lag_up_to(l, 1, &events, &epoch_us, err);
    esdb_link_close(l);

    const uint64_t waited = events > 0 ? waited_us(epoch_us, info.created_us) : 0;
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
    return rc;
}

void cmd_doctor_links(struct doctor *d) {
    conclude(d, check_each(d, esdb_link_names, check_link), "link");
}

/* ---- retention ---- */

/* Holding events back is what snapshots and subscriptions are meant to do, so this is only a note. */
static void report_held(struct doctor *d, const esdb_plan *plan, enum esdb_held reason) {
    const struct esdb_cut *largest = NULL;
    size_t count, streams = 0;
    const struct esdb_cut *cuts = esdb_plan_cuts(plan, &count);
    for (size_t i = 0; i < count; i++) {
        if (cuts[i].held != reason)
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

void cmd_doctor_retention(struct doctor *d) {
    struct esdb_retention policies;
    struct esdb_error err = {0};
    esdb_plan *plan;
    esdb_retention_init(&policies);
    const int rc = esdb_plan_make(d->db, &policies, &plan, &err);
    if (rc != 0) {
        cmd_doctor_failed(d, rc, &err);
        return;
    }
    report_held(d, plan, ESDB_HELD_BY_SUBSCRIPTION);
    report_held(d, plan, ESDB_HELD_BY_SNAPSHOT);
    esdb_plan_close(plan);
    cmd_doctor_ok(d, "nothing holds expired events back");
}
