/* tail_exec.c: esdb-tail --exec without a name. See tail.h. */
#include "cmd/process/served.h"
#include "cmd/select/link_option.h"
#include "cmd/tail/tail_calls.h"

int cmd_tail_run_commands(struct tail *t, struct es_follower *f) {
    return cmd_is_served() ? cmd_tail_answer_calls(t, f) : es_follower_run_commands(f);
}

static void check_link(void *context, int *timeout_ms) {
    (void)context, (void)timeout_ms;
    cmd_link_watch();
}

int cmd_tail_exec(esdb *db, struct tail *t, esdb_cursor *cursor) {
    t->o.cursor = cursor;
    t->o.consume.once = t->until_end;
    t->o.consume.save_events = UINT64_MAX;
    t->o.hooks.alive = check_link;

    struct es_follower *f = es_follower_open(db, &t->o);

    if (!f)
        return cmd_report(-ENOMEM, NULL);

    int status = es_follower_state(f).failure == 0 ? cmd_tail_run_commands(t, f) : 0;
    struct es_follower_state end = es_follower_state(f);

    if (status == 0)
        status = cmd_report(end.failure, end.err);
    if (status == 0)
        status = end.parked > 0 ? ES_EXIT_EVENTS_FAILED : esdb_exit_status(end.passed_code);
    es_follower_close(f);
    return status;
}
