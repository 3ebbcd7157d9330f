/* segment_end.c: what a leader does between two segments.
 *
 * To number events, it needs the index of the segment that it has just closed. Building that of a large one takes longer
 * than followers wait for a heartbeat, so it must not happen in the event loop. The leader begins the next segment with a
 * barrier, whose commit starts the sealing thread, and appends wait for that. */
#include "format/frame.h"
#include "replicate/node/daemon_internal.h"

bool rd_put_barrier(struct rd_daemon *d, uint8_t flags) {
    const struct rep_entry barrier = {
        .index = rep_next_index(d->driver), .term = rep_term(d->driver), .kind = FMT_FRAME_BARRIER, .flags = flags};
    int rc = rep_submit(d->driver, rd_now(d), &barrier, 1, NULL);
    rd_daemon_act(d, rc == REP_EBUSY || rc == REP_ENOTLEADER ? 0 : rc);
    return rc == 0 && !d->stopping;
}

bool rd_begin_segment(struct rd_daemon *d, unsigned flags) {
    if (!rd_log_ends_large_segment(d->log))
        return !rd_log_lacks_large_index(d->log, d->sealing);
    if (!rd_has_space_for_client(d, FMT_FRAME_HEADER_SIZE, flags)) /* the append will be refused */
        return !d->stopping;
    rd_put_barrier(d, 0);
    return false;
}
