/* store_figures.c: see store_figures.h. */
#include "libcore/ops/store_figures.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/backup/backup_record.h"
#include "libcore/ops/log_files.h"
#include "libcore/ops/own_node.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"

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
    f->is_up_to_date = f->replication != ES_DAEMON_SILENT && es_own_node_up_to_date(db, NULL) == 0;
}

uint64_t es_incarnation(const esdb *db) {
    return db->settings.incarnation;
}

struct backup_search {
    esdb *db;
    struct es_store_figures *f;
    bool has_checked_outside;
};

static uint64_t distance_from_now(uint64_t us) {
    const uint64_t now = es_clock_us();
    return now > us ? now - us : us - now; /* a clock that was set back hides nothing */
}

/* The contents of such a record cannot be verified, but the file's time shows when its backup last wrote to it. */
static void add_inherited(const struct backup_search *s, struct es_backup_figures b) {
    struct stat st;
    int fd = es_record_open(s->db, b.name);
    if ((!b.is_continuous || fmt_begins(b.name, ES_FOLLOWER_PREFIX)) && es_fstat_with_times(fd, &st) == 0 &&
        st.st_size > 0 && s->f->inherited_count < ES_BACKUPS_MAX) {
        b.success_us = (uint64_t)st.st_mtim.tv_sec * 1000000 + (uint64_t)st.st_mtim.tv_nsec / 1000;
        b.age_us = distance_from_now(b.success_us);
        s->f->inherited[s->f->inherited_count++] = b;
    }
    es_close(&fd);
}

static bool lacks_archives(struct backup_search *s, bool is_continuous, const struct es_archives_record *r) {
    if (r->no_archive || !(is_continuous || r->lacks_archives))
        return false;
    if (!s->has_checked_outside)
        es_check_outside_archives_covered(s->db, &s->f->uncovered);
    s->has_checked_outside = true;
    return s->f->uncovered.code != 0;
}

static int add_backup(void *context, const char *name) {
    struct backup_search *s = context;
    struct es_backup_figures b = {.is_continuous = strcmp(name, ES_ORDINARY_RECORD) != 0};
    struct es_backup_record r;
    char when[48] = "no success yet";
    snprintf(b.name, sizeof b.name, "%s", name);
    if (!es_record_read(s->db, name, &r)) {
        if (strlen(name) < sizeof b.name)
            add_inherited(s, b);
        return 0;
    }
    b.lacks_archives = lacks_archives(s, b.is_continuous, &r.archives);
    b.success_us = r.success_us;
    b.age_us = distance_from_now(r.success_us);
    b.lag = s->f->stat.end_position > r.position ? s->f->stat.end_position - r.position : 0;
    if (r.success_us)
        snprintf(when, sizeof when, "last success %" PRIu64 " s ago", b.age_us / 1000000);
    if (s->f->is_up_to_date)
        snprintf(b.text, sizeof b.text, "%s, %s, lag %" PRIu64, b.name, when, b.lag);
    else
        snprintf(b.text, sizeof b.text, "%s, %s, lag unknown: this node may be out of date", b.name, when);
    if (b.lacks_archives)
        snprintf(b.text + strlen(b.text), sizeof b.text - strlen(b.text), ", lacks archives");
    size_t at = s->f->backup_count;
    for (; at > 0 && s->f->backups[at - 1].success_us > b.success_us; at--)
        s->f->backups[at] = s->f->backups[at - 1];
    s->f->backups[at] = b;
    s->f->backup_count += s->f->backup_count < ES_BACKUPS_MAX;
    return 0;
}

static void put_backups(struct es_metrics *m, const struct es_store_figures *f) {
    es_metrics_begin(m, "backup_last_success_timestamp_seconds", "A backup has all that was committed at this time.");
    for (size_t i = 0; i < f->backup_count; i++)
        es_metrics_sample(m, "backup", fmt_text(f->backups[i].name), f->backups[i].success_us);
    es_metrics_begin(m, "backup_lag_events", "Events that a backup lacks.");
    for (size_t i = 0; i < f->backup_count; i++)
        es_metrics_sample(m, "backup", fmt_text(f->backups[i].name), f->backups[i].lag);
    es_metrics_begin(m, "backup_lacks_archives", "1 if it lacks archives outside the store that no other backup has.");
    for (size_t i = 0; i < f->backup_count; i++)
        es_metrics_sample(m, "backup", fmt_text(f->backups[i].name), f->backups[i].lacks_archives);
}

int es_store_figures_take(esdb *db, struct es_store_figures *out, struct esdb_error *err) {
    struct es_store_figures f = {0};

    find_replication(db, &f); /* first, so that the figures include what the cluster has confirmed */
    int rc = esdb_stat(db, &f.stat, err);
    if (rc == 0)
        rc = esdb_quarantine_list(db, add_quarantined, &f, err);
    if (rc != 0)
        return rc;
    es_check_log_files(db, &(struct es_log_files){0}, &f.log_fault);
    rc = es_list_dir(db->dir, ES_RECORD_FOLDER, add_backup, &(struct backup_search){.db = db, .f = &f});
    if (rc < 0 && rc != -ENOENT)
        return es_fail(err, rc, "%s/" ES_RECORD_FOLDER, db->path);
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
    es_metrics_put(m, "log_fault", "1 if a segment is missing, cut short or unreadable.", f->log_fault.code != 0);
    es_metrics_put(m, "quarantine_files", "Files with bytes that recovery has set aside.", f->quarantine_files);
    if (f->backup_count > 0)
        put_backups(m, f);
    if (f->replication == ES_STANDALONE)
        return;
    es_metrics_put(m, "daemon_up", "1 if esdb-raftd answers.", f->replication == ES_DAEMON_ANSWERS);
    es_metrics_put(m, "up_to_date", "1 if a majority confirms that this node lacks no event.", f->is_up_to_date);
}

void es_metrics_put_memory(struct es_metrics *m, const struct esdb_memory *memory) {
    es_metrics_put(m, "memory_pressure_level", "Memory pressure: 0 normal, 1 elevated, 2 critical.", memory->level);
    es_metrics_put(m, "memory_used_bytes", "Memory in use, without inactive page cache.", memory->used);
    es_metrics_put(m, "memory_limit_bytes", "Its limit; 0 if unknown.", memory->limit);
    es_metrics_put(m, "memory_stall_ratio", "Share of the last 10 s in which tasks waited for memory.",
                   (uint64_t)memory->stall_some * 100);
}
