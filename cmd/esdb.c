/* esdb: runs the tools: esdb NAME ... is esdb-NAME ... */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/output/pager.h"
#include "libcore/base/nearest_name.h"
#include "libcore/os/spawn.h"

static const struct {
    const char *group, *name, *does;
} tools[] = {
    {"Events", "init", "create a store"},
    {"Events", "append", "append events from arguments or standard input"},
    {"Events", "read", "print events"},
    {"Events", "tail", "follow streams"},
    {"Events", "stream", "list, describe, delete and truncate streams"},
    {"Events", "trace", "show causes and effects of events"},
    {"Processing", "sub", "manage durable subscriptions"},
    {"Processing", "fold", "fold events into state"},
    {"Processing", "snapshot", "save and load states of streams"},
    {"Processing", "link", "derive streams from other streams"},
    {"Processing", "schema", "give event types versions, upgrade steps and checks"},
    {"Processing", "crypt", "encrypt personal data, and forget it"},
    {"Maintenance", "doctor", "check that all is well, and say what to do if not"},
    {"Maintenance", "stat", "show a summary of a store"},
    {"Maintenance", "verify", "verify, repair and rebuild a store"},
    {"Maintenance", "backup", "make and restore backups of a store in use"},
    {"Maintenance", "diff", "compare the events of two stores"},
    {"Maintenance", "proof", "prove that the history was not changed"},
    {"Maintenance", "scavenge", "remove old events and reclaim their space"},
    {"Maintenance", "archive", "read and restore archived events"},
    {"Servers", "httpd", "serve stores over HTTP"},
    {"Servers", "token", "issue, verify and revoke capability tokens"},
    {"Servers", "raftd", "run a node of a replicated store"},
    {"Servers", "cluster", "show and change the nodes of a replicated store"},
    {"Inspection", "config", "show and check the configuration"},
    {"Inspection", "dump", "explain the contents of a store's files"},
    {"Inspection", "bench", "measure the performance of a store on a disk"},
};
#define TOOLS (sizeof tools / sizeof *tools)

static bool begins_group(size_t i) {
    return i == 0 || strcmp(tools[i].group, tools[i - 1].group) != 0;
}

static void print_groups(struct cmd_out *out) {
    cmd_out_text(out, "\nTools ('esdb help' says what each does):");
    for (size_t i = 0; i < TOOLS; i++)
        if (begins_group(i))
            cmd_out_printf(out, "\n  %-12s %s", tools[i].group, tools[i].name);
        else
            cmd_out_printf(out, ", %s", tools[i].name);
    cmd_out_text(out, "\n");
}

static const struct es_option_group groups[] = {{NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb",
    .synopsis = "TOOL [argument...]\nhelp [TOOL]",
    .summary = "an event store made of small programs",
    .examples = "esdb init shop\n"
                "echo '{\"event_type\":\"Placed\",\"data\":{\"total\":12}}' | esdb append -S shop o-1\n"
                "esdb read -S shop o-1",
    .notes = "esdb NAME runs esdb-NAME. 'esdb help' lists the tools, and 'esdb help NAME' describes one.",
    .print_contents = print_groups,
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2),
};

/* Names that other programs use for the same job. */
static const struct {
    const char *words, *here;
} elsewhere[] = {
    {"ls list streams topics", "stream list"},
    {"cat export", "read --all"},
    {"log logs", "read --all -r"},
    {"write publish emit add put insert produce send import", "append"},
    {"follow watch", "tail"},
    {"subscribe consume", "tail --name"},
    {"consumer consumers subscription subscriptions", "sub"},
    {"create new", "init"},
    {"rm delete drop", "stream delete"},
    {"status info df", "stat"},
    {"fsck check repair", "verify"},
    {"health", "doctor"},
    {"gc vacuum prune purge compact", "scavenge"},
    {"restore", "backup restore"},
    {"count", "read --count"},
    {"query get show events", "read"},
    {"select filter", "read --select"},
    {"grep search find", "read --grep"},
    {"state reduce aggregate", "fold"},
    {"projection", "fold --name"},
    {"serve server ui", "httpd"},
};

