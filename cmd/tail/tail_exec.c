/* tail_exec.c: esdb-tail --exec without a name. See tail.h. */
#include <unistd.h>

#include "cmd/process/served.h"
#include "cmd/select/link_option.h"
#include "cmd/tail/tail_calls.h"

void cmd_tail_tell(void *context, const char *text) {
    (void)context;
    cmd_message("%s", text);
}

bool cmd_tail_is_watched(void) {
    return isatty(STDERR_FILENO) || cmd_client_variable("WATCHED");
}

int cmd_tail_run_commands(struct tail *t, struct esdb_consumer *p, int *status) {
    return cmd_is_served() ? cmd_tail_answer_calls(t, p, status) : es_commands_run(p, &t->command, status);
}

static void mind_link(void *context, int *timeout_ms) {
    (void)context, (void)timeout_ms;
    cmd_link_watch();
}

int cmd_tail_exec(esdb *db, struct tail *t, esdb_cursor *cursor) {
    struct esdb_consume_options o = {.once = t->until_end,
                                     .save_events = UINT64_MAX,
                                     .retries = t->retries,
                                     .backoff_ms = t->backoff_ms,
                                     .stop = &cmd_stopped,
                                     .tell = cmd_tail_tell};
    struct esdb_consumer p = {.c = {.db = db, .o = &o, .cursor = cursor, .alive = mind_link},
                              .max = es_command_in_flight(&t->command, 0),
                              .backoff_max_ms = t->backoff_max_ms,
                              .holds_streams = t->park_stream,
                              .is_verbose = cmd_tail_is_watched()};
    int status = 0, rc = es_pull_open(&p, es_command_lanes(&t->command));

    if (rc == 0)
        rc = cmd_tail_run_commands(t, &p, &status);
    if (status == 0)
        status = cmd_report(rc, &p.c.err);
    if (status == 0)
        status = p.c.parked > 0 ? 123 : esdb_exit_status(p.c.passed_code);
    p.c.cursor = NULL; /* owned by the caller */
    es_pull_close(&p);
    return status;
}
