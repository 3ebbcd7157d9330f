/* stat_sample.c: measures a store. See stat_sample.h. */
#include "cmd/stat/stat_sample.h"

#include <stdlib.h>

static int open_subscriptions(struct stat_sample *s, struct esdb_error *err) {
    struct esdb_text *names;
    size_t count;
    int rc = esdb_subscription_names(s->db, &names, &count, err);

    if (rc != 0)
        return rc;
    s->subscriptions = cmd_alloc((count + 1) * sizeof *s->subscriptions);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        rc = esdb_subscription_open(s->db, names[i], 0, &s->subscriptions[s->subscription_count].handle, err);
        s->subscription_count += rc == 0;
        if (rc == ESDB_ENOTFOUND) { /* it was removed meanwhile */
            *err = (struct esdb_error){0};
            rc = 0;
        }
    }
    free(names);
    return rc;
}

static void close_subscriptions(struct stat_sample *s) {
    for (size_t i = 0; i < s->subscription_count; i++)
        esdb_subscription_close(s->subscriptions[i].handle);
    s->subscription_count = 0;
}

static int describe(const struct stat_sample *s, struct stat_subscription *sub, struct esdb_error *err) {
    struct esdb_parked_entry *parked = NULL;
    int rc = esdb_subscription_info(sub->handle, &sub->info, err);

    if (rc == 0)
        rc = esdb_parked_list(s->db, sub->info.name, &parked, &sub->parked, err);
    free(parked);
    if (sub->lag.epoch_us > 0 && s->epoch_us > sub->lag.epoch_us)
        sub->lag_us = s->epoch_us - sub->lag.epoch_us;
    if (rc == 0 && sub->lag.damage.code != 0) /* the other figures are still worth having */
        es_warn(ES_WARN_SKIPPED_EVENTS, "%.*s: its lag may be greater: %s", (int)sub->info.name.len, sub->info.name.at,
                sub->lag.damage.text);
    return rc;
}

static int measure_subscriptions(struct stat_sample *s, struct esdb_error *err) {
    int rc = open_subscriptions(s, err);
    esdb_subscription **handles = cmd_alloc((s->subscription_count + 1) * sizeof(esdb_subscription *));
    struct esdb_subscription_lag *lags = cmd_alloc((s->subscription_count + 1) * sizeof *lags);

    for (size_t i = 0; i < s->subscription_count; i++)
        handles[i] = s->subscriptions[i].handle;
    if (rc == 0)
        rc = esdb_subscription_lags(handles, s->subscription_count, lags, err);
    for (size_t i = 0; rc == 0 && i < s->subscription_count; i++) {
        s->subscriptions[i].lag = lags[i];
        rc = describe(s, &s->subscriptions[i], err);
    }
    if (rc != 0)
        close_subscriptions(s);
    free(handles);
    free(lags);
    return rc;
}

int cmd_stat_take(struct stat_sample *s, bool with_subscriptions) {
    struct esdb_error err = {0};
    int rc;

    *s = (struct stat_sample){
        .epoch_us = es_clock_us(), .monotonic_ms = es_monotonic_ms(), .has_subscriptions = with_subscriptions};
    if ((rc = cmd_open_store(ESDB_READ, &s->db)) != 0)
        return rc;
    rc = es_store_figures_take(s->db, &s->figures, &err);
    if (rc == 0 && with_subscriptions)
        rc = measure_subscriptions(s, &err);
    return cmd_report(rc, &err);
}

void cmd_stat_release(struct stat_sample *s) {
    close_subscriptions(s);
    free(s->subscriptions);
    esdb_close(s->db);
}
