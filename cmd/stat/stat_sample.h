/* stat_sample.h: what esdb-stat measures, and the ways to print it. */
#ifndef CMD_STAT_SAMPLE_H
#define CMD_STAT_SAMPLE_H

#include "cmd/common/cmd.h"
#include "libcore/ops/store_figures.h"

struct stat_subscription {
    esdb_subscription *handle; /* owned */
    struct esdb_subscription_info info;
    struct esdb_subscription_lag lag;
    uint64_t lag_us; /* age of the oldest event that it has not handled */
    size_t parked;
};

/* A store at one moment. */
struct stat_sample {
    esdb *db; /* owned */
    uint64_t epoch_us, monotonic_ms;
    struct es_store_figures figures;
    bool has_subscriptions;                  /* they were requested */
    struct stat_subscription *subscriptions; /* owned */
    size_t subscription_count;
};

/* Opens the store and measures it. Returns 0, or an exit status after a message. Release *s in both cases. */
int cmd_stat_take(struct stat_sample *s, bool with_subscriptions);
void cmd_stat_release(struct stat_sample *s);

/* ---- stat_summary.c ---- */

void cmd_stat_page(struct cmd_out *out, const struct stat_sample *s);
void cmd_stat_json(const struct stat_sample *s);

/* A row for each sample of a series, with titles before the first. */
void cmd_stat_row(struct cmd_out *out, const struct stat_sample *s);

void cmd_stat_memory_page(struct cmd_out *out, const struct esdb_memory *m,
                          const struct esdb_memory_settings *settings);
void cmd_stat_memory_json(const struct esdb_memory *m, const struct esdb_memory_settings *settings);
void cmd_stat_memory_row(struct cmd_out *out, const struct esdb_memory *m);

/* ---- stat_prometheus.c ---- */

/* Print metrics, or replace the file at `path` (NULL: none) with them atomically. Return 0, or an exit status after a
 * message. */
int cmd_stat_prometheus(const char *path, const struct stat_sample *s);
int cmd_stat_memory_prometheus(const char *path, const struct esdb_memory *m, const char *cgroup);

#endif
