/* tail_lease.c: ends the delivery in time if the lease of its subscription cannot be renewed (subscription/lease_keeper.h), or if the process
 * was suspended for too long. A timer first stops the delivery, as SIGTERM does; a process that is still blocked in printing
 * shortly before the lease ends is terminated by _exit().
 *
 * A lease also runs out when the cluster merely has no leader for a while. A follower then stops in the same way, but waits for the
 * cluster, saves its checkpoint, and begins again there. */
#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "cmd/process/served.h"
#include "cmd/tail/tail.h"
#include "libcore/base/error.h"
#include "libcore/subscription/lease_keeper.h"

static struct es_lease_keeper keeper;
static timer_t timer;
static bool is_kept;
static bool may_begin_again;
static atomic_bool prints; /* events may be on their way to standard output */
static char last_words[400];

static void exit_if_too_late_to_print(void) {
    if (prints && es_boottime_ms() >= keeper.hard_ms) {
        (void)!write(STDERR_FILENO, last_words, strlen(last_words));
        _exit(ES_EXIT_UNAVAILABLE);
    }
}

/* Leaves a signal from the user in place, whenever it comes. */
static bool replace_stop_signal(sig_atomic_t from, sig_atomic_t to) {
    return atomic_compare_exchange_strong(&cmd_stopped, &from, to);
}

static void on_alarm(int signal) {
    int kept = errno;

    if (keeper.is_taken || es_boottime_ms() >= keeper.soft_ms) {
        keeper.is_over = true;
        replace_stop_signal(0, signal);
    }
    exit_if_too_late_to_print();
    errno = kept;
}

static struct timespec timespec_of(uint64_t ms) {
    return (struct timespec){(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
}

static void set_alarm(void) {
    uint64_t soft_ms = keeper.soft_ms;
    struct itimerspec when = {.it_value = timespec_of(soft_ms), .it_interval = timespec_of(keeper.hard_ms - soft_ms)};

    if (keeper.is_taken)
        kill(getpid(), SIGALRM); /* only the thread that delivers takes signals */
    else
        timer_settime(timer, TIMER_ABSTIME, &when, NULL);
}

int cmd_lease_keep(void *tail, const esdb_subscription *held, struct esdb_error *err) {
    const struct tail *t = tail;

    snprintf(last_words, sizeof last_words, "esdb-tail: %.300s: the lease could not be renewed\n", t->name);
    /* --lease is a time-out that the user chose. A limit and the answers on standard input belong to one delivery. */
    may_begin_again = cmd_tail_follows(t) && !cmd_has("lease") && t->o.limit == 0 && !t->acks_by_stdin && !t->pull;
    prints = !t->executes && !may_begin_again;
    keeper = (struct es_lease_keeper){.changed = set_alarm, .soft_ms = UINT64_MAX, .hard_ms = UINT64_MAX};
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
    if (timer_create(CLOCK_BOOTTIME, &(struct sigevent){.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGALRM}, &timer))
        return es_fail(err, -errno, "cannot keep a lease");

    int rc = es_lease_keeper_start(&keeper, held, err);

    is_kept = rc == 0;
    if (!is_kept)
        timer_delete(timer);
    return rc;
}

uint64_t cmd_lease_until(void) {
    if (!is_kept)
        return UINT64_MAX;

    uint64_t now = es_boottime_ms(), hard_ms = keeper.hard_ms;

    return es_monotonic_ms() + (keeper.is_taken || hard_ms <= now ? 0 : hard_ms - now);
}

void cmd_lease_note_output(bool is_pending) {
    if (!may_begin_again)
        return;
    prints = is_pending;
    if (keeper.is_over)
        exit_if_too_late_to_print();
}

bool cmd_lease_has_lapsed(void) {
    return may_begin_again && cmd_stopped == SIGALRM && !keeper.is_taken;
}

static void stop_keeping(void) {
    es_lease_keeper_stop(&keeper);
    is_kept = false;
}

bool cmd_lease_begin_again(const struct tail *t, struct es_follower *f) {
    stop_keeping();
    timer_delete(timer);
    if (!replace_stop_signal(SIGALRM, 0))
        return false;
    if (!cmd_client_variable("MAY_MOVE")) { /* otherwise another node may serve the client sooner */
        cmd_message("%s: the lease has run out; continuing when the cluster is available", t->name);
        es_follower_retry_saving(f);
    }
    if (cmd_is_served()) /* its client connects again */
        cmd_served_decline("the lease has run out");
    return true;
}

int cmd_lease_end(const struct tail *t, int status) {
    if (!is_kept)
        return status;
    stop_keeping();
    if (!keeper.is_over) {
        timer_delete(timer);
        return status;
    }

    /* The timer stays set, because the attempt to release the lease could outlast the lease. */
    if (status == ES_EXIT_UNAVAILABLE)
        return status;
    cmd_message("%s: %s", t->name,
                keeper.is_taken ? "was taken over" : "the lease could not be renewed: another host may take it over");
    last_words[0] = '\0';
    if (keeper.why.code != 0)
        cmd_message("%s", keeper.why.text);
    return ES_EXIT_UNAVAILABLE;
}

/* ---- from one run of a client to its next ---- */

void cmd_lease_send_claim(esdb_subscription *held) {
    struct esdb_subscription_info info;
    char text[TAIL_CLAIM_ROOM];

    if (!cmd_is_served() || !is_kept || esdb_subscription_info(held, &info, NULL) != 0)
        return;
    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64, info.epoch, info.since_us);
    cmd_served_send(RUN_CLAIM, fmt_text(text));
}

struct es_claim cmd_lease_given_up(void) {
    const char *text = cmd_is_served() ? cmd_client_variable("CLAIM") : NULL;
    struct es_claim claim = {0};
    char *rest;

    if (text) {
        claim.epoch = strtoull(text, &rest, 10);
        claim.since_us = strtoull(rest, NULL, 10);
    }
    return claim;
}
