/* tool_routes.c: the routes of esdb-stream, esdb-fold, esdb-snapshot and esdb-trace. */
#include "serve/rest/expect.h"
#include "serve/rest/query.h"
#include "serve/rest/seen.h"
#include "serve/runner/tool.h"

/* ---- streams ---- */

static const struct http_parameter fresh[] = {
    {"consistent", NULL, "in a cluster: with everything that was committed anywhere before now", 0},
    {"wait-for", "POSITION", "wait until the event at this position is here", 0},
    {"timeout", "TIME", "how long to wait for these; default 5s", 0},
    {0},
};
static const struct http_parameter listing[] = {
    {"stream", "PATTERN", "name or pattern of streams; default: all", HTTP_MANY | HTTP_OPERAND},
    {"literal", NULL, "stream names are not patterns", 0},
    {"count", NULL, "the number of streams only", 0},
    {"exit-status", NULL, "404 if nothing matched", 0},
    {0},
};
static const struct http_parameter version[] = {{"at", "TIME", "the version at that time; -1: no stream", 0}, {0}};
static const struct http_parameter deletion[] = {
    {"expect", "VERSION", "only if the stream is at this version: N, exists or any", 0},
    {"hard", NULL, "permanently: the name cannot be reused", 0},
    {"confirm", "STREAM", "with hard: the name of the stream again", 0},
    {0},
};
static const struct http_parameter truncation[] = {{"before", "N", "the first version to keep", HTTP_REQUIRED}, {0}};
static const struct http_parameter policy[] = {
    {"max-age", "AGE", "older events may be removed: 90d, 12h; 0: no limit", 0},
    {"max-count", "N", "all but the newest N events may be removed; 0: no limit", 0},
    {"update", NULL, "keep the limit that is not given", 0},
    {0},
};

static bool check_deletion(struct http_request *r, const struct http_expected *x) {
    const char *confirm = sv_parameter(r, "confirm"), *stream = r->names[0];
    bool hard = sv_parameter(r, "hard");

    if (x->count > 1 || (x->count == 1 && x->list->stream_id.at != stream))
        return sv_invalid(r, "--expect: only the version of the stream itself can be expected");
    if (hard && !confirm)
        return sv_invalid(r, "--hard is permanent and requires --confirm=%s", stream);
    if (confirm && !hard)
        return sv_invalid(r, "--confirm requires --hard");
    if (confirm && strcmp(confirm, stream) != 0)
        return sv_invalid(r, "--confirm=%s does not match STREAM %s: nothing was deleted", confirm, stream);
    return sv_check_match(r, &x->match);
}

/* Not by the tool, which could neither check an ETag nor report both versions of a conflict. */
static void delete_stream(struct http_request *r) {
    struct http_expected x = {0};
    struct esdb_error err = {0};
    int rc;

    if (sv_parse_expected(r, &x) && check_deletion(r, &x) &&
        (rc = esdb_stream_delete(r->db, fmt_text(r->names[0]), x.count > 0 ? x.list->expected : ESDB_ANY,
                                 sv_parameter(r, "hard"), NULL, &err)) != 0)
        sv_fail(r, rc, &err);
    free(x.list);
}

/* ---- states and snapshots ---- */

