/* service.c: the routes about the server and its stores: /health, /stat, /cluster, /openapi.json. */
#include "serve/http/server.h"
#include "serve/rest/openapi.h"
#include "serve/runner/tool.h"

#define HEALTHY "{\"status\":\"ok\"}\n"
#define HEALTH_MS 1000 /* for the answer of esdb-raftd */

/* ---- health ---- */

/* Anyone may ask, so the answer does not say more than what is wrong. */
static void check_store(struct http_request *r, const char *question, const char *problem) {
    struct esdb_stat stat;
    int rc;

    if (esdb_stat(r->db, &stat, NULL) != 0 || stat.poisoned) {
        sv_unavailable(r, "the store cannot be used; esdb-stat says why");
        return;
    }
    rc = sv_ask_daemon(r->db, question, HEALTH_MS);
    if (rc == ESDB_EUSAGE) /* every version of the daemon answers this one */
        rc = sv_ask_daemon(r->db, "health", HEALTH_MS);
    if (rc != 0 && rc != ESDB_EUSAGE)
        sv_unavailable(r, "%s; esdb-cluster status says why", problem);
    else
        es_buffer_add_string(&r->out, HEALTHY);
}

static void check_node(struct http_request *r) {
    check_store(r, "ready", "this node is not ready");
}

static void check_cluster(struct http_request *r) {
    check_store(r, "health", "the cluster is not healthy");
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
    {"GET", "/cluster", "getCluster", "Get the status of a replicated store's nodes", "esdb-cluster status --json",
     sv_run_tool, .gives = HTTP_JSON},
    {0},
};
