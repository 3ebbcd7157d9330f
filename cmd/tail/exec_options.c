/* exec_options.c: options of esdb-tail that pass events to a command. See tail.h. */
#include <unistd.h>

#include "cmd/process/served.h"
#include "cmd/tail/tail.h"
#include "libcore/request/tail_options.h"

enum {
    BATCH_MAX = 65536,
    WINDOW_MAX = 65536,
    WORKERS_MAX = 128 /* 4 descriptors each, of the usual 1024 */,
    RETRIES_MAX = 1000000
};

/* Which options were given, to detect invalid combinations. */
static bool has_exec, has_loop, has_batch, has_window;
static const char *other_given;

static void take_setting(struct es_follower_options *o, const struct cmd_args *args, int id) {
    if (id == OPT_BATCH) {
        o->command.batch = (uint32_t)cmd_number_in(args, 1, BATCH_MAX);
    } else if (id == OPT_WINDOW) {
        o->command.window = (uint32_t)cmd_number_in(args, 1, WINDOW_MAX);
    } else if (id == OPT_WORKERS) {
        o->command.workers = (uint32_t)cmd_number_in(args, 1, WORKERS_MAX);
    } else if (id == OPT_RETRIES) {
        o->consume.retries = (uint32_t)cmd_number_in(args, 0, RETRIES_MAX);
    } else if (id == OPT_ORDER) {
        o->command.any_order = cmd_choice(args, "stream, none") == 1;
    } else if (id == OPT_BACKOFF) {
        o->consume.backoff_ms = cmd_milliseconds(args);
    } else if (id == OPT_BACKOFF_MAX) {
        o->backoff_max_ms = cmd_milliseconds(args);
    } else if (id == OPT_STOP_TIMEOUT) {
        o->command.stop_timeout_ms = (int)cmd_milliseconds(args);
    } else if (id == OPT_TIMEOUT) {
        o->command.timeout_ms = (int)cmd_milliseconds(args);
        if (o->command.timeout_ms == 0)
            cmd_usage_error("%s: '%s' is not a valid duration", args->option, args->value);
    } else if (id == OPT_PARK) {
        int what = cmd_choice(args, "event, stream, stop");

        o->holds_streams = what == 1;
        o->command.park_stops = what == 2;
    }
}

bool cmd_exec_option(struct tail *t, const struct cmd_args *args, int id) {
    if (id < OPT_EXEC || id > OPT_PARK)
        return false;
    has_exec |= id == OPT_EXEC;
    has_loop |= id == OPT_EXEC_LOOP;
    has_batch |= id == OPT_BATCH;
    has_window |= id == OPT_WINDOW;
    if (id != OPT_EXEC && id != OPT_EXEC_LOOP)
        other_given = es_tail_exec_options[id - OPT_EXEC].name;
    take_setting(&t->o, args, id);
    return true;
}

void cmd_exec_options_end(struct tail *t, struct cmd_args *args) {
    const char *clients = cmd_is_served() ? cmd_client_variable("COMMAND") : NULL; /* it runs there */

    has_exec |= clients && strcmp(clients, "exec") == 0;
    has_loop |= clients && strcmp(clients, "exec-loop") == 0;
    if (!has_exec && !has_loop) {
        if (other_given)
            cmd_usage_error("--%s needs --exec or --exec-loop", other_given);
        return;
    }
    if (args->behind == 0 && !clients)
        cmd_usage_error("--exec and --exec-loop need a command after --");
    if (has_loop && has_batch)
        cmd_usage_error("--batch requires --exec");
    if (!has_loop && has_window)
        cmd_usage_error("--window requires --exec-loop");
    if (t->o.backoff_max_ms < t->o.consume.backoff_ms)
        t->o.backoff_max_ms = t->o.consume.backoff_ms;
    t->executes = true;
    t->o.is_verbose = isatty(STDERR_FILENO) || cmd_client_variable("WATCHED"); /* the user sees messages at once */
    t->o.command.mode = has_batch ? ES_COMMAND_BATCH : ES_COMMAND_EVENT;
    if (has_loop)
        t->o.command.mode = ES_COMMAND_LOOP;
    if (clients)
        return;
    args->count -= args->behind;
    t->o.command.argv = args->operands + args->count;
    args->behind = 0;
}
