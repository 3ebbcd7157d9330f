/* cluster_wait.c: esdb-cluster wait. */
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/cluster/cluster_actions.h"
#include "cmd/cluster/cluster_examine.h"
#include "libcore/base/error.h"

#define ROUND_MS 1000u /* for the nodes to answer and to catch up, before everything is asked again */
#define AGAIN_MS 50

/* Returns 0 if the cluster is healthy. */
static int ask_health(const char *path, uint64_t left_ms, struct esdb_error *err) {
    static struct cluster_examination e = {.scope = CLUSTER_VOTERS};
    char *leader = NULL;
    esdb *db;
    int rc = esdb_open(path, ESDB_READ, &db, err);

    if (rc == ESDB_EUSAGE && access(path, F_OK) != 0) { /* esdb-init, which the error suggests, would be wrong */
        *err = (struct esdb_error){0};
        es_fail(err, rc, "%s: no such store; see the log of the esdb-raftd that should create it", path);
    }
    if (rc < 0)
        return rc;
    esdb_set_lock_timeout(db, ROUND_MS); /* briefly: --rejoin may have put another store in the place of this one */
    rc = esdb_cluster_ask(db, "leader", &leader, err);
    free(leader);
    if (rc < 0) {
        esdb_close(db);
        return rc;
    }
    e.timeout_ms = left_ms > ROUND_MS ? left_ms : ROUND_MS;
    e.until = es_monotonic_ms() + (left_ms < ROUND_MS ? left_ms : ROUND_MS);
    rc = cmd_cluster_examine(db, &e, err);
    if (rc == 0 && e.verdict != CLUSTER_HEALTHY) {
        bool diagnosed = e.view.trouble[0] && !e.findings[0].advice && e.verdict != CLUSTER_SPLIT_BRAIN;

        rc = es_fail(err, ESDB_EUNAVAILABLE, "%s", diagnosed ? e.view.trouble : e.findings[0].problem);
    } else if (rc == 0) { /* not part of the verdict, which would then change with every scavenge */
        rc = cmd_cluster_await_archives(db, left_ms < ROUND_MS ? left_ms : ROUND_MS, left_ms, err);
    }
    esdb_close(db);
    return rc;
}

/* A node that was just started may have no store yet, or one that is being bootstrapped. */
int cmd_cluster_wait(esdb *db, const struct cluster_request *r) {
    uint64_t end = es_monotonic_ms() + r->timeout_ms;
    const char *path;
    int status = cmd_store_path(&path);

    (void)db;
    while (status == 0) {
        struct esdb_error err = {0};
        uint64_t now = es_monotonic_ms();
        int rc = ask_health(path, end > now ? end - now : 0, &err);

        if (rc == 0)
            return 0;
        if ((rc != ESDB_EUNAVAILABLE && rc != ESDB_EUSAGE) || es_monotonic_ms() >= end)
            return cmd_report(rc, &err);
        poll(NULL, 0, AGAIN_MS);
    }
    return status;
}
