/* store_figures.h: what is known of a store without reading its events, and its metrics: for esdb-stat and for /metrics. */
#ifndef ES_OPS_STORE_FIGURES_H
#define ES_OPS_STORE_FIGURES_H

#include "libcore/base/prometheus.h"
#include "libcore/esdb.h"

#define ES_BACKUPS_MAX 16 /* of more, the oldest are shown */

struct es_backup_figures {
    char name[16], text[128]; /* "ordinary" or "follow-HASH"; all of this in words */
    bool is_continuous;
    bool lacks_archives; /* outside the store; no other backup has their events, and the user has not accepted that */
    uint64_t success_us, age_us; /* it has all that was committed then; 0: never */
    uint64_t lag;                /* positions that it lacks */
};

struct es_store_figures {
    struct esdb_stat stat;
    struct esdb_error log_fault; /* of es_check_log_files(); unless its code is 0, the figures may count lost events */
    uint64_t quarantine_files, quarantine_events;
    enum { ES_STANDALONE, ES_DAEMON_ANSWERS, ES_DAEMON_SILENT } replication;
    bool is_up_to_date; /* by es_own_node_up_to_date(); otherwise every lag may be greater than it seems */
    struct es_backup_figures backups[ES_BACKUPS_MAX + 1]; /* oldest first */
    size_t backup_count;
    struct esdb_error uncovered; /* says which archives those backups lack */
    /* Records that are not valid here, as after a move. Only their names and times are known. */
    struct es_backup_figures inherited[ES_BACKUPS_MAX];
    size_t inherited_count;
};

/* Waits up to a second for the daemon of a replicated store, and as long for its cluster. */
int es_store_figures_take(esdb *db, struct es_store_figures *out, struct esdb_error *err);

/* The rules for monitors. An ordinary backup counts only if there is no other. */
static inline bool es_backup_counts(const struct es_store_figures *f, size_t i) {
    return f->backups[i].is_continuous || f->backup_count == 1;
}

static inline bool es_backup_is_older(const struct es_backup_figures *b, uint64_t age_us) {
    return b->success_us == 0 || b->age_us > age_us;
}

/* Unlike esdb_stat(), this works even if the log is damaged. */
uint64_t es_incarnation(const esdb *db);

/* These need m->in_millionths. */
void es_metrics_put_store(struct es_metrics *m, const struct es_store_figures *f);
void es_metrics_put_memory(struct es_metrics *m, const struct esdb_memory *memory);

#endif