const struct http_parameter sv_fold_parameters[] = {
    {"reduce", "PROGRAM", "a jq program: . is the state, $event the event", 0},
    {"sum", "PATH", "the sum of the numbers there", 0},
    {"count", "EXPR", "the number of events for which this jq expression is true", 0},
    {"init", "JSON", "the state to begin with", 0},
    {"deep", NULL, "fold nested objects member by member", 0},
    {"no-finalize", NULL, "keep the tags of the state", 0},
    {"skip-invalid", NULL, "leave out events that cannot be folded", 0},
    {"exit-status", NULL, "404 if there was nothing to fold", 0},
    {"jq-timeout", "TIME", "processor time for a batch of events; default 1s", 0},
    {0},
};
static const struct http_parameter folding[] = {
    {"stats", NULL, "counts of events, types and members of the data", 0},
    {"right", NULL, "newest event first", 0},
    {"per-stream", NULL, "a line for each stream, with its version and state", 0},
    {"absent", "JSON", "the state of a stream that does not exist", 0},
    {"upto", "N", "fold up to this version, inclusive", 0},
    {"no-snapshot", NULL, "fold all events, from the first one on", 0},
    {0},
};
static const struct http_parameter saving[] = {
    {"save-snapshot", "N", "save the state if at least N events came after the last snapshot", HTTP_REQUIRED},
    {0},
};
static const struct http_parameter as_of[] = {
    {"as-of", "WHEN", "the store as it was at a time, or when pos:N was its newest event", 0},
    {0},
};
static const struct http_parameter at[] = {{"at", "N", "the snapshot of exactly this version", 0}, {0}};
static const struct http_parameter loading[] = {
    {"upto", "N", "the latest snapshot up to this version", 0},
    {"json", NULL, "an object with version, time, metadata and state", 0},
    {0},
};
static const struct http_parameter snapshot[] = {
    {"version", "N", "version of the last event included in the state", HTTP_REQUIRED},
    {"metadata", "KEY=VALUE", "metadata to save with it", HTTP_MANY},
    {"raw", NULL, "save the bytes unchanged, even if they are JSON", 0},
    {0},
};
static const struct http_parameter pruning[] = {{"keep", "N", "number of snapshots to keep", HTTP_REQUIRED}, {0}};

static void fold(struct http_request *r) {
    if (sv_parameter(r, "per-stream") && !r->names[0])
        r->type = HTTP_LINES;
    sv_see_and_run(r);
}

static void load_snapshot(struct http_request *r) {
    if (sv_parameter(r, "json"))
        r->type = HTTP_JSON;
    sv_run_tool(r);
}

/* ---- traces ---- */

static const struct http_parameter events[] = {
    {"limit", "N", "at most N events", 0},
    {"reverse", NULL, "reverse the order", 0},
    {"exit-status", NULL, "404 if there is no event", 0},
    {0},
};
static const struct http_parameter most[] = {{"max", "N", "fail if more than N events are linked; default 1000000", 0},
                                             {0}};
static const struct http_parameter by[] = {{"by", "WHAT", "the kind of id: event or correlation", 0}, {0}};
static const struct http_parameter indirect[] = {{"all", NULL, "include indirect effects", 0}, {0}};

#define TRACE_EVENTS(command, id, summary, ...)                                                  \
    {                                                                                            \
        "GET", "/traces/" command "/{id}", id, summary, "esdb-trace " command, sv_print_by_tool, \
            .parameters = {events, sv_output_parameters, __VA_ARGS__}, .gives = HTTP_LINES       \
    }
#define TRACE_GRAPH(command, options, id, summary, type)                                            \
    {                                                                                               \
        "GET", "/traces/" command "/{id}", id, summary, "esdb-trace " command options, sv_run_tool, \
            .parameters = {by, most}, .gives = type                                                 \
    }

