#include "libcore/log/installation.h"

#include "libcore/base/error.h"
#include "libcore/base/wait.h"
#include "libcore/files/segment.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

#define POLL_MS 5
#define INSTALLING "%s: esdb-raftd is installing segments from another node"

/* The daemon locks this byte, and the one that stands for the second in which it began. */
#define RUNNING_BYTE 0u

static uint64_t byte_of_this_second(void) {
    return RUNNING_BYTE + 2 + es_monotonic_ms() / 1000;
}

uint64_t es_installation_begin(esdb *db) {
    const uint64_t begun = byte_of_this_second();
    (void)es_share_lock(db->head_fd, begun);
    (void)es_share_lock(db->head_fd, RUNNING_BYTE);
    return begun;
}

void es_installation_end(esdb *db, uint64_t begun) {
    es_unlock(db->head_fd, RUNNING_BYTE);
    es_unlock(db->head_fd, begun);
}

static bool is_committed_marked(const esdb *db) {
    struct fmt_mark m;
    if (!es_head_valid(db))
        return false;
    const uint64_t committed = es_head_committed(db);
    return es_mark_find(db->head->committed_mark, committed, &m) || es_mark_find(db->head->synced_mark, committed, &m);
}

static bool hides_events(const esdb *db) {
    return db->settings.replicated && db->head && !is_committed_marked(db) && es_is_locked(db->head_fd, RUNNING_BYTE);
}

static bool has_just_begun(const esdb *db) {
    const uint64_t now = byte_of_this_second();
    return es_is_locked(db->head_fd, now) || es_is_locked(db->head_fd, now - 1);
}

int es_installation_await(esdb *db, struct esdb_error *err) {
    if (!hides_events(db))
        return 0;
    const bool has_read = db->replaced.seen_index > 0;
    const struct es_wait wait = es_wait_begin(has_read ? ES_LONG_WAIT_MS : (uint64_t)db->lock_timeout_ms);
    do {
        if (has_read && !has_just_begun(db) && es_segment_find_abandoned(db))
            return 0;
        if (!es_wait_goes_on(&wait, INSTALLING, db->path))
            return es_fail(err, ESDB_EUNAVAILABLE, INSTALLING "; try again", db->path);
        es_sleep_ms(POLL_MS);
    } while (hides_events(db));
    return 0;
}
