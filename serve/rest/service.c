/* service.c: the routes about the server and its stores: /health, /stat, /cluster, /checkpoint, /openapi.json. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/ops/log_files.h"
#include "libcore/ops/own_node.h"
#include "libcore/proof/proofs.h"
#include "serve/http/server.h"
#include "serve/rest/openapi.h"
#include "serve/runner/tool.h"

#define HEALTHY "{\"status\":\"ok\"}\n"
#define HEALTH_MS 1000 /* for the answer of esdb-raftd */

/* ---- health ---- */

/* These return 0 if all is well, and ESDB_EUSAGE if the store is not replicated. */

static int ask_about_cluster(esdb *db) {
    return sv_ask_daemon(db, "health", HEALTH_MS);
}

static int ask_about_node(esdb *db) {
    return sv_ask_daemon(db, "ready", HEALTH_MS);
}

/* On a node, the daemon decides: it heals segments while the node goes on serving. */
static bool has_log_fault(esdb *db) {
    return !es_is_node(db) && es_check_log_files(db, &(struct es_log_files){0}, NULL) != 0;
}

/* Anyone may ask, so the answer does not say more than what is wrong. */
static void check_store(struct http_request *r, int (*ask)(esdb *db), const char *problem) {
    struct esdb_stat stat;

    if (esdb_stat(r->db, &stat, NULL) != 0 || stat.poisoned || has_log_fault(r->db)) {
        sv_unavailable(r, "the store cannot be used; esdb-stat says why");
        return;
    }
    int rc = ask(r->db);

    if (rc != 0 && rc != ESDB_EUSAGE)
        sv_unavailable(r, "%s; esdb-cluster status says why", problem);
    else
        es_buffer_add_string(&r->out, HEALTHY);
}

static void check_node(struct http_request *r) {
    check_store(r, ask_about_node, "this node is not ready");
}

static void check_cluster(struct http_request *r) {
    check_store(r, ask_about_cluster, "the cluster is not healthy");
}

static void health(struct http_request *r) {
    if (sv_is_stopping)
        sv_unavailable(r, "the server is shutting down");
    else if (r->store)
        sv_work(r, check_node);
    else
        es_buffer_add_string(&r->out, HEALTHY);
}

/* The audience of a token is not a secret, and a client needs it to sign one. */
static void identify(struct http_request *r) {
    struct esdb_settings settings;

    esdb_get_settings(r->db, &settings);
    es_put_object(&r->out, NULL);
    es_put_uuid(&r->out, "store_id", settings.store_id);
    es_buffer_add_string(&r->out, "}\n");
}

static void give_checkpoint(struct http_request *r) {
    sv_ok(r, es_proofs_newest(r->db, &r->out, sv_error()));
}

const struct http_route sv_service_routes[] = {
    {"GET", "/health", "checkHealth", "Check that the store can be used through this node", .begin = health,
     .is_public = true, .gives = HTTP_JSON, .negotiates = true},
    {"GET", "/health/cluster", "checkClusterHealth", "Check that all nodes of the store are healthy",
     .begin = check_cluster, HTTP_WORKER, .is_public = true, .gives = HTTP_JSON, .negotiates = true},
    {"GET", "/id", "getStoreId", "Get the id of the store, which tokens name", .begin = identify, HTTP_WORKER,
     .is_public = true, .gives = HTTP_JSON},
    {"GET", "/openapi.json", "getOpenApi", "Get this description", .begin = sv_openapi, .is_public = true,
     .gives = HTTP_JSON},
    {"GET", "/stat", "getStat", "Get a summary of the store", "esdb-stat --json", sv_run_tool, .gives = HTTP_JSON},
    {"GET", "/checkpoint", "getCheckpoint", "Get the newest signed checkpoint of esdb-proof", "esdb-stat",
     give_checkpoint, HTTP_WORKER, .never_warns = true, .gives = HTTP_TEXT},
    {"GET", "/cluster", "getCluster", "Get the status of a replicated store's nodes", "esdb-cluster status --json",
     sv_run_tool, .never_warns = true, .gives = HTTP_JSON},
    {0},
};
