/* cmd.c: joins the floors below. See cmd.h. */
#include "cmd/common/cmd.h"

#include <stdlib.h>

#include "cmd/common/help.h"
#include "cmd/process/served.h"
#include "cmd/process/unit_instance.h"
#include "cmd/remote/remote_run.h"

static const struct cmd_tool *the_tool;

void cmd_begin(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv) {
    the_tool = tool;
    cmd_process_begin(tool->name);
    cmd_unescape_unit_instance();
    cmd_served_begin();
    cmd_parser_begin(tool->groups, tool->newer_groups, args, argc, argv);
}

/* False: the option is the tool's own. */
static bool take_shared(const struct cmd_args *args, int id) {
    switch (id) {
    case CMD_OPT_HELP:
        cmd_help(the_tool, args);
    case CMD_OPT_VERSION:
        cmd_out_printf(cmd_stdout(), "%s %s\n", the_tool->name, ESDB_VERSION);
        exit(cmd_finish(0));
    case ES_OPT_STORE:
        if (*args->value == '\0')
            cmd_usage_error("%s: the store's name is empty", args->option);
        cmd_set_store(args->value);
        return true;
    default:
        return cmd_output_option(args, id) || cmd_selection_option(args, id);
    }
}

int cmd_next_option(struct cmd_args *args) {
    for (;;) {
        const struct es_option *o = cmd_parse_option(args);

        if (!o)
            o = cmd_configured_option(args);
        if (!o)
            return 0;
        if (!take_shared(args, o->id))
            return o->id;
    }
}

int cmd_open_store(unsigned flags, esdb **out) {
    if (cmd_store_is_remote() && cmd_can_run_remotely())
        return cmd_run_remotely(flags & ESDB_APPEND);
    return cmd_open_directory(flags, out);
}
