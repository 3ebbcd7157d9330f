/* service.c: the routes about the server and its stores: /health, /metrics, /stat, /cluster, /openapi.json. */
#include "libcore/base/prometheus.h"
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

/* ---- metrics, in the text format of Prometheus ---- */

static void measure_store(struct http_request *r) {
    const struct es_buffer *server = r->state;
    struct es_metrics m = {.out = &r->out};
    struct esdb_stat s;

    if (!sv_ok(r, esdb_stat(r->db, &s, sv_error())))
        return;
    es_metrics_put(&m, "end_position", "The position of the next event.", s.end_position);
    es_metrics_put(&m, "last_event_timestamp_seconds", "The time of the newest event.", s.last_epoch_us / 1000000);
    es_metrics_put(&m, "log_bytes", "Disk space of the log.", s.log_size);
    es_metrics_put(&m, "index_bytes", "Disk space of indexes and tables.", s.index_size + s.table_size);
    es_metrics_put(&m, "segments", "Files of the log.", s.segments);
    es_metrics_put(&m, "poisoned", "1 if appends are refused after an I/O error.", s.poisoned);
    es_buffer_add_text(&r->out, es_buffer_text(server));
    r->out.failed |= server->failed;
}

static void release_metrics(struct http_request *r) {
    es_buffer_release(r->state);
}

/* The counts belong to the event loop, but must not be in r->out before a worker has checked the token. */
static void metrics(struct http_request *r) {
    static const char *const classes[] = {[2] = "2xx", "3xx", "4xx", "5xx"};
    struct es_metrics m = {.out = sv_new_state(r, sizeof *m.out, release_metrics)};
    const struct http_counts *c = &sv_counts;
    struct esdb_memory memory;

    es_metrics_begin(&m, "http_responses_total", "Responses by class of status.");
    for (int i = 2; i <= 5; i++)
        es_metrics_sample(&m, "code", fmt_text(classes[i]), c->answers[i]);
    es_metrics_put(&m, "http_connections", "Open connections.", c->connections);
    es_metrics_put(&m, "http_requests_waiting", "Followers and other requests that wait.", c->waiting);
    es_metrics_put(&m, "http_tools_running", "Tools that run for requests.", c->tools);
    es_metrics_put(&m, "http_appends_total", "Frames appended.", c->appends);
    es_metrics_put(&m, "http_appended_events_total", "Events appended.", c->events);
    es_metrics_put(&m, "http_commits_total", "Groups of appends that shared a sync.", c->syncs);
    es_metrics_put(&m, "memory_pressure_level", "Memory pressure: 0 normal, 1 elevated, 2 critical.",
                   esdb_memory_level(&memory));
    es_metrics_put(&m, "memory_pressure_changes_total", "Changes of that level.", memory.changes);
    sv_work(r, measure_store);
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
    {"GET", "/metrics", "getMetrics", "Get metrics for Prometheus", "esdb-stat", metrics,
     .gives = "text/plain; version=0.0.4", .negotiates = true},
    {"GET", "/stat", "getStat", "Get a summary of the store", "esdb-stat --json", sv_run_tool, .gives = HTTP_JSON},
    {"GET", "/cluster", "getCluster", "Get the status of a replicated store's nodes", "esdb-cluster status --json",
     sv_run_tool, .gives = HTTP_JSON},
    {0},
};
