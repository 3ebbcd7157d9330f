/* cluster_show.c: esdb-cluster status, members and watch. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/cluster/cluster_actions.h"

/* Prints the answer. Returns an exit status, after a message. */
static int ask(esdb *db, const char *question) {
    struct esdb_error err = {0};
    char *answer;
    int rc = esdb_cluster_ask(db, question, &answer, &err);

    if (rc < 0)
        return cmd_report(rc, &err);
    cmd_out_text(cmd_stdout(), answer);
    free(answer);
    return 0;
}

int cmd_cluster_status(esdb *db, const struct cluster_request *r) {
    return ask(db, r->json ? "status json" : "status");
}

int cmd_cluster_members(esdb *db, const struct cluster_request *r) {
    return ask(db, r->json ? "members json" : "members");
}

int cmd_cluster_watch(esdb *db, const struct cluster_request *r) {
    char last[256] = "";
    int status = 0;

    cmd_catch_signals();
    cmd_watch_stdout();
    while (!cmd_stopped && status == 0) {
        struct esdb_error err = {0};
        char *answer = NULL;
        int rc = esdb_cluster_ask(db, r->json ? "leader json" : "leader", &answer, &err);

        if (rc < 0 && rc != ESDB_EUNAVAILABLE)
            status = cmd_report(rc, &err);
        else {
            const char *now = rc == 0 ? answer : r->json ? "{\"daemon\":false}\n" : "no daemon\n";

            if (strncmp(now, last, sizeof last - 1) != 0) {
                cmd_out_text(cmd_stdout(), now);
                status = cmd_out_flush(cmd_stdout());
                last[0] = '\0';
                strncat(last, now, sizeof last - 1);
            }
        }
        free(answer);
        poll(NULL, 0, 100);
    }
    return status;
}
