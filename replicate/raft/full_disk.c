/* full_disk.c: receives messages from peers while the disk may be full or stalled. Frames that cannot be written are
 * ignored, and the leader sends them again. A node that cannot write a new leader's barrier does not become leader. */
#include "format/frame.h"
#include "replicate/raft/driver_internal.h"

/* Returns the frames of `all` up to the end of a segment, or until they have `len` bytes: their number, size, and the last
 * one. If they are malformed, returns everything, for the driver to reject. */
static struct rep_frames first_part(const struct rep_frames *all, size_t len, struct fmt_frame *last) {
    struct rep_frames part = {.at = all->at};
    while (part.count < all->count) {
        if (fmt_frame_decode(all->at + part.len, all->len - part.len, last) != NULL ||
            last->frame_len > all->len - part.len)
            return *all;
        part.len += last->frame_len;
        part.count++;
        if ((last->flags & FMT_FRAME_ROLLS) || part.len >= len)
            return part;
    }
    return *all;
}

/* Returns whether term and vote must be saved, or the log may have to be truncated, before these frames are written. */
static bool needs_sync_first(const struct rep_driver *d, const struct rep_message *m) {
    return d->unsaved || m->term > rep_term(d) || m->append.prev_index < d->last;
}

/* Like first_part(), but returns only frames for which there is space. */
static struct rep_frames fitting_part(const struct rep_frames *all, const struct rep_disk *disk,
                                      struct fmt_frame *last) {
    const struct rep_frames part = first_part(all, SIZE_MAX, last);
    if (part.count == 0 || disk->room(disk->context, part.len))
        return part;
    const size_t len = disk->make_room ? disk->make_room(disk->context, all, part.len) : 0;
    if (len == 0)
        return (struct rep_frames){0};
    return len < part.len ? first_part(all, len, last) : part;
}

/* One part at a time: frames after the end of a segment need space in another file. */
static int receive_append(struct rep_driver *d, uint64_t now, uint64_t peer, const struct rep_message *m,
                          const struct rep_disk *disk) {
    struct rep_frames all = m->append.frames;
    struct rep_message part = *m;
    if (d->stalled && needs_sync_first(d, m))
        all = (struct rep_frames){0};
    for (;;) {
        struct fmt_frame last = {0};
        struct rep_frames *p = &part.append.frames;
        *p = fitting_part(&all, disk, &last);
        if (p->count == 0)
            all = *p;
        bool whole = p->count == all.count;
        all = (struct rep_frames){all.at + p->len, all.len - p->len, all.count - p->count};
        int rc = rep_receive(d, now, peer, &part);
        if (whole || rc != 0)
            return rc;
        if (!disk->act(disk->context))
            return REP_ESTOPPED;
        part.append.prev_index = last.index;
        part.append.prev_term = last.term;
        part.append.prev_checksum = last.checksum;
    }
}

bool rep_may_lead(const struct rep_driver *d, const struct rep_disk *disk) {
    if (d->stalled && !leads(d))
        return false;
    return rep_leader(d) == d->options.id || disk->room(disk->context, 0);
}

int rep_stall(struct rep_driver *d, uint64_t now, bool stalled) {
    if (!rep_begin(d, now))
        return REP_ESTOPPED;
    d->stalled = stalled;
    if (d->unsaved)
        rep_save(d);
    return rep_settle(d);
}

int rep_receive_to(struct rep_driver *d, uint64_t now, uint64_t peer, const struct rep_message *m,
                   const struct rep_disk *disk) {
    if (m->type == REP_APPEND)
        return receive_append(d, now, peer, m, disk);
    if ((m->type == REP_VOTE_RESULT || m->type == REP_TIMEOUT_NOW) && !rep_may_lead(d, disk))
        return 0;
    if (m->type == REP_INSTALL && d->stalled) /* the leader repeats it */
        return 0;
    /* This result may complete a promotion, which writes a membership. If the leader has just ended a segment, even the
     * reserve for that is missing. The host promotes the standby again once there is space. */
    if (m->type == REP_APPEND_RESULT && peer == d->promoting && !disk->room(disk->context, 0))
        d->promoting = 0;
    return rep_receive(d, now, peer, m);
}
