/* metrics.c: GET /metrics, in the text format of Prometheus.
 *
 *   metrics (the server's counts) -> measure_store -> [esdb-stat, for the subscriptions] -> finish
 *
 * The lag of subscriptions can take any time to count, and may need jq, so the tool does that. A scrape matters most when the server
 * is in trouble: if the tool has no turn, fails or is slow, the other metrics are still sent, and one of them says so. */
#include <sys/wait.h>

#include "libcore/ops/store_figures.h"
#include "serve/auth/access.h"
#include "serve/http/log_file.h"
#include "serve/http/server.h"
#include "serve/runner/child.h"

#define SUBSCRIPTIONS_MS 5000 /* Prometheus gives up after 10 seconds */

struct scrape {
    struct http_child child;
    struct es_buffer text;          /* becomes r->out only on a worker, which has checked the token */
    struct es_buffer subscriptions; /* from the tool */
};

static void release(struct http_request *r) {
    struct scrape *s = r->state;

    sv_end_child(r);
    es_buffer_release(&s->text);
    es_buffer_release(&s->subscriptions);
}

static void finish(struct http_request *r, bool has_subscriptions) {
    const struct scrape *s = r->state;
    struct es_metrics m = {.out = &r->out};

    if (!sv_check_buffer(r, &s->text) || !sv_check_buffer(r, &s->subscriptions))
        return;
    es_buffer_add_text(&r->out, es_buffer_text(&s->text));
    if (has_subscriptions)
        es_buffer_add_text(&r->out, es_buffer_text(&s->subscriptions));
    es_metrics_put(&m, "subscriptions_measured", "0 if subscriptions are left out: no grant, no time, or an error.",
                   has_subscriptions);
}

/* ---- subscriptions ---- */

/* Ends the request, and with it the tool, when time is up. */
static bool pass_on(struct http_request *r, bool has_ended) {
    struct scrape *s = r->state;
    struct es_buffer *output = &s->child.output.bytes;

    es_buffer_add_text(&s->subscriptions, es_buffer_text(output));
    es_buffer_clear(output);
    if (has_ended)
        return sv_check_place(r);
    if (r->timed_out)
        finish(r, false);
    return !r->timed_out;
}

static void report_exit(struct http_request *r, int how, struct esdb_text messages) {
    (void)messages;
    finish(r, WIFEXITED(how) && WEXITSTATUS(how) == 0);
}

/* The tool prints nothing until it has measured all, so only the first wait is long. */
static void run_tool(struct http_request *r) {
    struct http_child *c = r->state;

    c->tool = FMT_TEXT("esdb-stat");
    es_buffer_printf(&c->words, "esdb-stat%c--prometheus%c--store=%s%c", '\0', '\0', r->store->path, '\0');
    sv_add_variable(&c->variables, "ROUTE", "1");
    if (!sv_start_child(r, FMT_TEXT(""), false))
        return;
    sv_await_child(r);
    sv_exchange(r)->next.timeout_ms = SUBSCRIPTIONS_MS;
}

static bool has_no_subscriptions(esdb *db) {
    struct esdb_text *names;
    size_t count;

    if (esdb_subscription_names(db, &names, &count, NULL) != 0)
        return false;
    free(names);
    return count == 0;
}

/* ---- the store and the server ---- */

static void measure_store(struct http_request *r) {
    struct scrape *s = r->state;
    struct es_metrics m = {.out = &s->text, .in_millionths = true};
    struct es_store_figures figures;
    bool may_see = sv_may_all(r, ESDB_SUBSCRIPTION_READ);

    if (!sv_ok(r, es_store_figures_take(r->db, &figures, sv_error())))
        return;
    es_metrics_put_store(&m, &figures);
    if (may_see && has_no_subscriptions(r->db))
        finish(r, true);
    else if (may_see && !r->stopping && sv_take_turn(r, HTTP_FOR_ROUTE, false))
        run_tool(r);
    else
        finish(r, false);
}

static void metrics(struct http_request *r) {
    static const char *const classes[] = {[2] = "2xx", "3xx", "4xx", "5xx"};
    static const struct http_relay relay = {.pass_on = pass_on, .report_exit = report_exit};
    struct scrape *s = sv_new_child(r, sizeof *s, &relay, release);
    struct es_metrics m = {.out = &s->text, .in_millionths = true};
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
    sv_put_log_metrics(&m);
    esdb_memory_level(&memory);
    es_metrics_put_memory(&m, &memory);
    es_metrics_put(&m, "memory_pressure_changes_total", "Changes of the level of memory pressure.", memory.changes);
    sv_work(r, measure_store);
}

const struct http_route sv_metrics_routes[] = {
    {"GET", "/metrics", "getMetrics", "Get metrics for Prometheus", "esdb-stat", metrics, .never_warns = true,
     .gives = "text/plain; version=0.0.4", .negotiates = true},
    {0},
};
