/* store_clock.c: see store_clock.h. */
#include "libcore/append/store_clock.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/append/remote.h"
#include "libcore/base/error.h"
#include "libcore/log/read_horizon.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"

#define ANSWER_MS 250    /* for a caller that does not wait */
#define ELECTION_MS 2000 /* for one that does */
#define AGAIN_MS 20
#define REMIND_MS 3600000u

/* ---- the leader's clock ---- */

/* Sets c->ahead_us. A time between the question and its answer is that of this machine's clock. */
static int ask_time(esdb *db, struct es_store_clock *c) {
    char *answer;
    uint64_t before_us = es_clock_us();
    int rc = esdb_cluster_ask(db, ES_CLOCK_QUESTION, &answer, NULL);
    if (rc < 0)
        return rc;
    uint64_t after_us = es_clock_us(), told_us = strtoull(answer, NULL, 10);
    free(answer);
    if (told_us < before_us || told_us > after_us)
        c->ahead_us = (int64_t)(told_us - after_us);
    return 0;
}

/* Returns whether the leader's time is known. A daemon that is not running is not waited for. */
static bool ask_daemon(esdb *db, struct es_store_clock *c, bool waits) {
    int usual_ms = db->lock_timeout_ms, rc;
    uint64_t deadline = es_monotonic_ms() + (waits ? ELECTION_MS : 0);
    if (db->daemon < 0) {
        int fd = es_connect_local(db->dir, ES_SOCKET);
        if (fd < 0)
            return false;
        db->daemon = fd;
    }
    db->lock_timeout_ms = waits ? ELECTION_MS : ANSWER_MS;
    while ((rc = ask_time(db, c)) == ESDB_EUNAVAILABLE && es_monotonic_ms() < deadline)
        es_sleep_ms(AGAIN_MS);
    db->lock_timeout_ms = usual_ms;
    return rc == 0;
}

void es_store_clock_read(struct es_store_clock *c, esdb *db, bool waits) {
    struct es_horizon visible;
    if (c->was_read)
        return;
    c->was_read = true;
    c->is_unknown = db->settings.replicated && !ask_daemon(db, c, waits);
    if (c->is_unknown && es_horizon(db, &visible, NULL) == 0)
        c->newest_us = visible.last_epoch_us;
}

uint64_t es_store_clock_guess(const struct es_store_clock *c) {
    return es_clock_us() + (uint64_t)c->ahead_us;
}

uint64_t es_store_clock_reached(const struct es_store_clock *c) {
    uint64_t now_us = es_store_clock_guess(c);
    return c->is_unknown && c->newest_us < now_us ? c->newest_us + 1 : now_us;
}

uint64_t es_store_now_for_ages(esdb *db) {
    struct es_store_clock c = {0};
    es_store_clock_read(&c, db, true);
    if (c.is_unknown)
        es_warn(ES_WARN_CLOCK, "%s: cannot read the leader's clock, so ages are counted up to the newest event",
                db->path);
    return es_store_clock_reached(&c);
}

/* ---- a store whose time is ahead ---- */

const char *es_clock_difference_text(uint64_t us, char out[ES_CLOCK_TEXT_SIZE]) {
    static const struct {
        const char *name;
        double seconds;
    } units[] = {{"days", 86400}, {"hours", 3600}, {"minutes", 60}};
    double seconds = (double)us / 1e6;
    char number[16];
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (seconds >= 2 * units[i].seconds) {
            es_print_fixed(number, sizeof number, seconds / units[i].seconds, 0);
            snprintf(out, ES_CLOCK_TEXT_SIZE, "%s %s", number, units[i].name);
            return out;
        }
    es_print_fixed(number, sizeof number, seconds, 1);
    snprintf(out, ES_CLOCK_TEXT_SIZE, "%s seconds", number);
    return out;
}

bool es_store_time_is_ahead(uint64_t epoch_us, char warning[ES_CLOCK_TEXT_SIZE]) {
    char difference[ES_CLOCK_TEXT_SIZE];
    uint64_t now_us = es_clock_us();
    if (epoch_us <= now_us + ES_CLOCK_FAR_US)
        return false;
    snprintf(warning, ES_CLOCK_TEXT_SIZE,
             "the store's time is %.40s ahead of the clock; times never decrease, so new events are that far "
             "ahead too",
             es_clock_difference_text(epoch_us - now_us, difference));
    return true;
}

void es_store_time_check(const esdb *db, uint64_t epoch_us) {
    static _Atomic uint64_t quiet_until_ms;
    char warning[ES_CLOCK_TEXT_SIZE];
    uint64_t until_ms = quiet_until_ms;
    if (until_ms != 0 && es_coarse_ms() < until_ms)
        return;
    if (es_store_time_is_ahead(epoch_us, warning) &&
        atomic_compare_exchange_strong(&quiet_until_ms, &until_ms, es_coarse_ms() + REMIND_MS))
        es_warn(ES_WARN_CLOCK, "%s (%s)", warning, db->path);
}
