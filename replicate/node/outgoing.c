/* outgoing.c: sends consensus messages to peers. */
#include "replicate/node/daemon.h"

#define APPEND_BYTES (1u << 20) /* size of the frames in one message, unless a single frame is larger */
#define QUEUED_BYTES (8u << 20) /* for a slow peer; the rest is dropped, and the driver requests it again */

static void send_encoded(struct rd_net *net, size_t peer, const struct rep_message *m) {
    struct rep_encoded e;
    if (rep_message_encode(m, &e))
        rd_net_send(net, peer, (struct rep_bytes[]){{e.head, e.head_len}, e.body}, 2);
}

/* Tells a peer to fetch segments, because it lacks frames that were compacted here. */
static void send_install(struct rd_daemon *d, size_t peer) {
    struct rep_message m[2];
    if (!rep_instead_of_compacted(d->host.driver, rd_log_compacted(d->host.log), m)) {
        rd_log_repeat_sealed(d->host.log);
        return;
    }
    send_encoded(d->members.net, peer, &m[0]);
    send_encoded(d->members.net, peer, &m[1]);
}

/* Reads the frames of an append when it is sent, in as many messages as they need. */
static int flush_peer(struct rd_daemon *d, size_t peer) {
    struct rd_outgoing *o = &d->outgoing[peer];
    struct rep_message m = o->append;
    uint32_t left = m.append.frames.count, sent;
    if (!o->any)
        return 0;
    o->any = false;
    if (!rd_net_is_up(d->members.net, peer) || d->members.peers[peer].raft_id != o->peer)
        return 0;
    if (m.append.prev_index < rd_log_compacted(d->host.log)) {
        send_install(d, peer);
        return 0;
    }
    if (!rep_outgoing(d->host.driver, &m))
        return 0;
    do {
        struct rep_frame prev = {0};
        if (m.append.prev_index > 0 && !rd_log_look(d->host.log, m.append.prev_index, &prev))
            return 0;
        m.append.prev_term = prev.term;
        m.append.prev_checksum = prev.checksum;
        m.append.frames = (struct rep_frames){0};
        int rc = left == 0 ? 0
                           : rd_log_read(d->host.log, m.append.prev_index + 1, left, APPEND_BYTES, &m.append.frames,
                                         d->host.err);
        if (rc < 0)
            return rc;
        send_encoded(d->members.net, peer, &m);
        sent = m.append.frames.count;
        m.append.prev_index += sent;
        left -= sent;
    } while (left > 0 && sent > 0 && rd_net_queued(d->members.net, peer) < QUEUED_BYTES);
    return 0;
}

/* Returns whether it continues the waiting append. */
static bool continues(const struct rd_outgoing *o, const struct rep_action *a) {
    const struct rep_append *had = &o->append.append, *more = &a->message->append;
    return o->any && o->peer == a->peer && o->append.term == a->message->term &&
           had->prev_index + had->frames.count == more->prev_index &&
           had->frames.count + more->frames.count <= REP_APPEND_FRAMES_MAX;
}

int rd_outgoing_add(struct rd_daemon *d, const struct rep_action *a) {
    size_t peer = rd_member_peer(&d->members, a->peer);
    if (!rd_net_is_up(d->members.net, peer) || d->members.peers[peer].raft_id != a->peer)
        return 0;
    struct rd_outgoing *o = &d->outgoing[peer];
    bool append = a->message->type == REP_APPEND;
    if (append && continues(o, a)) {
        o->append.append.frames.count += a->message->append.frames.count;
        o->append.append.commit = a->message->append.commit;
        return 0;
    }
    int rc = flush_peer(d, peer);
    if (rc < 0)
        return rc;
    if (append)
        *o = (struct rd_outgoing){.any = true, .peer = a->peer, .append = *a->message};
    else
        send_encoded(d->members.net, peer, a->message);
    return 0;
}

int rd_outgoing_flush(struct rd_daemon *d) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < d->members.book.count; i++)
        rc = flush_peer(d, i);
    return rc;
}