const struct http_route sv_tool_routes[] = {
    {"GET", "/streams", "listStreams", "List streams", "esdb-stream list", sv_run_tool, .parameters = {listing, fresh},
     .gives = HTTP_LINES},
    {"GET", "/streams/{stream}/info", "describeStream", "Describe a stream", "esdb-stream info", sv_run_tool,
     .parameters = {fresh}, .gives = HTTP_JSON},
    {"GET", "/streams/{stream}/version", "getVersion", "Get the version of a stream", "esdb-stream version",
     sv_run_tool, .parameters = {version, fresh}, .gives = HTTP_JSON},
    {"DELETE", "/streams/{stream}", "deleteStream", "Delete a stream", "esdb-stream delete", delete_stream, HTTP_WORKER,
     .parameters = {deletion}, .headers = (const char *const[]){"If-Match", "If-None-Match", NULL}},
    {"POST", "/streams/{stream}/undelete", "undeleteStream", "Undo the deletion of a stream", "esdb-stream undelete",
     .begin = sv_run_tool},
    {"POST", "/streams/{stream}/truncate", "truncateStream", "Hide the older events of a stream permanently",
     "esdb-stream truncate", sv_run_tool, .parameters = {truncation}},
    {"GET", "/policies", "listPolicies", "List retention policies", "esdb-stream set", sv_run_tool,
     .gives = HTTP_LINES},
    {"PUT", "/policies/{pattern}", "setPolicy", "Set the retention policy of streams", "esdb-stream set", sv_run_tool,
     .parameters = {policy}},

    {"GET", "/state/{stream}", "foldStream", "Fold a stream into its state", "esdb-fold --literal", fold,
     .parameters = {sv_fold_parameters, folding, sv_filter_parameters, sv_time_parameters, sv_seen_parameters},
     .exposes = HTTP_SEEN, .gives = HTTP_JSON},
    {"POST", "/state/{stream}", "saveState", "Fold a stream and save its state as a snapshot", "esdb-fold --literal",
     fold, .parameters = {saving, sv_fold_parameters, folding}, .gives = HTTP_JSON},
    {"GET", "/state", "foldStreams", "Fold several streams, or all", "esdb-fold", fold,
     .parameters = {sv_stream_parameters, sv_fold_parameters, folding, sv_filter_parameters, sv_time_parameters,
                    sv_seen_parameters},
     .exposes = HTTP_SEEN, .gives = HTTP_JSON, .negotiates = true},
    {"POST", "/state", "saveStates", "Fold several streams and save their states as snapshots", "esdb-fold", fold,
     .parameters = {saving, sv_stream_parameters, sv_fold_parameters, folding}, .gives = HTTP_JSON, .negotiates = true},

    {"GET", "/snapshots/{stream}", "loadSnapshot", "Load a snapshot of a stream", "esdb-snapshot load", load_snapshot,
     .parameters = {at, loading, as_of}, .gives = "application/octet-stream", .negotiates = true},
    {"PUT", "/snapshots/{stream}", "saveSnapshot", "Save a snapshot of a stream", "esdb-snapshot save", sv_run_tool,
     .parameters = {snapshot}, .collects_body = true, .takes = HTTP_JSON, .gives = HTTP_JSON},
    {"DELETE", "/snapshots/{stream}", "deleteSnapshots", "Delete snapshots of a stream", "esdb-snapshot delete",
     sv_run_tool, .parameters = {at}, .gives = HTTP_JSON},
    {"GET", "/snapshots/{stream}/list", "listSnapshots", "List the snapshots of a stream", "esdb-snapshot list",
     sv_run_tool, .parameters = {as_of}, .gives = HTTP_LINES},
    {"POST", "/snapshots/{stream}/prune", "pruneSnapshots", "Delete all but the newest snapshots of a stream",
     "esdb-snapshot prune", sv_run_tool, .parameters = {pruning}, .gives = HTTP_JSON},

    TRACE_EVENTS("effects", "traceEffects", "Events that an event caused", indirect, most),
    TRACE_EVENTS("cause", "traceCause", "The event that caused an event", most),
    TRACE_EVENTS("chain", "traceChain", "The causes of an event, from the root to the event itself", most),
    TRACE_EVENTS("ancestors", "traceAncestors", "The causes of an event, in order of position", most),
    TRACE_EVENTS("correlated", "traceCorrelated", "Events with a correlation_id", NULL),
    TRACE_EVENTS("actor", "traceActor", "Events with an actor_id", NULL),
    TRACE_EVENTS("topo", "traceTopo", "The events of a graph, causes first", by, most),
    TRACE_EVENTS("roots", "traceRoots", "The events of a graph that have no cause", by, most),
    TRACE_EVENTS("leaves", "traceLeaves", "The events of a graph that have no effect", by, most),
    {"GET", "/traces/path/{id}/{to}", "tracePath", "The events from a cause to an effect", "esdb-trace path",
     sv_print_by_tool, .parameters = {events, sv_output_parameters, most}, .gives = HTTP_LINES},
    TRACE_GRAPH("graph", "", "traceGraph", "The graph of an event or a correlation", HTTP_JSON),
    TRACE_GRAPH("stats", " --json", "traceStats", "The size and depth of a graph", HTTP_JSON),
    TRACE_GRAPH("dot", "", "traceDot", "A graph for Graphviz", "text/vnd.graphviz"),
    TRACE_GRAPH("tree", "", "traceTree", "A graph as a text drawing", HTTP_TEXT),
    {0},
};
