/* link_run.c: esdb-link run. */
#include <stdlib.h>

#include "cmd/link/link_actions.h"
#include "cmd/options/long_running.h"
#include "cmd/options/memory_settings.h"
#include "cmd/process/notify.h"

static bool go_on(void *context, int *wait_ms) {
    bool *ready = context;

    if (!*ready)
        cmd_notify("READY=1");
    *ready = true;
    cmd_notify_alive(wait_ms);
    return !cmd_stopped;
}

static void tell(void *context, const char *text) {
    (void)context;
    cmd_message("%s", text);
}

int cmd_link_run(esdb *db, const struct link_request *r) {
    struct esdb_text *names = cmd_alloc((size_t)r->count * sizeof *names + 1);
    bool ready = false;
    const struct esdb_links_options o = {.names = names,
                                         .name_count = (size_t)r->count,
                                         .once = r->once,
                                         .lease_ms = r->lease_ms,
                                         .go_on = go_on,
                                         .tell = tell,
                                         .context = &ready};
    struct esdb_error err = {0};
    int status;

    for (int i = 0; i < r->count; i++)
        names[i] = fmt_text(r->names[i]);
    es_audience()->follows = true;
    if (!r->once) {
        cmd_wait_long();
        esdb_set_lock_timeout(db, cmd_first_timeout_ms());
    }
    cmd_watch_memory();
    cmd_catch_signals();
    status = cmd_report(esdb_links_run(db, &o, &err), &err);
    free(names);
    if (r->once && cmd_stopped) /* it may not be done */
        cmd_end_by_signal(cmd_stopped);
    return status;
}
