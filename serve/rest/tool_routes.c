/* tool_routes.c: the routes of esdb-stream, esdb-fold, esdb-snapshot and esdb-trace. */
#include <stdlib.h>
#include <string.h>

#include "libcore/base/shell_word.h"
#include "libcore/retention/remove_by_hand.h"
#include "libcore/stream/delete.h"
#include "serve/auth/access.h"
#include "serve/auth/sources.h"
#include "serve/rest/expect.h"
#include "serve/rest/query.h"
#include "serve/rest/seen.h"
#include "serve/rest/stream_tag.h"
#include "serve/runner/tool.h"

#define FRESH HTTP_ALL(es_consistency_options)

/* ---- streams ---- */

#define PRECONDITIONS "If-Match, If-None-Match"

static bool check_confirmation(struct http_request *r) {
    const char *confirm = sv_parameter(r, "confirm"), *stream = r->names[0];
    bool hard = sv_parameter(r, "hard");

    if (hard && !confirm)
        return sv_invalid(r, "--hard is permanent and requires --confirm=%s", ES_SHELL_WORD(stream));
    if (confirm && !hard)
        return sv_invalid(r, "--confirm requires --hard");
    if (!hard && (sv_parameter(r, "keep-state") || sv_parameter(r, "no-require-snapshot")))
        return sv_invalid(r, "--keep-state and --no-require-snapshot require --hard");
    if (confirm && strcmp(confirm, stream) != 0)
        return sv_invalid(r, "--confirm=%s does not match STREAM %s: nothing was deleted", confirm, stream);
    return true;
}

/* The caller frees *names, to which the result refers. */
static struct esdb_consent consent_of(const struct http_request *r, struct esdb_text **names) {
    const struct http_target *t = &r->target;
    *names = sv_alloc((t->pair_count + 1) * sizeof **names);
    struct esdb_consent consent = {.without_snapshot = sv_parameter(r, "no-require-snapshot"),
                                   .ignore_subscriptions = sv_parameter(r, "ignore-subscriptions"),
                                   .kept_states = *names};

    for (const struct http_pair *p = t->pairs; p < t->pairs + t->pair_count; p++) {
        if (strcmp(p->name, "keep-state") != 0)
            continue;
        if (p->value)
            (*names)[consent.kept_state_count++] = fmt_text(p->value);
        else
            consent.keeps_all_states = true;
    }
    return consent;
}

/* These two are not left to the tool, which could not report both versions of a conflict. */
static void delete_stream(struct http_request *r) {
    const struct esdb_text reason = fmt_text(sv_parameter(r, "reason"));
    const bool hard = sv_parameter(r, "hard");
    struct esdb_text *names;
    int64_t expected;

    if (!check_confirmation(r) || !sv_expected_version(r, &expected))
        return;
    const struct esdb_consent consent = consent_of(r, &names);
    (void)sv_ok(
        r, es_stream_delete_by_hand(r->db, fmt_text(r->names[0]), expected, hard, reason, &consent, NULL, sv_error()));
    free(names);
}

static void truncate_stream(struct http_request *r) {
    struct esdb_text *names;
    uint64_t before = 0;
    int64_t expected;

    if (!sv_number(r, "before", 0, UINT64_MAX, &before) || !sv_expected_version(r, &expected))
        return;
    const struct esdb_consent consent = consent_of(r, &names);
    (void)sv_ok(r,
                es_stream_truncate_by_hand(r->db, fmt_text(r->names[0]), before, expected, &consent, NULL, sv_error()));
    free(names);
}

/* By the tool, because it runs the selectors of all subscriptions to find those that are past the events. */
static void undelete_stream(struct http_request *r) {
    int64_t expected;

    if (sv_expected_version(r, &expected))
        sv_run_tool_with(r, &(struct http_tool_extras){.has_expected = expected != ESDB_ANY, .expected = expected});
}

static void list_streams(struct http_request *r) {
    if (sv_parameter(r, "count"))
        r->is_array = false;
    sv_run_tool(r);
}

/* ---- states and snapshots ---- */

#define FOLDING                                                                                                        \
    HTTP_FOLD, HTTP_SOME(es_fold_instead_options, "stats"), HTTP_SOME(es_fold_how_options, "right per-stream absent"), \
        HTTP_SOME(es_fold_snapshot_options, "upto no-snapshot"), HTTP_TABLE, FRESH
#define READING \
    HTTP_FILTERS, HTTP_TIMES, HTTP_SOME(es_fold_how_options, "with-archive no-archive"), HTTP_ALL(sv_seen_parameters)
#define SAVING HTTP_SOME(es_fold_snapshot_options, "save-snapshot"), HTTP_ALL(es_upcast_options)

