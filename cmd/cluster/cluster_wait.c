/* cluster_wait.c: esdb-cluster wait. */
#include <poll.h>
#include <stdlib.h>

#include "cmd/cluster/cluster_actions.h"

/* Returns 0 if the cluster is healthy. */
static int ask_health(const char *path, struct esdb_error *err) {
    esdb *db;
    char *answer;
    int rc = esdb_open(path, ESDB_READ, &db, err);

    if (rc < 0)
        return rc;
    esdb_set_lock_timeout(db, 1000);
    rc = esdb_cluster_ask(db, "health", &answer, err);
    if (rc == 0)
        free(answer);
    esdb_close(db);
    return rc;
}

/* Waits until the cluster is healthy. A node that was just started may have no store yet, or one that is being
 * bootstrapped. */
int cmd_cluster_wait(esdb *db, const struct cluster_request *r) {
    (void)db;
    uint64_t end = cmd_now_ms() + r->timeout_ms;
    const char *path;
    int status = cmd_store_path(&path);

    while (status == 0) {
        struct esdb_error err = {0};
        int rc = ask_health(path, &err);

        if (rc == 0)
            return 0;
        if ((rc != ESDB_EUNAVAILABLE && rc != ESDB_EUSAGE) || cmd_now_ms() >= end)
            return cmd_report(rc, &err);
        poll(NULL, 0, 50);
    }
    return status;
}
