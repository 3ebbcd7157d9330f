/* doctor_cluster.c: passes on the verdict, the findings and the advice of esdb-cluster check. */
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/doctor/doctor.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/os/spawn.h"

#define TOOL "esdb-cluster"
#define OUTPUT_MAX (1u << 20)

static const char *find_tool(void) {
    char folder[PATH_MAX];
    const bool is_beside = es_program_folder(folder, sizeof folder) == 0 && cmd_doctor_has_file(folder, TOOL);
    return is_beside ? cmd_doctor_text("%s/" TOOL, folder) : TOOL;
}

/* Its messages go to our standard error. Returns 0 or -errno. */
static int run_check(const struct doctor *d, struct es_buffer *output) {
    const char *argv[] = {TOOL, "check", "--json", "-S", d->path, d->deep ? "--deep" : NULL, NULL};
    int ends[2];
    pid_t pid;
    int rc = es_pipe(ends);
    if (rc != 0)
        return rc;
    const int fds[] = {ES_FD_NULL, ends[1], ES_FD_OURS};
    const struct es_spawn how = {find_tool(), (char *const *)argv, environ, .fds = fds, .fd_count = 3};
    const int started = es_spawn(&how, &pid);
    es_close(&ends[1]);
    rc = started == 0 ? es_read_all(ends[0], OUTPUT_MAX, output) : started;
    es_close(&ends[0]);
    if (started == 0)
        waitpid(pid, NULL, 0);
    return rc;
}

/* Returns "" if there is no such string. */
static const char *string_of(struct esdb_text object, const char *key) {
    struct esdb_text json;
    if (!fmt_json_find(object, key, &json))
        return "";
    char *decoded = cmd_alloc(json.len + 1);
    const char *text = cmd_doctor_string((struct esdb_text){decoded, fmt_json_decode(json, decoded, json.len)});
    free(decoded);
    return text;
}

/* Nothing is known of a node that has not answered, whatever is wrong with the others. */
static enum doctor_state state_of(const char *verdict, const char *kind) {
    if (strcmp(verdict, "healthy") == 0)
        return DOCTOR_NOTE;
    if (es_has_word("silent unreachable not_compared", kind))
        return DOCTOR_UNKNOWN;
    return es_has_word("two_leaders diverged other_incarnation", kind) && strcmp(verdict, "split_brain") == 0
               ? DOCTOR_DAMAGED
               : DOCTOR_WARNING;
}

static void report_older_nodes(struct doctor *d, struct esdb_text result) {
    struct doctor_finding f = {
        DOCTOR_WARNING, .advice = "Install this version there, and restart its esdb-raftd, which the packages do "
                                  "not do. Until then, the cluster does without what that version lacks."};
    struct fmt_json_walk nodes;
    struct esdb_text node;
    fmt_json_walk_init(&nodes, fmt_json_get(result, "nodes"));
    while (fmt_json_element(&nodes, &node)) {
        if (!fmt_text_is(fmt_json_get(node, "older_version"), "true"))
            continue;
        f.text = cmd_doctor_text("%s runs an older version of esdb-raftd", string_of(node, "node"));
        cmd_doctor_report(d, f);
    }
}

static void report_verdict(struct doctor *d, struct esdb_text result) {
    const char *verdict = string_of(result, "verdict");
    struct fmt_json_walk findings;
    struct esdb_text finding;
    if (strcmp(verdict, "healthy") == 0)
        cmd_doctor_ok(d, cmd_doctor_text("%s leads, and every node has the same log", string_of(result, "leader")));
    fmt_json_walk_init(&findings, fmt_json_get(result, "findings"));
    while (fmt_json_element(&findings, &finding)) {
        const char *kind = string_of(finding, "kind");
        if (strcmp(kind, "older_version") != 0) /* only a notice there, so that a rolling upgrade can go on */
            cmd_doctor_report(d, (struct doctor_finding){state_of(verdict, kind), string_of(finding, "problem"),
                                                         .advice = string_of(finding, "advice")});
    }
    report_older_nodes(d, result);
}

void cmd_doctor_cluster(struct doctor *d) {
    struct es_buffer output = {0};
    struct esdb_error err = {0};
    if (!d->is_node) {
        cmd_doctor_ok(d, "the store is not replicated");
        return;
    }
    const int rc = run_check(d, &output);
    if (rc == 0 && output.len > 0)
        report_verdict(d, es_buffer_text(&output));
    if (d->findings == 0)
        cmd_doctor_failed(d, es_fail(&err, rc < 0 ? rc : ESDB_EUNAVAILABLE, TOOL " check gave no verdict"), &err);
    es_buffer_release(&output);
}
