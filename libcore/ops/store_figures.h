/* store_figures.h: what is known of a store without reading its events, and its metrics: for esdb-stat and for /metrics. */
#ifndef ES_OPS_STORE_FIGURES_H
#define ES_OPS_STORE_FIGURES_H

#include "libcore/base/prometheus.h"
#include "libcore/esdb.h"

struct es_store_figures {
    struct esdb_stat stat;
    uint64_t quarantine_files, quarantine_events;
    enum { ES_STANDALONE, ES_DAEMON_ANSWERS, ES_DAEMON_SILENT } replication;
};

/* Waits up to a second for the daemon of a replicated store. */
int es_store_figures_take(esdb *db, struct es_store_figures *out, struct esdb_error *err);

/* These need m->in_millionths. */
void es_metrics_put_store(struct es_metrics *m, const struct es_store_figures *f);
void es_metrics_put_memory(struct es_metrics *m, const struct esdb_memory *memory);

#endif
