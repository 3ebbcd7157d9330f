/* exec_options.c: options of esdb-tail that pass events to a command. See tail.h. */
#include <stdlib.h>

#include "cmd/config/config.h"
#include "cmd/process/served.h"
#include "cmd/tail/tail.h"
#include "libcore/base/shell_word.h"
#include "libcore/options/tools.h"
#include "libcore/os/spawn.h"

enum {
    BATCH_MAX = 65536,
    WINDOW_MAX = 65536,
    WORKERS_MAX = 128 /* 4 descriptors each, of the usual 1024 */,
    RETRIES_MAX = 1000000
};

static void take_settings(struct es_follower_options *o) {
    o->command.batch = (uint32_t)cmd_number_in("batch", 1, BATCH_MAX, o->command.batch);
    o->command.window = (uint32_t)cmd_number_in("window", 1, WINDOW_MAX, o->command.window);
    o->command.workers = (uint32_t)cmd_number_in("workers", 1, WORKERS_MAX, o->command.workers);
    o->consume.retries = (uint32_t)cmd_number_in("retries", 0, RETRIES_MAX, o->consume.retries);
    o->command.any_order = cmd_choice("order", "stream, none") == 1;
    o->consume.backoff_ms = cmd_milliseconds("backoff", o->consume.backoff_ms);
    o->backoff_max_ms = cmd_milliseconds("backoff-max", o->backoff_max_ms);
    o->command.stop_timeout_ms = (int)cmd_milliseconds("stop-timeout", (uint64_t)o->command.stop_timeout_ms);
    o->parking.mode = (enum es_park_mode)cmd_choice("park", "event, stream, stop");
    for (const struct cmd_given *g = cmd_first("timeout"); g; g = cmd_next(g)) {
        o->command.timeout_ms = (int)cmd_value_of(g, es_parse_duration);
        if (o->command.timeout_ms == 0)
            cmd_usage_error("%s: '%s' is not a valid duration", g->option, g->value);
    }
}

/* The tools in a command then need no -S of their own, in whichever directory they run. */
static void pass_store_on(void) {
    const char *inherited = getenv("ESDB_STORE"), *directory = cmd_store_directory_if_any();

    if (inherited && *inherited) {
        if (es_is_watched() && !cmd_store_is(inherited))
            es_hint("the command inherits ESDB_STORE, so the tools in it use %s, not the store of -S; to change that, "
                    "set ESDB_STORE instead of giving -S",
                    inherited);
        return;
    }
    if (!cmd_store_given() || cmd_config_value("defaults.store"))
        return;

    char *absolute = directory ? realpath(directory, NULL) : NULL;

    if (setenv("ESDB_STORE", absolute ? absolute : cmd_store_given(), 1) != 0)
        exit(cmd_report(-errno, NULL));
    free(absolute);
}

static void recommend_variable(char *const *argv) {
    const char *placeholder, *variable;

    if (es_is_watched() && es_find_placeholder_in_script(argv, &placeholder, &variable))
        cmd_message("whoever appends chooses the value of {%s}; in a script, the environment variable %s is safer",
                    placeholder, variable);
}

/* Returns whether the command line ends like "--exec ./handler". Any later word could be meant for either program. */
static bool ends_with_handler(const struct cmd_args *args) {
    const struct cmd_given *g = cmd_last("exec");
    const char *word = g ? g->operand_after : NULL;

    if (!word || word != args->operands[args->count - 1] || (g->next && !g->next->is_configured))
        return false;
    return fmt_begins(word, "./") || fmt_begins(word, "/");
}

/* The command would be taken for further streams, and the events would be printed instead of handled. */
static void refuse_command_without_exec(const struct cmd_args *args) {
    char path[PATH_MAX];

    if (args->behind == 0 || args->behind == args->count || cmd_is_served())
        return;

    const char *word = args->operands[args->count - args->behind];

    if (es_find_program(word, path) == 0)
        cmd_usage_error("%s is a command, so put --exec before --; if it is a stream, name it before --",
                        ES_SHELL_WORD(word));
}

void cmd_exec_options(struct tail *t, struct cmd_args *args) {
    const char *clients = cmd_is_served() ? cmd_client_variable("COMMAND") : NULL; /* it runs there */
    const struct cmd_given *first = cmd_first_of(es_tail_exec_options);
    bool has_exec = cmd_has("exec") || (clients && strcmp(clients, "exec") == 0);
    bool has_loop = cmd_has("exec-loop") || (clients && strcmp(clients, "exec-loop") == 0);

    if (first)
        take_settings(&t->o);
    if (!has_exec && !has_loop) {
        if (first && strcmp(first->row->name, "timeout") == 0)
            cmd_usage_error("--timeout needs --exec or --exec-loop; to limit the wait for an event, run: timeout "
                            "SECONDS esdb-tail -n 0 --limit 1 STREAM");
        if (first && strcmp(first->row->name, "batch") == 0)
            cmd_usage_error("--batch needs --exec; to stop after N events, use --limit N");
        if (first)
            cmd_usage_error("%s needs --exec or --exec-loop", first->option);
        refuse_command_without_exec(args);
        return;
    }
    if (args->behind == 0 && ends_with_handler(args))
        args->behind = 1;
    if (args->behind == 0 && !clients)
        cmd_usage_error(
            "--exec and --exec-loop need a command after --, as in --exec -- ./handler, or --exec -- sh -c 'SCRIPT'");
    if (has_loop && cmd_has("batch"))
        cmd_usage_error("--batch requires --exec");
    if (!has_loop && cmd_has("window"))
        cmd_usage_error("--window requires --exec-loop");
    if (t->o.backoff_max_ms < t->o.consume.backoff_ms)
        t->o.backoff_max_ms = t->o.consume.backoff_ms;
    t->executes = true;
    t->o.parking.origin = cmd_has("park") ? ES_PARKING_GIVEN : ES_PARKING_RECALLED;
    t->o.is_verbose = es_is_watched(); /* the user sees messages at once */
    t->o.command.mode = cmd_has("batch") ? ES_COMMAND_BATCH : ES_COMMAND_EVENT;
    if (has_loop)
        t->o.command.mode = ES_COMMAND_LOOP;
    if (clients)
        return;
    args->count -= args->behind;
    t->o.command.argv = args->operands + args->count;
    args->behind = 0;
    pass_store_on();
    if (t->o.command.mode == ES_COMMAND_EVENT)
        recommend_variable(t->o.command.argv);
}
