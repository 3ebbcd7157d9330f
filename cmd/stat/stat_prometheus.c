/* stat_prometheus.c: a sample as metrics for Prometheus. See stat_sample.h. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/process/served.h"
#include "cmd/stat/stat_sample.h"
#include "libcore/base/prometheus.h"
#include "libcore/os/calls.h"
#include "libcore/os/replace.h"

/* ---- the destination ---- */

/* The temporary name does not end in .prom, so that node_exporter never reads half a file. */
static int replace_file(const char *path, const char *at, size_t len) {
    char temporary[PATH_MAX + 32];
    unsigned chance; /* processes in different containers can have the same id */
    struct stat st;

    if (lstat(path, &st) == 0 && !S_ISREG(st.st_mode)) {
        cmd_message("%s: not a regular file", path);
        return 2;
    }
    int rc = es_random(&chance, sizeof chance);
    if (rc == 0) {
        snprintf(temporary, sizeof temporary, "%s.%08x.tmp", path, chance);
        int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
        rc = fd < 0 ? -errno : es_replace_by_text(fd, temporary, path, (struct esdb_text){at, len}, 0);
    }
    if (rc < 0)
        cmd_message("%s: %s", path, strerror(-rc));
    return esdb_exit_status(rc);
}

/* All samples have the label: node_exporter refuses equal samples in two files. */
static struct es_metrics labelled(struct es_buffer *text, const char *label, const char *value) {
    return (struct es_metrics){.out = text, .common = {label, fmt_text(value)}, .in_millionths = true};
}

static int deliver(struct es_buffer *text, const char *path) {
    int status = 0;

    if (es_buffer_check(text) != 0)
        status = cmd_report(-ENOMEM, NULL);
    else if (path)
        status = replace_file(path, text->chars, text->len);
    else
        cmd_out_add(cmd_stdout(), text->chars, text->len);
    es_buffer_release(text);
    return status;
}

/* ---- the metrics ---- */

static void put_subscriptions(struct es_metrics *m, const struct stat_sample *s) {
    static const char *const kinds[][2] = {
        {"subscription_lag_events", "Matching events that were not handled yet."},
        {"subscription_lag_seconds", "The age of the oldest of them."},
        {"subscription_parked_events", "Events that are parked."},
        {"subscription_held", "1 if a process is running it."},
        {"subscription_delivered_total", "Events that were delivered."},
        {"subscription_retried_total", "Deliveries that were repeated."},
        {"subscription_dropped_total", "Events that were dropped from a full queue."},
    };

    for (size_t k = 0; k < sizeof kinds / sizeof *kinds && s->subscription_count > 0; k++) {
        es_metrics_begin(m, kinds[k][0], kinds[k][1]);
        for (size_t i = 0; i < s->subscription_count; i++) {
            const struct stat_subscription *sub = &s->subscriptions[i];
            const struct esdb_subscription_counts *n = &sub->info.counts;
            const uint64_t values[] = {sub->lag.events, sub->lag_us, sub->parked, sub->info.held,
                                       n->delivered,    n->retried,  n->dropped};

            _Static_assert(sizeof values / sizeof *values == sizeof kinds / sizeof *kinds, "a value for each metric");
            es_metrics_sample(m, "subscription", sub->info.name, values[k]);
        }
    }
}

int cmd_stat_prometheus(const char *path, const struct stat_sample *s) {
    const char *label = cmd_store_label(s->db);
    bool is_own = strcmp(label, esdb_path(s->db)) == 0; /* otherwise a client's address */
    char absolute[PATH_MAX];
    struct es_buffer text = {0};
    struct es_metrics m = labelled(&text, "store", is_own && realpath(label, absolute) ? absolute : label);

    if (cmd_client_variable("ROUTE")) /* /metrics has the store's figures already, and needs no label */
        m.common.name = NULL;
    else
        es_metrics_put_store(&m, &s->figures);
    put_subscriptions(&m, s);
    return deliver(&text, path);
}

int cmd_stat_memory_prometheus(const char *path, const struct esdb_memory *memory, const char *cgroup) {
    struct es_buffer text = {0};
    struct es_metrics m = labelled(&text, "cgroup", cgroup ? cgroup : "self");

    es_metrics_put_memory(&m, memory);
    return deliver(&text, path);
}
