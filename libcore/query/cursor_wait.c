/* cursor_wait.c: waits for new events, and notices meanwhile if the store is replaced. */
#include "libcore/query/cursor_wait.h"

#include <errno.h>

#include "libcore/index/replaced_files.h"
#include "libcore/log/moved.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/query/cursor.h"
#include "libcore/query/interest.h"

#define WAIT_SLICE_MS 1000 /* the longest sleep, after which commits that woke nobody are noticed */
#define POLL_MS 50         /* without a valid head page there is no futex to wait on: interval for checking it, */
#define WALK_MS 500        /* and for checking the log */

static const struct es_interest every_commit;

/* No process writes before the head page is valid. Until then only a walk over the segment finds new events, which is
 * too expensive to do often. */
static void await_head(esdb *db, int timeout_ms) {
    uint64_t until = es_monotonic_ms() + (uint64_t)timeout_ms;
    do {
        es_sleep_ms(timeout_ms < POLL_MS ? timeout_ms : POLL_MS);
        es_head_look_again(db);
    } while (!es_head_valid(db) && es_monotonic_ms() < until);
}

/* Sleeps for a slice, but not beyond the deadline. head: the page that `wakeup` was taken from, before the log was read. */
static int sleep_slice(esdb *db, const struct fmt_head *head, struct es_wakeup wakeup,
                       const struct es_interest *interest, uint64_t left_ms) {
    bool valid = head && head == db->head && es_head_valid(db);
    uint64_t most = valid ? WAIT_SLICE_MS : WALK_MS;
    int slice = (int)(left_ms < most ? left_ms : most);
    if (!valid) {
        await_head(db, slice);
        return 0;
    }
    es_channels_listen(db, interest, &wakeup);
    return es_futex_wait(wakeup.futex, wakeup.value, wakeup.bits, slice);
}

/* If the store was overwritten with an older copy, events that were read are missing, and new ones belong to another
 * history. */
static int check_not_older(const esdb_cursor *c, const struct es_horizon *v, struct esdb_error *err) {
    const struct es_horizon *was = &c->scan.visible;
    if (v->index > was->index || (v->index == was->index && v->checksum == was->checksum) || c->db->settings.replicated)
        return 0;
    return es_fail(err, ESDB_EUNAVAILABLE,
                   "%s: events that were already read are missing: the store was overwritten with an older copy; "
                   "restart this process",
                   c->db->path);
}

/* A store that is being moved away fails in many ways, and the move is the cause to report. */
static int find_horizon(esdb *db, struct es_horizon *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = es_horizon(db, out, &why);
    const int moved = rc < 0 ? es_check_directory(db, err) : 0;
    return moved < 0 ? moved : es_pass_on(err, rc, &why);
}

int es_cursor_wait_for(esdb_cursor *c, const struct es_interest *interest, int timeout_ms, struct esdb_error *err) {
    if (es_cursor_is_in_archives(c, &(uint64_t){0}))
        return es_cursor_is_merging(c) ? 0 : es_fail(err, ESDB_ENOTFOUND, "the end of the range was reached");
    if (es_select_waiting(&c->select) && c->left > 0)
        return 0;
    if (c->state == DONE || c->left == 0 || c->flags & ESDB_REVERSE)
        return es_fail(err, ESDB_ENOTFOUND, "the end of the range was reached");
    if (c->upcaster) /* events that were read ahead need no waiting */
        return esdb_cursor_position(c) != esdb_cursor_position(c->stored)
                   ? 0
                   : es_cursor_wait_for(c->stored, interest, timeout_ms, err);
    if (c->state != SCAN || c->removals.is_pending)
        return 0;
    uint64_t deadline = timeout_ms < 0 ? UINT64_MAX : es_monotonic_ms() + (uint64_t)timeout_ms;
    for (;;) {
        struct es_horizon v;
        const struct fmt_head *head = c->db->head;
        const struct es_wakeup wakeup = es_wakeup_by_any_commit(c->db);
        bool sure = es_head_valid(c->db); /* else frames that may not be durable are not shown for a while */
        es_release_replaced(c->db);
        int rc = find_horizon(c->db, &v, err);
        if (rc < 0)
            return rc;
        if (es_scan_is_behind(&c->scan, &v))
            return 0;
        if (es_time_to_look(c->db)) {
            es_head_look_again(c->db); /* the file may be another one by now */
            if ((rc = es_check_directory(c->db, err)) < 0 || (rc = es_check_read(c->db, err)) < 0 ||
                (sure && (rc = check_not_older(c, &v, err)) < 0))
                return rc;
        }
        uint64_t now = es_monotonic_ms();
        if (now >= deadline || sleep_slice(c->db, head, wakeup, interest, deadline - now) == -EINTR)
            return ESDB_END;
    }
}

int es_cursor_wait_for_own(esdb_cursor *c, int timeout_ms, struct esdb_error *err) {
    const struct es_interest interest = es_cursor_interest(c);
    return es_cursor_wait_for(c, &interest, timeout_ms, err);
}

int esdb_cursor_wait(esdb_cursor *c, int timeout_ms, struct esdb_error *err) {
    return es_cursor_wait_for(c, &every_commit, timeout_ms, err);
}

int esdb_wait_position(esdb *db, uint64_t position, int timeout_ms, struct esdb_error *err) {
    uint64_t deadline = es_monotonic_ms() + (uint64_t)timeout_ms;
    for (;;) {
        struct es_horizon v;
        const struct fmt_head *head = db->head;
        const struct es_wakeup wakeup = es_wakeup_by_any_commit(db);
        es_release_replaced(db);
        int rc = es_horizon(db, &v, err);
        if (rc < 0 || v.end_position > position)
            return rc;
        uint64_t now = es_monotonic_ms();
        if (now >= deadline)
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: position %llu does not exist yet; the next one is %llu",
                           db->path, (unsigned long long)position, (unsigned long long)v.end_position);
        (void)sleep_slice(db, head, wakeup, &every_commit, deadline - now); /* the loop looks again */
        if (es_time_to_look(db)) {
            es_head_look_again(db); /* the file may have been replaced */
            if ((rc = es_check_directory(db, err)) < 0)
                return rc;
        }
    }
}

int esdb_end_position(esdb *db, uint64_t *out, struct esdb_error *err) {
    struct es_horizon v;
    es_release_replaced(db);
    int rc = es_horizon(db, &v, err);
    if (rc == 0)
        *out = v.end_position;
    return rc;
}
