/* leader_clock.c: the leader's clock as known to its followers. Deadlines of forwarded requests refer to it. The leader
 * broadcasts it continuously; the last value received plus the time since then never exceeds the actual clock. */
#include "replicate/requests/request.h"

#define FOLLOWER_MS 250u /* followers send theirs, too, so that every node knows who is responding */

void rd_clock_broadcast(struct rd_requests *r) {
    uint64_t now = es_monotonic_ms();
    if (!r->host->leads && now - r->clock_sent < FOLLOWER_MS)
        return;
    r->clock_sent = now;
    for (size_t i = 0; i < r->members->book.count; i++)
        rd_net_send_number(r->members->net, i, RD_CLOCK, now);
}

const char *rd_clock_take(struct rd_members *m, const struct rd_message *in) {
    if (in->len != REP_MESSAGE_HEAD || in->number == 0)
        return "sent an invalid clock";
    m->peers[in->peer].clock = in->number;
    m->peers[in->peer].clock_heard = es_monotonic_ms();
    return NULL;
}

uint64_t rd_clock_at(const struct rd_peer *p, uint64_t at) {
    if (at >= p->clock_heard)
        return p->clock + (at - p->clock_heard);
    uint64_t before = p->clock_heard - at;
    return p->clock > before ? p->clock - before : 0;
}
