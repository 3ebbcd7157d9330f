/* store_figures.c: see store_figures.h. */
#include "libcore/ops/store_figures.h"

#include <stdlib.h>

#include "libcore/files/handle.h"

#define DAEMON_TIMEOUT_MS 1000

static int add_quarantined(void *context, const struct esdb_quarantined *q) {
    struct es_store_figures *f = context;

    f->quarantine_files++;
    f->quarantine_events += q->events;
    return 0;
}

static void find_replication(esdb *db, struct es_store_figures *f) {
    int timeout_ms = db->lock_timeout_ms, rc;
    char *answer = NULL;

    esdb_set_lock_timeout(db, DAEMON_TIMEOUT_MS);
    rc = esdb_cluster_ask(db, "leader", &answer, NULL);
    esdb_set_lock_timeout(db, timeout_ms);
    free(answer);
    if (rc != ESDB_EUSAGE)
        f->replication = rc == 0 ? ES_DAEMON_ANSWERS : ES_DAEMON_SILENT;
}

int es_store_figures_take(esdb *db, struct es_store_figures *out, struct esdb_error *err) {
    struct es_store_figures f = {0};
    int rc = esdb_stat(db, &f.stat, err);

    if (rc == 0)
        rc = esdb_quarantine_list(db, add_quarantined, &f, err);
    if (rc != 0)
        return rc;
    find_replication(db, &f);
    *out = f;
    return 0;
}

void es_metrics_put_store(struct es_metrics *m, const struct es_store_figures *f) {
    es_metrics_put(m, "end_position", "The position of the next event.", f->stat.end_position);
    es_metrics_put(m, "last_event_timestamp_seconds", "The time of the newest event.", f->stat.last_epoch_us);
    es_metrics_put(m, "log_bytes", "Disk space of the log.", f->stat.log_size);
    es_metrics_put(m, "log_used_bytes", "The part of it that holds frames.", f->stat.log_used);
    es_metrics_put(m, "index_bytes", "Disk space of indexes and tables.", f->stat.index_size + f->stat.table_size);
    es_metrics_put(m, "segments", "Files of the log.", f->stat.segments);
    es_metrics_put(m, "poisoned", "1 if appends are refused after an I/O error.", f->stat.poisoned);
    es_metrics_put(m, "quarantine_files", "Files with bytes that recovery has set aside.", f->quarantine_files);
    if (f->replication != ES_STANDALONE)
        es_metrics_put(m, "daemon_up", "1 if esdb-raftd answers.", f->replication == ES_DAEMON_ANSWERS);
}

void es_metrics_put_memory(struct es_metrics *m, const struct esdb_memory *memory) {
    es_metrics_put(m, "memory_pressure_level", "Memory pressure: 0 normal, 1 elevated, 2 critical.", memory->level);
    es_metrics_put(m, "memory_used_bytes", "Memory in use, without inactive page cache.", memory->used);
    es_metrics_put(m, "memory_limit_bytes", "Its limit; 0 if unknown.", memory->limit);
    es_metrics_put(m, "memory_stall_ratio", "Share of the last 10 s in which tasks waited for memory.",
                   (uint64_t)memory->stall_some * 100);
}
