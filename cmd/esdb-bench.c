/* esdb-bench: measures the throughput and latency of typical loads on the user's disk. */
#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cmd/bench/bench.h"
#include "cmd/common/cmd.h"
#include "cmd/options/action.h"
#include "format/limits.h"

enum action { APPEND, READ, TAIL, FLOOR };
static const struct es_option load_options[] = {
    {'w', "writers", "N", "append, tail, floor: number of writing processes; default 1", .actions = "append tail floor",
     .other_names = "--clients --threads --concurrency -c"},
    {0, "events", "N", .help = "total number of events; default 10000 (read 100000, tail 1000)",
     .other_names = "--requests --count -n"},
    {0, "size", "BYTES", .help = "size of an event's data, or of a write for floor (the disk baseline); default 250"},
    {0, "batch", "N", "append: events per append; default 1", .actions = "append"},
    {0, "streams", "N", "append, read, tail: number of streams; default 100", .actions = "append read tail"},
    {0, "readers", "N", "read: number of reading processes; default 1", .actions = "read"},
    {0, "reads", "N", "read: number of reads; default 10000 streams, or one scan per reader", .actions = "read"},
    {0, "followers", "N", "tail: number of following processes; default 1", .actions = "tail"},
    {0, "interval", "TIME", "tail: pause before each append; default 1ms", .actions = "tail"},
    {0, "kind", "KIND", "read: scan (default) or stream; floor: write-sync (default) or lock-write-sync",
     .actions = "read floor"},
    {0},
};
static const struct es_option other_options[] = {
    {0, "dir", "DIR", .help = "directory for the temporary store; default $TMPDIR, else /tmp"},
    {0, "json", NULL, .help = "print a JSON object; latencies in microseconds"},
    {0},
};
static const struct es_option_group groups[] = {
    {"Load", load_options}, {"Options", other_options}, ES_GROUP_STORE, ES_GROUP_COLOR, {0}};
static const struct cmd_tool tool = {
    .name = "esdb-bench",
    .synopsis = "append [options]\n"
                "read [options]\n"
                "tail [options]\n"
                "floor [options]",
    .summary = "measure the performance of a store on a disk",
    .main_options = "writers events size batch streams kind dir json",
    .examples = "# durable appends by eight concurrent processes\n"
                "esdb-bench append --writers 8 --events 1000\n"
                "# the same writes with a lock and a sync each, without a store\n"
                "esdb-bench floor --kind lock-write-sync --writers 8 --events 1000\n"
                "# time to read a single stream\n"
                "esdb-bench read --kind stream --events 10000 --reads 1000\n"
                "# delay from an acknowledged append to its arrival in another process\n"
                "esdb-bench tail --events 200 --json",
    .notes =
        "By default, a temporary store is created and removed afterwards. With -S (but not $ESDB_STORE), that store is "
        "used: append and\n"
        "tail add events to its streams bench-N, and read uses the existing events.\n"
        "All processes open the store before they start together. The rate is the number of events divided by the "
        "time from the\n"
        "start to the end of the last process; latencies are those of single operations, in microseconds.",
    .groups = groups,
    .statuses =
        CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7) | CMD_STATUS(10),
};

static const struct {
    const char *name, *operation;
    uint64_t events; /* by default */
    int (*run)(const struct bench_plan *plan, struct bench_result *out);
} actions[] = {[APPEND] = {"append", "an append", 10000, cmd_bench_append},
               [READ] = {"read", "a read", 100000, cmd_bench_read},
               [TAIL] = {"tail", "a follower, after the acknowledgement", 1000, cmd_bench_tail},
               [FLOOR] = {"floor", "a write with sync", 10000, cmd_bench_floor}};

/* The parsed command line. */
struct request {
    enum action action;
    struct bench_plan plan;
    const char *kind;
};

/* ---- the command line ---- */

static uint64_t value_in(const char *name, cmd_parser *parser, uint64_t min, uint64_t max, uint64_t otherwise) {
    uint64_t n = otherwise;
    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g)) {
        n = cmd_value_of(g, parser);
        if (n < min || n > max)
            cmd_usage_error("%s: %s is out of range: %" PRIu64 " .. %" PRIu64, g->option, g->value, min, max);
    }
    return n;
}

