/* leader_clock.c: the leader's clock as known to its followers. Deadlines of forwarded requests refer to it. The leader
 * broadcasts it continuously; the last value received plus the time since then never exceeds the actual clock. */
#include "replicate/node/daemon_internal.h"

#define FOLLOWER_MS 250u /* followers send theirs, too, so that every node knows who is responding */

void rd_clock_broadcast(struct rd_daemon *d) {
    uint64_t now = rd_now(d);
    if (!d->leads && now - d->clock_sent < FOLLOWER_MS)
        return;
    d->clock_sent = now;
    for (size_t i = 0; i < d->book.count; i++)
        if (d->leads || rd_net_version(d->net, i) >= RD_VERSION_MEMBERS)
            rd_net_send_number(d->net, i, RD_CLOCK, now);
}

const char *rd_clock_take(struct rd_daemon *d, const struct rd_message *in) {
    if (in->len != REP_MESSAGE_HEAD || in->number == 0)
        return "sent an invalid clock";
    d->peers[in->peer].clock = in->number;
    d->peers[in->peer].clock_heard = rd_now(d);
    return NULL;
}

uint64_t rd_clock_at(const struct rd_peer *p, uint64_t at) {
    if (at >= p->clock_heard)
        return p->clock + (at - p->clock_heard);
    uint64_t before = p->clock_heard - at;
    return p->clock > before ? p->clock - before : 0;
}
