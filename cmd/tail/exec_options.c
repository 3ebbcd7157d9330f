/* exec_options.c: options of esdb-tail that pass events to a command. See tail.h. */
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
static bool has_exec, has_loop;
static const char *batch_given, *window_given, *other_given;

void cmd_exec_options_init(struct tail *t) {
    t->command = (struct es_command_options){.batch = 1, .window = 1, .workers = 1, .stop_timeout_ms = 10000};
    t->retries = 5;
    t->backoff_ms = 1000;
    t->backoff_max_ms = 60000;
}

static bool timing_option(struct tail *t, const struct cmd_args *args, int id) {
    switch (id) {
    case OPT_BACKOFF:
        t->backoff_ms = cmd_milliseconds(args);
        return true;
    case OPT_BACKOFF_MAX:
        t->backoff_max_ms = cmd_milliseconds(args);
        return true;
    case OPT_TIMEOUT:
        t->command.timeout_ms = (int)cmd_milliseconds(args);
        if (t->command.timeout_ms == 0)
            cmd_usage_error("%s: '%s' is not a valid duration", args->option, args->value);
        return true;
    case OPT_STOP_TIMEOUT:
        t->command.stop_timeout_ms = (int)cmd_milliseconds(args);
        return true;
    default:
        return false;
    }
}

bool cmd_exec_option(struct tail *t, const struct cmd_args *args, int id) {
    if (id < OPT_EXEC || id > OPT_PARK)
        return false;
    if (id == OPT_EXEC) {
        has_exec = true;
        return true;
    }
    if (id == OPT_EXEC_LOOP) {
        has_loop = true;
        return true;
    }
    other_given = es_tail_exec_options[id - OPT_EXEC].name;
    if (id == OPT_BATCH) {
        t->command.batch = (uint32_t)cmd_number_in(args, 1, BATCH_MAX);
        batch_given = other_given;
    } else if (id == OPT_WINDOW) {
        t->command.window = (uint32_t)cmd_number_in(args, 1, WINDOW_MAX);
        window_given = other_given;
    } else if (id == OPT_WORKERS) {
        t->command.workers = (uint32_t)cmd_number_in(args, 1, WORKERS_MAX);
    } else if (id == OPT_RETRIES) {
        t->retries = (uint32_t)cmd_number_in(args, 0, RETRIES_MAX);
    } else if (id == OPT_ORDER) {
        t->command.any_order = cmd_choice(args, "stream, none") == 1;
    } else if (id == OPT_PARK) {
        int what = cmd_choice(args, "event, stream, stop");

        t->park_stream = what == 1;
        t->command.park_stops = what == 2;
    } else {
        return timing_option(t, args, id);
    }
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
    if (has_loop && batch_given)
        cmd_usage_error("--batch requires --exec");
    if (!has_loop && window_given)
        cmd_usage_error("--window requires --exec-loop");
    if (t->backoff_max_ms < t->backoff_ms)
        t->backoff_max_ms = t->backoff_ms;
    t->command.mode = has_loop ? ES_COMMAND_LOOP : batch_given ? ES_COMMAND_BATCH : ES_COMMAND_EVENT;
    if (clients)
        return;
    args->count -= args->behind;
    t->command.argv = args->operands + args->count;
    args->behind = 0;
}