static void parse(struct request *r, const struct cmd_args *args) {
    enum { PROCESSES_MAX = 500 };
    struct bench_plan *plan = &r->plan;
    if (args->count > 1)
        cmd_usage_error("unexpected operand '%s'", args->operands[1]);
    r->action = (enum action)CMD_FIND_ACTION(args, actions);
    const struct cmd_given *foreign = cmd_foreign_option(actions[r->action].name);
    if (foreign)
        cmd_usage_error("%s cannot be used with %s", foreign->option, actions[r->action].name);
    plan->processes =
        (unsigned)value_in(r->action == READ ? "readers" : "writers", es_parse_number, 1, PROCESSES_MAX, 1);
    plan->followers = (unsigned)value_in("followers", es_parse_number, 1, PROCESSES_MAX, 1);
    plan->events = value_in("events", es_parse_number, 1, UINT32_MAX, actions[r->action].events);
    plan->reads = value_in("reads", es_parse_number, 1, UINT32_MAX, 0);
    plan->size = value_in("size", es_parse_size, 2, FMT_EVENT_SIZE_MAX - 1024, 250);
    plan->batch = value_in("batch", es_parse_number, 1, FMT_FRAME_EVENTS_MAX, 1);
    plan->streams = value_in("streams", es_parse_number, 1, UINT32_MAX, 100);
    plan->interval_us = value_in("interval", es_parse_duration, 0, 60000, 1) * 1000;
    r->kind = cmd_text("kind");
    if (cmd_store_given() && (cmd_has("dir") || r->action == FLOOR))
        cmd_usage_error("-S cannot be used %s", cmd_has("dir") ? "together with --dir" : "for floor");
}

static void set_kind(struct request *r) {
    const char *usual = r->action == READ ? "scan" : "write-sync";
    const char *other = r->action == READ ? "stream" : "lock-write-sync";
    if (!r->kind)
        r->kind = usual;
    bool is_other = strcmp(r->kind, other) == 0;
    if (!is_other && strcmp(r->kind, usual) != 0)
        cmd_usage_error("--kind: invalid value '%s'; use %s or %s", r->kind, usual, other);
    r->plan.read_kind = is_other ? READ_STREAM : READ_SCAN;
    r->plan.locked = is_other;
    if (r->plan.reads == 0)
        r->plan.reads = is_other ? 10000 : r->plan.processes;
}

/* ---- the temporary store ---- */

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw) {
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

static void remove_folder(const char *path) {
    if (nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS) != 0)
        cmd_message("%s: cannot remove it: %s", path, strerror(errno));
}

/* Creates a directory in --dir, $TMPDIR or /tmp. False after a message. */
static bool make_folder(const char *dir, char path[PATH_MAX]) {
    if (!dir)
        dir = getenv("TMPDIR");
    if (!dir || !*dir)
        dir = "/tmp";
    snprintf(path, PATH_MAX, "%s/esdb-bench.XXXXXX", dir);
    if (!mkdtemp(path)) {
        cmd_message("%s: %s", path, strerror(errno));
        return false;
    }
    struct statfs fs;
    if (statfs(path, &fs) == 0 && (fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC))
        cmd_message("%s is in memory, not on a disk: choose another directory with --dir", dir);
    return true;
}

/* ---- the report ---- */

static const struct {
    const char *name;
    double share;
} percentiles[] = {{"p50", 0.5}, {"p90", 0.9}, {"p99", 0.99}, {"p99.9", 0.999}, {"max", 1}};
enum { PERCENTILES = sizeof percentiles / sizeof percentiles[0] };

static double rate(uint64_t count, uint64_t ns) {
    return ns ? (double)count * 1e9 / (double)ns : 0;
}

static void put_json(const struct request *r, const struct bench_result *result) {
    struct es_buffer *b = cmd_record();
    const struct bench_plan *plan = &r->plan;
    es_put_string(b, "action", actions[r->action].name);
    if (r->action == READ || r->action == FLOOR)
        es_put_string(b, "kind", r->kind);
    es_put_number(b, r->action == READ ? "readers" : "writers", plan->processes);
    if (r->action == TAIL) {
        es_put_number(b, "followers", plan->followers);
        es_put_number(b, "interval_us", plan->interval_us);
    }
    es_put_number(b, "events", result->events);
    es_put_number(b, "size", plan->size);
    if (r->action == APPEND)
        es_put_number(b, "batch", plan->batch);
    if (r->action != FLOOR)
        es_put_number(b, "streams", plan->streams);
    es_put_number(b, "operations", result->operations);
    es_put_fraction(b, "seconds", (double)result->elapsed_ns / 1e9, 6);
    es_put_fraction(b, "rate", rate(result->events, result->elapsed_ns), 1);
    for (int i = 0; i < PERCENTILES; i++)
        es_put_fraction(b, percentiles[i].name, (double)cmd_bench_percentile(result, percentiles[i].share) / 1e3, 1);
    cmd_print_record(b);
}

