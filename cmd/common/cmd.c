/* cmd.c: joins the floors below. See cmd.h. */
#include "cmd/common/cmd.h"

#include <stdlib.h>

#include "cmd/options/long_running.h"
#include "cmd/options/program_arguments.h"
#include "cmd/output/pager.h"
#include "cmd/process/served.h"
#include "cmd/process/unit_instance.h"
#include "cmd/remote/remote_run.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/consistency.h"
#include "cmd/select/hints.h"
#include "cmd/select/misspelt.h"
#include "libcore/ops/own_node.h"
#include "libcore/options/unclear_time.h"

void cmd_prepare(const struct cmd_tool *tool) {
    cmd_process_begin(tool->name);
    cmd_unescape_unit_instance();
    cmd_served_begin();
    es_own_node_is_checked_by_tool();
    if (strcmp(tool->name, "esdb") != 0) /* it only executes another tool */
        cmd_start_tracing();
}

static void take_warning_option(const struct cmd_given *g) {
    struct esdb_error err = {0};

    if (g->row->id == ES_OPT_STRICT)
        es_audience()->is_strict = true;
    if (g->row->id == ES_OPT_NO_WARN && es_warning_set_parse(fmt_text(g->value), &es_audience()->silenced, &err) != 0)
        cmd_usage_error("%s: %s", g->option, err.text);
}

static void take_shared(const struct cmd_tool *tool, struct cmd_given *g) {
    switch (g->row->id) {
    case CMD_OPT_HELP:
        cmd_help(tool, g);
    case CMD_OPT_VERSION:
        cmd_out_printf(cmd_stdout(), "%s %s\n", tool->name, ESDB_VERSION);
        exit(cmd_finish(0));
    case ES_OPT_STORE:
        if (*g->value == '\0')
            cmd_usage_error("%s: the store's name is empty", g->option);
        cmd_set_store(g->value);
        break;
    default:
        cmd_output_option(g);
        cmd_selection_option(g);
    }
}

void cmd_parse(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv) {
    cmd_parser_begin(tool->groups, tool->time_action, args, argc, argv);
    for (struct cmd_given *g; (g = cmd_parse_option(args)) != NULL;) {
        take_warning_option(g);
        if (!es_option_takes_program(g->row))
            take_shared(tool, g);
    }
    cmd_take_program_arguments(); /* they may follow their program */
    for (struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (es_option_takes_program(g->row))
            take_shared(tool, g);
}

void cmd_begin(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv) {
    cmd_prepare(tool);
    cmd_parse(tool, args, argc, argv);
    cmd_add_configured_options();
    cmd_consistency_options();
    for (const struct cmd_given *g = cmd_command_line()->given; g && !cmd_is_served(); g = g->next)
        es_warn_of_unclear_time(g->row->name, g->value);
    if (args->count > 0 && es_has_word(tool->lists, args->operands[0]) && !cmd_was_given("json") && !cmd_output_given())
        cmd_page_if_long();
}

int cmd_open_store(unsigned flags, esdb **out) {
    cmd_wait_as_configured();
    if (cmd_store_is_remote() && cmd_can_run_remotely())
        return cmd_run_remotely(flags & ESDB_APPEND);
    int status = cmd_open_directory(flags, out);

    if (status != 0)
        return status;
    es_use_archives(*out, cmd_archive_open_all, false);
    if ((status = cmd_consistency_wait(*out, flags)) != 0 || (status = cmd_refuse_mistakes(*out)) != 0)
        cmd_leave_store(*out);
    else
        cmd_give_hints(*out);
    return status;
}
