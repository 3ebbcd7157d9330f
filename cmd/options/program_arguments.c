/* program_arguments.c: see program_arguments.h. */
#include "cmd/options/program_arguments.h"

#include <errno.h>
#include <stdlib.h>

#include "cmd/process/served.h"
#include "libcore/options/read_options.h"

static struct es_buffer arguments; /* for as long as the process runs */

char *cmd_bind_program(struct cmd_given *g, const char *program) {
    bool client_has_warned = cmd_is_served() && !cmd_client_variable("ROUTE");
    char *bound = es_jq_bind(fmt_text(program), &arguments);

    if (!bound)
        exit(cmd_report(-ENOMEM, &(struct esdb_error){0}));
    if (!client_has_warned)
        es_jq_warn_of_environment(fmt_text(program), g->option);
    g->value = bound;
    return bound;
}

static void take_argument(const struct cmd_given *g) {
    bool has_reducer = cmd_was_given("reduce") || cmd_was_given("reduce-file");
    struct esdb_error err = {0};

    cmd_check_argument(g, es_argument_option_take(&arguments, g->row->id, g->value, &err), &err);
    if (has_reducer && (fmt_begins(g->value, "event=") || fmt_begins(g->value, "state=")))
        cmd_usage_error("%s: a reducer has its own $event and $state; choose another name", g->option);
}

bool cmd_prints_groups(void) {
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (es_option_makes_groups(g->row))
            return true;
    return false;
}

void cmd_take_program_arguments(void) {
    struct cmd_given *first = cmd_command_line()->given;
    bool has_program = cmd_prints_groups() || cmd_was_given("top-by"); /* esdb-read binds these expressions itself */

    for (const struct cmd_given *g = first; g; g = g->next)
        if (g->row->id == ES_OPT_ARG || g->row->id == ES_OPT_ARGJSON)
            take_argument(g);
    for (struct cmd_given *g = first; g; g = g->next) {
        if (!es_option_takes_program(g->row))
            continue;
        has_program = true;
        if (strcmp(g->row->argument, "FILE") != 0)
            cmd_bind_program(g, g->value);
    }
    if (arguments.len > 0 && !has_program)
        cmd_usage_error("--arg and --argjson need a jq program on the same command line");
}
