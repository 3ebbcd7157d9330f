/* disk_space.c: handling a full disk. Nothing is accepted without space for it: a leader rejects clients, and a
 * follower ignores frames (full_disk.c). Space is reserved for what raft itself writes when a node becomes leader; a
 * node without even that does not stand for election. Any other error stops the node. */
#include <errno.h>

#include "replicate/node/daemon_internal.h"

#define RESERVED (8u << 10)          /* a barrier and a membership */
#define RESERVED_CLIENTS (64u << 10) /* what clients leave free for operations that free space (ESDB_USE_RESERVE) */
#define REFUSED_MS 5000u             /* how long the result of a rejected append is taken as the state of the disk */

bool rd_is_full(int code) {
    return code == -ENOSPC || code == -EDQUOT || code == -EFBIG;
}

/* Updates the state. The disk is no longer full once there is space for what last did not fit, not just for less. */
static void note(struct rd_daemon *d, bool full, size_t len) {
    if (full)
        d->lacks = len;
    else if (!d->full || rd_log_reserve(d->log, d->lacks, NULL) != 0)
        return;
    if (full != d->full)
        rd_say(d, full ? "disk full: accepting no more frames until there is space" : "disk space is available again");
    d->full = full;
}

bool rd_has_space(struct rd_daemon *d, size_t len) {
    struct esdb_error err = {0};
    int rc = rd_log_reserve(d->log, len + RESERVED, &err);
    if (rc == 0 || rd_is_full(rc)) {
        note(d, rc != 0, len + RESERVED);
        return rc == 0;
    }
    *d->err = err;
    rd_daemon_stop(d, rc);
    return false;
}

void rd_note_refusal(struct rd_daemon *d, bool refused) {
    if (refused != (d->refused_at != 0))
        rd_say(d, refused ? "disk full: refusing appends until there is space" : "accepting appends again");
    d->refused_at = refused ? rd_now(d) : 0;
}

bool rd_disk_is_full(const struct rd_daemon *d) {
    return d->full || (d->leads && d->refused_at != 0 && rd_now(d) - d->refused_at < REFUSED_MS);
}

bool rd_has_space_for_client(struct rd_daemon *d, size_t len, unsigned flags) {
    return rd_has_space(d, len + (flags & ESDB_USE_RESERVE ? 0 : RESERVED_CLIENTS));
}

bool rd_has_space_to_spare(struct rd_daemon *d, size_t len) {
    return !d->full && rd_log_reserve(d->log, len + RESERVED + RESERVED_CLIENTS, NULL) == 0;
}

static bool has_space(void *daemon, size_t len) {
    return rd_has_space(daemon, len);
}

static bool act(void *daemon) {
    struct rd_daemon *d = daemon;
    rd_daemon_act(d, 0);
    return !d->stopping;
}

struct rep_disk rd_disk(struct rd_daemon *d) {
    return (struct rep_disk){d, has_space, act};
}