static void fold(struct http_request *r) {
    if (!r->names[0] && sv_parameter(r, "per-stream") && !sv_offer_list(r))
        return;
    if (strcmp(r->route->method, "GET") == 0)
        sv_read_by_tool(r);
    else
        sv_run_tool(r);
}

static bool has_filter(const struct http_request *r) {
    for (size_t i = 0; i < r->target.pair_count; i++)
        if (es_option_find(es_filter_options, r->target.pairs[i].name))
            return true;
    return sv_parameter(r, "upcast");
}

/* Without a selection, a projection keeps the one that it has. Otherwise the default is all streams, as on other routes. */
static void project(struct http_request *r) {
    struct http_tool_extras extras = {0};
    bool exists;

    if (!sv_parameter(r, "stream") && !sv_parameter(r, "link") && !sv_parameter(r, "all")) {
        if (!sv_allow_selector(r, &exists))
            return;
        extras.selects_all = !exists || has_filter(r);
    }
    if (!extras.selects_all || sv_allow_named(r, ESDB_STREAM_READ))
        sv_run_tool_with(r, &extras);
}

static void load_snapshot(struct http_request *r) {
    if (sv_parameter(r, "json"))
        r->type = HTTP_JSON;
    sv_run_tool(r);
}

static void save_snapshot(struct http_request *r) {
    struct http_tool_extras extras = {0};

    if (!sv_header(r, HTTP_SEEN) || sv_print_seen_end(r, extras.history))
        sv_run_tool_with(r, &extras);
}

/* ---- traces ---- */

static void trace_events(struct http_request *r) {
    if (sv_offer_events(r))
        sv_run_tool(r);
}

#define TRACE_EVENTS(command, id, summary, names)    \
    {"GET",                                          \
     "/traces/" command "/{id}",                     \
     id,                                             \
     summary,                                        \
     "esdb-trace " command,                          \
     trace_events,                                   \
     .parameters = {HTTP_ALL(es_trace_list_options), \
                    HTTP_ALL(es_output_options),     \
                    {es_trace_graph_options, names}, \
                    FRESH,                           \
                    HTTP_ARGUMENTS},                 \
     .gives = HTTP_LINES,                            \
     .negotiates = true}
#define TRACE_GRAPH(command, options, id, summary, type)                   \
    {"GET",                                                                \
     "/traces/" command "/{id}",                                           \
     id,                                                                   \
     summary,                                                              \
     "esdb-trace " command options,                                        \
     sv_run_tool,                                                          \
     .parameters = {{es_trace_graph_options, "by max no-archive"}, FRESH}, \
     .gives = type}