static void put_table(const struct request *r, const struct bench_result *result) {
    struct cmd_out *out = cmd_stdout();
    const struct bench_plan *plan = &r->plan;
    enum action action = r->action;
    cmd_out_printf(out, "%s", actions[r->action].name);
    if (action == READ || action == FLOOR)
        cmd_out_printf(out, " %s", r->kind);
    cmd_out_printf(out, ": %u %s%s", plan->processes, action == READ ? "reader" : "writer",
                   plan->processes == 1 ? "" : "s");
    if (action == TAIL)
        cmd_out_printf(out, ", %u follower%s", plan->followers, plan->followers == 1 ? "" : "s");
    cmd_out_printf(out, ", %" PRIu64 " events", result->events);
    if (action != READ || !cmd_store_given())
        cmd_out_printf(out, " of %" PRIu64 " bytes", plan->size);
    if (action == APPEND)
        cmd_out_printf(out, ", %" PRIu64 " an append", plan->batch);
    if (action != FLOOR && !(action == READ && cmd_store_given()))
        cmd_out_printf(out, ", %" PRIu64 " streams", plan->streams);
    cmd_out_printf(out, "\n%.0f events/s in %.3f s", rate(result->events, result->elapsed_ns),
                   (double)result->elapsed_ns / 1e9);
    if (result->operations != result->events && action != TAIL)
        cmd_out_printf(out, ", %.0f %ss/s", rate(result->operations, result->elapsed_ns), actions[r->action].name);
    cmd_out_printf(out, "\nmicroseconds for %s:\n", actions[r->action].operation);
    for (int i = 0; i < PERCENTILES; i++)
        cmd_out_printf(out, "%12s", percentiles[i].name);
    cmd_out_add(out, "\n", 1);
    for (int i = 0; i < PERCENTILES; i++)
        cmd_out_printf(out, "%12.1f", (double)cmd_bench_percentile(result, percentiles[i].share) / 1e3);
    cmd_out_add(out, "\n", 1);
}

/* ---- running ---- */

/* Uses a temporary directory, which is removed in any case. */
static int run_in_folder(struct request *r, struct bench_result *result) {
    struct esdb_error err = {0};
    char folder[PATH_MAX], store[PATH_MAX + sizeof "/store"];
    if (!make_folder(cmd_text("dir"), folder))
        return ES_EXIT_SYSTEM;
    snprintf(store, sizeof store, "%s/store", folder);
    r->plan.store = r->action == FLOOR ? folder : store;
    int status = r->action == FLOOR ? 0 : cmd_report(esdb_create(store, &(struct esdb_settings){0}, &err), &err);
    if (status == 0 && r->action == READ)
        status = cmd_bench_fill(&r->plan);
    if (status == 0)
        status = actions[r->action].run(&r->plan, result);
    r->plan.store = NULL;
    remove_folder(folder);
    return status;
}

int main(int argc, char **argv) {
    struct cmd_args args;
    struct request r = {0};
    struct bench_result result = {0};
    int status;

    cmd_begin(&tool, &args, argc, argv);
    parse(&r, &args);
    set_kind(&r);
    cmd_catch_signals();
    if (cmd_store_given()) {
        status = cmd_store_path(&r.plan.store);
        if (status == 0)
            status = actions[r.action].run(&r.plan, &result);
    } else {
        status = run_in_folder(&r, &result);
    }
    if (status == 0 && cmd_has("json"))
        put_json(&r, &result);
    else if (status == 0)
        put_table(&r, &result);
    free(result.latency);
    if (cmd_stopped) /* only now that the directory has been removed */
        cmd_end_by_signal(cmd_stopped);
    return cmd_finish(status);
}
