/* diagnosis.c: explains why the cluster is unavailable, naming the nodes concerned. */
#include <stdarg.h>
#include <stdio.h>

#include "libcore/base/node_advice.h"
#include "replicate/membership/members.h"

bool rd_diagnose(struct rd_diagnosis *out, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(out->text, sizeof out->text, format, args);
    va_end(args);
    return true;
}

bool rd_is_unreachable(const struct rd_members *m, size_t peer) {
    const char *name = m->book.nodes[peer].name;
    return peer != m->book.self && !rd_is_removed(m, name) && !rd_is_replica(m, name) && !rd_net_is_up(m->net, peer);
}

bool rd_votes_are_lost(const struct rd_members *m, struct rd_diagnosis *out) {
    char names[RD_NAMES_SIZE];
    if (m->host->leader != 0 || rd_majority_has_stores(m, m->book.count) ||
        !rd_members_list(m, rd_has_lost_vote, ",", names))
        return false;
    return rd_diagnose(out,
                       "no leader can be elected, because %s came back with an empty store; put the old store back if "
                       "it is intact, or "
                       "stop %s and restart a node that has its store with --recover --without %s. " ES_RECOVER_LOSS,
                       names, names, names);
}

bool rd_is_isolated(const struct rd_members *m, struct rd_diagnosis *out) {
    char names[RD_NAMES_SIZE];
    if (rd_was_removed(m))
        return rd_diagnose(out,
                           "this node, %s, was removed; if another node has replaced it, stop it for good; "
                           "otherwise, to re-add it, run esdb-cluster add %s on another node",
                           m->config->node, m->config->node);
    if (m->host->leader != 0)
        return rd_other_history_forbids(m, out);
    if (rd_votes_are_lost(m, out))
        return true;
    if (rd_members_list(m, rd_is_unreachable, ", ", names))
        return rd_diagnose(out,
                           "there is no leader: cannot reach %s; check that esdb-raftd is running there (if a majority "
                           "is lost for good, esdb-cluster check says what to do)",
                           names);
    return rd_diagnose(out, "there is no leader yet; if this persists, see the log of esdb-raftd on each node");
}

void rd_explain(const struct rd_members *m, struct rd_diagnosis *out) {
    if (!rd_is_isolated(m, out))
        rd_diagnose(out, "the leader, %s, did not accept it in time (see esdb-cluster status)",
                    rd_member_name(m, m->host->leader));
}
