/* disk_space.c: handling a full disk. Nothing is accepted without space for it: a leader hands over or rejects
 * clients, and a follower ignores frames (full_disk.c), unless it can make room for those of a scavenge. Space is reserved for what
 * raft itself writes when a node becomes leader; a node without even that does not stand for election. Frames are also put off
 * while a slow sync holds up the next segment. Any other error stops the node. */
#include <errno.h>

#include "format/event.h"
#include "format/frame.h"
#include "format/system_streams.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/calls.h"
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
    if (!full)
        host->deleted_bytes = 0;
}

void rd_look_for_space(struct rd_host *host) {
    if (!rd_is_syncing(host) || !rd_log_ends_segment(host->log))
        note(host, false, 0);
}

bool rd_has_space(struct rd_host *host, size_t len) {
    struct esdb_error err = {0};
    if ((host->disk.hangs && !host->leads) || (rd_sync_is_overdue(host) && rd_log_ends_segment(host->log)))
        return false;
    int rc = rd_log_reserve(host->log, len + RESERVED, &err);
    if (rc == 0 || rd_is_full(rc)) {
        note(host, rc != 0, len + RESERVED);
        return rc == 0;
    }
    if (rc != -EAGAIN)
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

/* Returns the size of the frames up to the first one for a $meta: stream, which records a removal or a policy. If none has events,
 * it returns that of all, because a scavenge also needs barriers, to end a segment. 0: these frames free no space. */
static size_t size_until_removal(const struct rep_frames *frames) {
    struct fmt_frame f;
    struct fmt_event first;
    bool has_events = false;
    for (size_t at = 0; at < frames->len; at += f.frame_len) {
        const unsigned char *frame = frames->at + at;
        if (fmt_frame_decode(frame, frames->len - at, &f) != NULL || f.frame_len > frames->len - at)
            return 0;
        if (f.count > 0 && fmt_event_decode(frame + f.header_len, f.frame_len - f.header_len, &first) == NULL &&
            fmt_is_meta(first.stream_id))
            return at + f.frame_len;
        has_events |= f.count > 0;
    }
    return has_events ? 0 : frames->len;
}

/* An index that a reader has open frees its space only when the reader closes it. So at first this deletes only what `len` bytes
 * need. If that has no effect, readers get time to close those files before it goes on towards the limit. */
static void delete_indexes(struct rd_host *host, size_t len, uint64_t limit) {
    if (host->deleted_bytes == 0) {
        const int store = rd_log_db(host->log)->dir;
        const uint64_t available = es_disk_available(store);
        host->deleted_bytes = rd_log_make_room(host->log, len, len < limit ? len : limit);
        host->delete_at = es_disk_available(store) == available ? es_monotonic_ms() + ES_RELEASE_MS : 0;
    }
    if (host->deleted_bytes < limit && es_monotonic_ms() >= host->delete_at)
        host->deleted_bytes += rd_log_make_room(host->log, len, limit - host->deleted_bytes);
}

/* A majority must store a removal before any node can free space by it. So a follower gives up indexes for that, as a scavenge
 * does on its own node. They are also the last resort of a compaction, so half of them must suffice, however often the leader
 * sends the frames. The frames after the removal get no room. */
static size_t make_room(void *context, const struct rep_frames *frames, size_t len) {
    struct rd_host *host = context;
    if (!host->full || host->stopping || host->disk.stalled)
        return 0;
    const size_t needed = size_until_removal(frames);
    if (needed == 0)
        return 0;
    if (needed < len)
        len = needed;
    const uint64_t half = (rd_log_index_size(host->log) + host->deleted_bytes) / 2;
    if (needed > half)
        return 0;
    delete_indexes(host, len + RESERVED, half);
    if (!rd_has_space(host, len))
        return 0;
    host->deleted_bytes = 0;
    return len;
}

static bool act(void *context) {
    struct rd_host *host = context;
    rd_act(host, 0);
    return !host->stopping;
}

struct rep_disk rd_disk(struct rd_host *host) {
    return (struct rep_disk){host, has_space, make_room, act};
}
