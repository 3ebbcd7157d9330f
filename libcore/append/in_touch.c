/* in_touch.c: see in_touch.h. */
#include "libcore/append/in_touch.h"

#include "format/system_streams.h"
#include "libcore/append/remote.h"
#include "libcore/base/advice.h"
#include "libcore/base/wait.h"
#include "libcore/base/warning.h"
#include "libcore/files/raft_state.h"
#include "libcore/log/moved.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/clock.h"

#define POLL_MS 10

static atomic_bool are_reads_unchecked;

void es_leave_reads_unchecked(void) {
    are_reads_unchecked = true;
}

static bool has_old_daemon(const esdb *db) {
    struct es_raft_state state;
    return es_raft_state_load(db, &state, NULL) == 0 && !state.has_stamping_daemon;
}

/* Returns whether the node was in touch at that time of es_machine_ms(), or has been since. */
static bool was_in_touch(esdb *db, uint64_t since_ms) {
    if (es_head_in_touch_until(db) > since_ms || has_old_daemon(db))
        return true;
    es_head_look_again(db);
    return es_head_in_touch_until(db) > since_ms;
}

bool es_is_in_touch(esdb *db) {
    return !db->settings.replicated || was_in_touch(db, es_machine_ms());
}

static int refuse(esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    const bool knows_why = es_check_node(db, ES_NODE_SILENCE_MS, &why) != 0;
    return es_fail(err, ESDB_EUNAVAILABLE,
                   "%s: " ES_OUT_OF_TOUCH "; use another node, or add %s to accept old data%s%s", db->path,
                   ES_ADVICE("--no-warn stale-node"), knows_why ? ". The cause: " : "", why.text);
}

/* Only the beginning of the wait counts, so that a node which is steadily a few seconds behind still answers. */
int esdb_wait_in_touch(esdb *db, int timeout_ms, struct esdb_error *err) {
    if (!db->settings.replicated || es_is_accepted(ES_WARN_STALE_NODE))
        return 0;
    const uint64_t began_ms = es_machine_ms();
    const struct es_wait wait = es_wait_begin((uint64_t)timeout_ms);
    while (!was_in_touch(db, began_ms)) {
        const int rc = es_check_directory(db, err); /* no daemon returns to one that --rejoin has set aside */
        if (rc < 0)
            return rc;
        if (!es_wait_goes_on(&wait, "%s: " ES_OUT_OF_TOUCH, db->path))
            return refuse(db, err);
        es_sleep_ms(POLL_MS);
    }
    return 0;
}

int es_begin_read(esdb *db, struct esdb_text stream, struct esdb_error *err) {
    if (!db->settings.replicated || are_reads_unchecked || !es_audience()->show ||
        (fmt_is_system(stream) && !fmt_is_link_stream(stream)))
        return 0;
    return esdb_wait_in_touch(db, db->lock_timeout_ms, err);
}