static int unknown(const char *name) {
    for (size_t i = 0; i < TOOLS; i++)
        if (strcmp(name, tools[i].name) == 0) {
            cmd_message("esdb-%s is not installed: it is neither beside esdb nor in $PATH", name);
            return cmd_finish(ES_EXIT_USAGE);
        }
    for (size_t i = 0; i < sizeof elsewhere / sizeof *elsewhere; i++)
        if (es_has_word(elsewhere[i].words, name)) {
            cmd_message("unknown tool '%s'; here that is: esdb %s", name, elsewhere[i].here);
            return cmd_finish(ES_EXIT_USAGE);
        }
    char near[200] = "";

    for (size_t i = 0; i < TOOLS; i++) {
        size_t len = strlen(near);

        if (es_edit_distance(fmt_text(name), fmt_text(tools[i].name)) <= 2 ||
            (strlen(name) > 1 && strncmp(tools[i].name, name, strlen(name)) == 0))
            snprintf(near + len, sizeof near - len, "%s%s", len > 0 ? ", " : "", tools[i].name);
    }
    cmd_message("unknown tool '%s'", name);
    if (*near)
        cmd_message("did you mean: %s?", near);
    else
        cmd_message("'esdb help' lists the tools");
    return cmd_finish(ES_EXIT_USAGE);
}

/* Becomes esdb-NAME: from the directory of this program, else from $PATH. Returns only when there is none. */
static int run(const char *name, char **argv) {
    char self[PATH_MAX], path[PATH_MAX + 64], program[64];
    ssize_t len = readlink("/proc/self/exe", self, sizeof self - 1);
    const char *slash;

    if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0' || strlen(name) > sizeof program - 8)
        return unknown(name);
    snprintf(program, sizeof program, "esdb-%s", name);
    argv[0] = program;
    if (len > 0) {
        self[len] = '\0';
        slash = strrchr(self, '/');
        snprintf(path, sizeof path, "%.*s/%s", (int)(slash ? slash - self : 0), self, program);
        execv(path, argv);
    }
    if (len <= 0 || errno == ENOENT) {
        if (es_find_program(program, path) < 0)
            return unknown(name);
        execvp(path, argv); /* a script without "#!" goes to the shell */
    }
    if (errno == ENOENT || errno == EACCES)
        return unknown(name);
    cmd_message("%s: %s", program, strerror(errno));
    return cmd_finish(ES_EXIT_SYSTEM);
}

static int list_tools(void) {
    struct cmd_out *out = cmd_stdout();

    cmd_page_if_long();
    cmd_out_text(out, "Usage: esdb TOOL [argument...]\n");
    for (size_t i = 0; i < TOOLS; i++) {
        if (begins_group(i))
            cmd_out_printf(out, "\n%s:\n", tools[i].group);
        cmd_out_printf(out, "  %-9s %s\n", tools[i].name, tools[i].does);
    }
    cmd_out_text(out, "\nUse 'esdb help TOOL' for details; esdb(7) is an overview.\n");
    return cmd_finish(0);
}

int main(int argc, char **argv) {
    struct cmd_args args;

    cmd_prepare(&tool);
    if (argc == 2 && strcmp(argv[1], "version") == 0) {
        cmd_out_printf(cmd_stdout(), "esdb %s\n", ESDB_VERSION);
        return cmd_finish(0);
    }
    if (argc > 1 && argv[1][0] != '-' && strcmp(argv[1], "help") != 0)
        return run(argv[1], argv + 1);
    if (argc == 3 && strcmp(argv[1], "help") == 0 && argv[2][0] != '-') {
        char help[] = "--help";
        char *words[] = {argv[2], help, NULL};

        return run(argv[2], words);
    }
    if (argc > 3 && strcmp(argv[1], "help") == 0)
        cmd_usage_error("help: only one TOOL is allowed");
    cmd_parse(&tool, &args, argc, argv);
    cmd_add_configured_options();
    if (args.count == 0 && argc > 1)
        cmd_usage_error("missing TOOL");
    if (args.count == 0 && cmd_stdout()->terminal) {
        cmd_print_short_help(&tool);
        return cmd_finish(ES_EXIT_USAGE);
    }
    if (args.count == 0) {
        cmd_message("missing TOOL; 'esdb help' lists them");
        return cmd_finish(ES_EXIT_USAGE);
    }
    return list_tools();
}
