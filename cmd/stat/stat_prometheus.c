/* stat_prometheus.c: the text format of Prometheus, version 0.0.4. Metrics that esdb-httpd has too have the same names.
 * See stat_sample.h. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/stat/stat_sample.h"
#include "format/text/utf8.h"

struct metrics {
    FILE *text;
    char *at; /* owned; the text once it is closed */
    size_t len;
    const char *label; /* that all samples have; node_exporter refuses equal samples in two files */
    struct esdb_text value;
    const char *name; /* of the current metric */
};

/* ---- the format ---- */

static void put_label(FILE *f, const char *label, struct esdb_text value) {
    fprintf(f, "%s=\"", label);
    for (const char *at = value.at, *end = at + value.len; at < end;) {
        int n = (unsigned char)*at < 0x80 ? 1 : fmt_utf8_sequence(at, end);

        if (*at == '"' || *at == '\\' || *at == '\n')
            fprintf(f, "\\%c", *at == '\n' ? 'n' : *at);
        else if (n > 0)
            fwrite(at, 1, (size_t)n, f);
        else
            fprintf(f, "%%%02X", (unsigned char)*at);
        at += n > 0 ? n : 1;
    }
    fputc('"', f);
}

static void begin_metric(struct metrics *m, const char *name, const char *help) {
    m->name = name;
    fprintf(m->text, "# HELP esdb_%s %s\n# TYPE esdb_%s %s\n", name, help, name,
            strstr(name, "_total") ? "counter" : "gauge");
}

/* A value of a metric of seconds or of a ratio is given in millionths. */
static void put_sample(struct metrics *m, const struct stat_subscription *sub, uint64_t value) {
    fprintf(m->text, "esdb_%s{", m->name);
    put_label(m->text, m->label, m->value);
    if (sub) {
        fputc(',', m->text);
        put_label(m->text, "subscription", sub->info.name);
    }
    if (strstr(m->name, "_seconds") || strstr(m->name, "_ratio"))
        fprintf(m->text, "} %" PRIu64 ".%06" PRIu64 "\n", value / 1000000, value % 1000000);
    else
        fprintf(m->text, "} %" PRIu64 "\n", value);
}

static void put_metric(struct metrics *m, const char *name, const char *help, uint64_t value) {
    begin_metric(m, name, help);
    put_sample(m, NULL, value);
}

/* ---- the destination ---- */

static int write_new(const char *path, const char *at, size_t len) {
    FILE *f = fopen(path, "wxe");
    int failure;

    if (!f)
        return errno;
    failure = fwrite(at, 1, len, f) == len ? 0 : errno;
    return fclose(f) != 0 && failure == 0 ? errno : failure;
}

/* The temporary name does not end in .prom, so that node_exporter never reads half a file. */
static int replace_file(const char *path, const char *at, size_t len) {
    char temporary[PATH_MAX + 32];
    struct stat st;
    int failure;

    if (lstat(path, &st) == 0 && !S_ISREG(st.st_mode)) {
        cmd_message("%s: not a regular file", path);
        return 2;
    }
    snprintf(temporary, sizeof temporary, "%s.%ld.tmp", path, (long)getpid());
    unlink(temporary); /* left by a process that had this id */
    if ((failure = write_new(temporary, at, len)) == 0 && rename(temporary, path) != 0)
        failure = errno;
    if (failure == 0)
        return 0;
    unlink(temporary);
    cmd_message("%s: %s", path, strerror(failure));
    return esdb_exit_status(-failure);
}

static bool open_metrics(struct metrics *m, const char *label, const char *value) {
    *m = (struct metrics){.label = label, .value = fmt_text(value)};
    return (m->text = open_memstream(&m->at, &m->len)) != NULL;
}

static int deliver(struct metrics *m, const char *path) {
    int status = 0;

    if (!m->text || fclose(m->text) != 0)
        status = cmd_report(-ENOMEM, NULL);
    else if (path)
        status = replace_file(path, m->at, m->len);
    else
        cmd_out_add(cmd_stdout(), m->at, m->len);
    free(m->at);
    return status;
}

/* ---- the metrics ---- */

static void put_store(struct metrics *m, const struct stat_sample *s) {
    put_metric(m, "end_position", "The position of the next event.", s->stat.end_position);
    put_metric(m, "last_event_timestamp_seconds", "The time of the newest event.", s->stat.last_epoch_us);
    put_metric(m, "log_bytes", "Disk space of the log.", s->stat.log_size);
    put_metric(m, "log_used_bytes", "The part of it that holds frames.", s->stat.log_used);
    put_metric(m, "index_bytes", "Disk space of indexes and tables.", s->stat.index_size + s->stat.table_size);
    put_metric(m, "segments", "Files of the log.", s->stat.segments);
    put_metric(m, "poisoned", "1 if appends are refused after an I/O error.", s->stat.poisoned);
    put_metric(m, "quarantine_files", "Files with bytes that recovery has set aside.", s->quarantine_files);
    if (s->replication != STAT_STANDALONE)
        put_metric(m, "daemon_up", "1 if esdb-raftd answers.", s->replication == STAT_DAEMON_ANSWERS);
}

static void put_subscriptions(struct metrics *m, const struct stat_sample *s) {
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
        begin_metric(m, kinds[k][0], kinds[k][1]);
        for (size_t i = 0; i < s->subscription_count; i++) {
            const struct stat_subscription *sub = &s->subscriptions[i];
            const struct esdb_subscription_counts *n = &sub->info.counts;
            const uint64_t values[] = {sub->lag.events, sub->lag_us, sub->parked, sub->info.held,
                                       n->delivered,    n->retried,  n->dropped};

            _Static_assert(sizeof values / sizeof *values == sizeof kinds / sizeof *kinds, "a value for each metric");
            put_sample(m, sub, values[k]);
        }
    }
}

int cmd_stat_prometheus(const char *path, const struct stat_sample *s) {
    const char *label = cmd_store_label(s->db);
    bool is_own = strcmp(label, esdb_path(s->db)) == 0; /* otherwise a client's address */
    char absolute[PATH_MAX];
    struct metrics m;

    if (open_metrics(&m, "store", is_own && realpath(label, absolute) ? absolute : label)) {
        put_store(&m, s);
        put_subscriptions(&m, s);
    }
    return deliver(&m, path);
}

int cmd_stat_memory_prometheus(const char *path, const struct esdb_memory *memory, const char *cgroup) {
    struct metrics m;

    if (open_metrics(&m, "cgroup", cgroup ? cgroup : "self")) {
        put_metric(&m, "memory_pressure_level", "Memory pressure: 0 normal, 1 elevated, 2 critical.", memory->level);
        put_metric(&m, "memory_used_bytes", "Memory in use, without inactive page cache.", memory->used);
        put_metric(&m, "memory_limit_bytes", "Its limit; 0 if unknown.", memory->limit);
        put_metric(&m, "memory_stall_ratio", "Share of the last 10 s in which tasks waited for memory.",
                   (uint64_t)memory->stall_some * 100);
    }
    return deliver(&m, path);
}
