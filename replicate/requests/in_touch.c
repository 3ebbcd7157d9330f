/* in_touch.c: tells a client whether it is worth waiting at this node. */
#include "replicate/requests/requests.h"

#define SILENCE_MS 400u /* a leader sends its clock eight times meanwhile */

/* Raft alone would take an election time-out to notice, and a replica, which never campaigns, keeps its leader forever. */
static bool is_out_of_touch(const struct rd_members *m, struct rd_diagnosis *why) {
    const struct rd_host *host = m->host;
    if (rd_is_isolated(m, why))
        return true;
    if (host->leads)
        return false;
    size_t leader = rd_member_peer(m, host->leader);
    if (!rd_net_is_up(m->net, leader))
        return rd_diagnose(why, "the leader, %s, cannot be reached", rd_member_name(m, host->leader));
    if (es_monotonic_ms() - m->peers[leader].heard > SILENCE_MS)
        return rd_diagnose(why, "the leader, %s, is silent", rd_member_name(m, host->leader));
    return false;
}

void rd_answer_in_touch(const struct rd_members *m, struct rd_client *client) {
    struct rd_diagnosis why;
    if (is_out_of_touch(m, &why))
        rd_client_text(client, ESDB_EUNAVAILABLE, why.text);
    else
        rd_client_text(client, 0, "yes\n");
}