const struct http_route sv_tool_routes[] = {
    {"GET", "/streams", "listStreams", "List streams", "esdb-stream list", list_streams,
     .parameters = {HTTP_ALL(es_stream_operands), HTTP_ALL(es_stream_list_options), HTTP_TABLE, FRESH},
     .gives = HTTP_LINES},
    {"GET", "/streams/{stream}/info", "describeStream", "Describe a stream", "esdb-stream info", sv_run_tool,
     .parameters = {FRESH}, .gives = HTTP_JSON},
    {"GET", "/streams/{stream}/version", "getVersion", "Get the version of a stream", "esdb-stream version",
     sv_run_tool, .parameters = {HTTP_ALL(es_stream_version_options), FRESH}, .gives = HTTP_JSON},
    {"DELETE", "/streams/{stream}", "deleteStream", "Delete a stream", "esdb-stream delete", delete_stream, HTTP_WORKER,
     .parameters = {HTTP_ALL(es_stream_delete_options), HTTP_ALL(es_stream_loss_options)}, .headers = PRECONDITIONS},
    {"POST", "/streams/{stream}/undelete", "undeleteStream", "Undo the deletion of a stream", "esdb-stream undelete",
     undelete_stream, HTTP_WORKER, .headers = PRECONDITIONS},
    {"POST", "/streams/{stream}/truncate", "truncateStream", "Hide the older events of a stream permanently",
     "esdb-stream truncate", truncate_stream, HTTP_WORKER,
     .parameters = {HTTP_ALL(es_stream_truncate_options), HTTP_ALL(es_stream_loss_options)}, .headers = PRECONDITIONS},
    {"GET", "/policies", "listPolicies", "List retention policies", "esdb-stream set", sv_run_tool,
     .parameters = {HTTP_TABLE, FRESH}, .gives = HTTP_LINES},
    {"PUT", "/policies/{pattern}", "setPolicy", "Set the retention policy of streams", "esdb-stream set", sv_run_tool,
     .parameters = {HTTP_ALL(es_stream_set_options), HTTP_ALL(es_stream_loss_options)}},

    {"GET", "/state/{stream}", "foldStream", "Fold a stream into its state", "esdb-fold --literal", fold,
     .parameters = {FOLDING, READING}, .exposes = HTTP_SEEN, .headers = "If-Match", .gives = HTTP_JSON},
    {"POST", "/state/{stream}", "saveState", "Fold a stream and save its state as a snapshot", "esdb-fold --literal",
     fold, .parameters = {SAVING, FOLDING}, .gives = HTTP_JSON},
    {"GET", "/state", "foldStreams", "Fold several streams, or all", "esdb-fold", fold,
     .parameters = {HTTP_STREAMS, FOLDING, READING}, .exposes = HTTP_SEEN, .gives = HTTP_JSON, .negotiates = true},
    {"POST", "/state", "saveStates", "Fold several streams and save their states as snapshots", "esdb-fold", fold,
     .parameters = {SAVING, HTTP_STREAMS, FOLDING}, .gives = HTTP_JSON, .negotiates = true},
    {"POST", "/projections/{name}", "project", "Continue a projection and get its state", "esdb-fold --name=", project,
     HTTP_WORKER,
     .parameters = {HTTP_STREAMS, HTTP_FILTERS, HTTP_FOLD, HTTP_ALL(es_fold_named_options), HTTP_TABLE, FRESH},
     .gives = HTTP_JSON},

    {"GET", "/snapshots/{stream}", "loadSnapshot", "Load a snapshot of a stream", "esdb-snapshot load", load_snapshot,
     .parameters = {{es_snapshot_choice_options, "at upto json"}, HTTP_ALL(es_as_of_options), FRESH},
     .gives = "application/octet-stream", .negotiates = true},
    {"PUT", "/snapshots/{stream}", "saveSnapshot", "Save a snapshot of a stream", "esdb-snapshot save", save_snapshot,
     .parameters = {HTTP_ALL(es_snapshot_save_options)}, .headers = HTTP_SEEN, .collects_body = true,
     .takes = HTTP_JSON, .gives = HTTP_JSON},
    {"DELETE", "/snapshots/{stream}", "deleteSnapshots", "Delete snapshots of a stream", "esdb-snapshot delete",
     sv_run_tool, .parameters = {{es_snapshot_choice_options, "at kind no-require-snapshot"}}, .gives = HTTP_JSON},
    {"GET", "/snapshots/{stream}/list", "listSnapshots", "List the snapshots of a stream", "esdb-snapshot list",
     sv_run_tool, .parameters = {HTTP_ALL(es_as_of_options), HTTP_TABLE, FRESH}, .gives = HTTP_LINES},
    {"POST", "/snapshots/{stream}/prune", "pruneSnapshots", "Delete all but the newest snapshots of a stream",
     "esdb-snapshot prune", sv_run_tool, .parameters = {{es_snapshot_choice_options, "keep"}}, .gives = HTTP_JSON},

    TRACE_EVENTS("effects", "traceEffects", "Events that an event caused", "all max no-archive"),
    TRACE_EVENTS("cause", "traceCause", "The event that caused an event", "max no-archive"),
    TRACE_EVENTS("chain", "traceChain", "The causes of an event, from the root to the event itself", "max no-archive"),
    TRACE_EVENTS("ancestors", "traceAncestors", "The causes of an event, in order of position", "max no-archive"),
    TRACE_EVENTS("correlated", "traceCorrelated", "Events with a correlation_id", "no-archive"),
    TRACE_EVENTS("actor", "traceActor", "Events with an actor_id", "no-archive"),
    TRACE_EVENTS("topo", "traceTopo", "The events of a graph, causes first", "by max no-archive"),
    TRACE_EVENTS("roots", "traceRoots", "The events of a graph that have no cause", "by max no-archive"),
    TRACE_EVENTS("leaves", "traceLeaves", "The events of a graph that have no effect", "by max no-archive"),
    {"GET", "/traces/path/{id}/{to}", "tracePath", "The events from a cause to an effect", "esdb-trace path",
     trace_events,
     .parameters = {HTTP_ALL(es_trace_list_options),
                    HTTP_ALL(es_output_options),
                    {es_trace_graph_options, "max no-archive"},
                    FRESH,
                    HTTP_ARGUMENTS},
     .gives = HTTP_LINES, .negotiates = true},
    TRACE_GRAPH("graph", "", "traceGraph", "The graph of an event or a correlation", HTTP_JSON),
    TRACE_GRAPH("stats", " --json", "traceStats", "The size and depth of a graph", HTTP_JSON),
    TRACE_GRAPH("dot", "", "traceDot", "A graph for Graphviz", "text/vnd.graphviz"),
    TRACE_GRAPH("tree", "", "traceTree", "A graph as a text drawing", HTTP_TEXT),
    {0},
};
