/* disk_space.c: handling a full disk. Nothing is accepted without space for it: a leader hands over or rejects
 * clients, and a follower ignores frames (full_disk.c). Space is reserved for what raft itself writes when a node becomes leader; a
 * node without even that does not stand for election. Any other error stops the node. */
#include <errno.h>

#include "replicate/host/host.h"

#define RESERVED (8u << 10)          /* a barrier and a membership */
#define RESERVED_CLIENTS (64u << 10) /* what clients leave free for operations that free space (ESDB_USE_RESERVE) */
#define REFUSED_MS 5000u             /* how long the result of a rejected append is taken as the state of the disk */

bool rd_is_full(int code) {
    return code == -ENOSPC || code == -EDQUOT || code == -EFBIG;
}

/* Updates the state. The disk is no longer full once there is space for what last did not fit, not just for less. */
static void note(struct rd_host *host, bool full, size_t len) {
    if (full)
        host->lacks = len;
    else if (!host->full || rd_log_reserve(host->log, host->lacks, NULL) != 0)
        return;
    if (full != host->full)
        rd_say(host,
               full ? "disk full: accepting no more frames until there is space" : "disk space is available again");
    host->full = full;
}

void rd_look_for_space(struct rd_host *host) {
    if (!rd_is_syncing(host) || !rd_log_ends_segment(host->log))
        note(host, false, 0);
}

bool rd_has_space(struct rd_host *host, size_t len) {
    struct esdb_error err = {0};
    bool is_syncing = rd_is_syncing(host); /* the next segment cannot be created before that has ended */
    if ((host->disk.hangs && !host->leads) || (host->disk.stalled && rd_log_ends_segment(host->log)))
        return false;
    int rc = rd_log_reserve(host->log, len + RESERVED, &err);
    if (rc == 0 || rd_is_full(rc)) {
        note(host, rc != 0, len + RESERVED);
        return rc == 0;
    }
    if (rc != ESDB_EUNAVAILABLE || !is_syncing)
        rd_stop_with(host, rc, &err);
    return false;
}

void rd_note_refusal(struct rd_host *host, bool refused) {
    if (refused != (host->refused_at != 0))
        rd_say(host, refused ? "disk full: refusing appends until there is space" : "accepting appends again");
    host->refused_at = refused ? es_monotonic_ms() : 0;
}

bool rd_has_just_refused(const struct rd_host *host) {
    return host->refused_at != 0 && es_monotonic_ms() - host->refused_at < REFUSED_MS;
}

bool rd_disk_is_full(const struct rd_host *host) {
    return host->full || host->cannot_fetch || rd_is_full(host->disk.code) || rd_has_just_refused(host);
}

bool rd_has_space_for_client(struct rd_host *host, size_t len, unsigned flags) {
    return rd_has_space(host, len + (flags & ESDB_USE_RESERVE ? 0 : RESERVED_CLIENTS));
}

bool rd_has_space_to_spare(struct rd_host *host, size_t len) {
    return !host->full && rd_log_reserve(host->log, len + RESERVED + RESERVED_CLIENTS, NULL) == 0;
}

static bool has_space(void *host, size_t len) {
    return rd_has_space(host, len);
}

static bool act(void *context) {
    struct rd_host *host = context;
    rd_act(host, 0);
    return !host->stopping;
}

struct rep_disk rd_disk(struct rd_host *host) {
    return (struct rep_disk){host, has_space, act};
}
