/* esdb-stat: a summary of a store, or of memory pressure: once, repeatedly, or for Prometheus. */
#include <poll.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/options/memory_settings.h"
#include "cmd/remote/remote_run.h"
#include "cmd/stat/stat_sample.h"
#include "libcore/options/tools.h"
#include "libcore/os/pressure_files.h"

#define INTERVAL_MS 2000
#define INTERVAL_MIN_MS 100

static const struct cmd_tool tool = {
    .name = "esdb-stat",
    .synopsis = "[options] [STORE]\n--memory[=CGROUP] [options]",
    .summary = "show a summary of a store",
    .main_options = "json watch limit prometheus memory store color",
    .examples = "esdb-stat shop\n"
                "esdb-stat shop --watch\n"
                "# for a monitoring script\n"
                "esdb-stat -S shop --json | jq .end_position\n"
                "# for the text file collector of node_exporter\n"
                "esdb-stat shop --prometheus=/var/lib/prometheus/node-exporter/shop.prom",
    .notes =
        "The state of the head page is shown as it was found; a stale or damaged one is then rebuilt.\n"
        "A store that refuses appends after an I/O error, and a clock that is behind the newest event, are shown as\n"
        "warnings. They do not affect the exit status. The same goes for a segment that is missing or cut short.",
    .groups = es_stat_groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(7) | CMD_STATUS(9),
};

struct request {
    bool json, prometheus, memory;
    const char *file;     /* of --prometheus; NULL: standard output */
    const char *cgroup;   /* of --memory; NULL: as configured */
    uint64_t interval_ms; /* 0: no --watch */
    uint64_t limit;       /* 0: none */
    const char *bare;     /* --watch or --prometheus, if it was given without an argument and the store follows it */
};

static void take_options(struct request *r) {
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next) {
        if (g->value && *g->value == '\0')
            cmd_usage_error("%s: the argument is empty", g->option);
        if (g->operand_after && es_has_word("watch prometheus", g->row->name))
            r->bare = g->option;
    }
    r->json = cmd_has("json");
    r->prometheus = cmd_has("prometheus");
    r->file = cmd_text("prometheus");
    if (r->file && strcmp(r->file, "-") == 0)
        r->file = NULL;
    r->memory = cmd_has("memory");
    r->cgroup = cmd_text("memory");
    r->limit = cmd_number_in("limit", 1, UINT64_MAX, 0);
    if (cmd_has("watch"))
        r->interval_ms = cmd_milliseconds_in("watch", INTERVAL_MIN_MS, INT32_MAX, INTERVAL_MS,
                                             "at least 100ms; seconds are written as 5s");
}

static void check(const struct request *r, const struct cmd_args *args) {
    cmd_refuse_both("json", "prometheus");
    if (r->limit && !r->interval_ms)
        cmd_usage_error("-n requires --watch");
    if (r->interval_ms && r->prometheus && !r->file)
        cmd_usage_error("--watch with --prometheus requires a file: --prometheus=FILE");
    if (r->memory && (args->count > 0 || cmd_store_given()))
        cmd_usage_error("--memory takes no store; a control group is given as --memory=CGROUP");
    if (args->count > 1)
        cmd_usage_error("only one STORE is allowed%s",
                        r->interval_ms || r->prometheus ? "; arguments of options follow '='" : "");
    if (args->count == 1 && cmd_store_given())
        cmd_usage_error("the store is given both with -S and as an operand");
}

/* Opens the store each time, so that watching goes on after it was restored or repaired. */
static int show_store(const struct request *r) {
    struct stat_sample s;
    int status = cmd_stat_take(&s, r->prometheus || r->interval_ms);

    if (status == 0 && r->prometheus)
        status = cmd_stat_prometheus(r->file, &s);
    else if (r->prometheus && s.figures.log_fault.code != 0) /* or the last good metrics would stay in the file */
        (void)cmd_stat_prometheus(r->file, &s);              /* the status is a failure already */
    else if (status == 0 && r->json)
        cmd_stat_json(&s);
    else if (status == 0)
        (r->interval_ms ? cmd_stat_row : cmd_stat_page)(cmd_stdout(), &s);
    cmd_stat_release(&s);
    return status;
}

static void warn_of_hidden_group(void) {
    static bool has_looked; /* --watch warns only once */

    if (!has_looked && es_cgroup_is_hidden(""))
        es_warn(ES_WARN_UNNAMED,
                "cannot tell the limit of this control group, because /sys/fs/cgroup was mounted outside its "
                "namespace; mount it again inside, or name the group with --memory=CGROUP");
    has_looked = true;
}

static int show_memory(const struct request *r) {
    struct esdb_memory_settings settings;
    struct esdb_error err = {0};
    struct esdb_memory m;
    int rc;

    cmd_memory_settings(&settings);
    if (r->cgroup)
        settings.cgroup = r->cgroup;
    if (!settings.cgroup)
        warn_of_hidden_group();
    if ((rc = esdb_memory_measure(&settings, &m, &err)) != 0)
        return cmd_report(rc, &err);
    if (r->prometheus)
        return cmd_stat_memory_prometheus(r->file, &m, settings.cgroup);
    if (r->json)
        cmd_stat_memory_json(&m, &settings);
    else if (r->interval_ms)
        cmd_stat_memory_row(cmd_stdout(), &m);
    else
        cmd_stat_memory_page(cmd_stdout(), &m, &settings);
    return 0;
}

static int show(const struct request *r) {
    return r->memory ? show_memory(r) : show_store(r);
}

/* Only an error in the first sample ends watching. Returns the status of the last one. */
static int watch(const struct request *r) {
    int status = 0;

    cmd_remote_run_is_endless = !cmd_has("limit");
    cmd_catch_signals();
    cmd_watch_stdout();
    for (uint64_t count = 1; !cmd_stopped; count++) {
        uint64_t due_ms = es_monotonic_ms() + r->interval_ms;

        status = show(r);
        int output_status = cmd_out_flush(cmd_stdout());
        if (output_status != 0)
            return output_status;
        if ((status != 0 && count == 1) || count == r->limit || es_audience_check(es_audience(), NULL) != 0)
            break;
        for (uint64_t now;
             !cmd_stopped && (now = es_monotonic_ms()) < due_ms;) /* in slices: a signal may come just before */
            poll(NULL, 0, due_ms - now < 1000 ? (int)(due_ms - now) : 1000);
    }
    return status;
}

int main(int argc, char **argv) {
    struct request r = {0};
    struct cmd_args args;

    cmd_begin(&tool, &args, argc, argv);
    take_options(&r);
    check(&r, &args);
    if (args.count == 1)
        cmd_set_store(args.operands[0]);
    int status = r.interval_ms ? watch(&r) : show(&r);
    if (status == ES_EXIT_USAGE && r.bare && args.count == 1)
        cmd_message("if that is the argument of %s, write %s=%s", r.bare, r.bare, args.operands[0]);
    return cmd_finish(status);
}
