/* install.c: catching up when the log ends before the oldest frame that the leader still sends. The host fetches what
 * is missing from any peer while this node continues as before. Only then is libraft told, which discards its knowledge
 * of the log. */
#include <string.h>

#include "libcore/esdb.h"
#include "replicate/raft/driver_internal.h"

bool rep_instead_of_compacted(const struct rep_driver *d, uint64_t compacted, struct rep_message out[2]) {
    struct rep_frame f;
    if (!leads(d) || d->snapshot < compacted || d->snapshot_configuration_index == 0 || !rep_look(d, d->snapshot, &f))
        return false;
    out[0] = (struct rep_message){.type = REP_INSTALL, .term = rep_term(d)};
    out[0].install = (struct rep_install){.last_index = f.index,
                                          .last_term = f.term,
                                          .last_checksum = f.checksum,
                                          .configuration_index = d->snapshot_configuration_index,
                                          .configuration = d->snapshot_configuration,
                                          .configuration_len = d->snapshot_configuration_len};
    out[1] = (struct rep_message){.type = REP_APPEND, .term = rep_term(d)};
    out[1].append = (struct rep_append){
        .prev_index = f.index, .prev_term = f.term, .prev_checksum = f.checksum, .commit = d->committed};
    return true;
}

int rep_fetched(struct rep_driver *d, uint64_t now, uint64_t index) {
    if (!rep_begin(d, now))
        return REP_ESTOPPED;
    d->fetched = index != 0 && index == d->install.last_index; /* otherwise the leader sends more in the meantime */
    return rep_settle(d);
}

int rep_installed(struct rep_driver *d, uint64_t now) {
    struct rep_frame f;
    if (!rep_begin(d, now))
        return REP_ESTOPPED;
    if (!d->installing)
        return rep_refuse(d, "no installation in progress");
    d->installing = d->fetched = false;
    d->last = d->synced = d->stored = d->install.last_index;
    if (!rep_look(d, d->last, &f) || f.term != d->install.last_term || f.checksum != d->install.last_checksum)
        rep_stop(d, ESDB_ECORRUPT, "frame %llu does not match the leader's description", (unsigned long long)d->last);
    d->snapshot = d->last;
    d->snapshot_checksum = f.checksum;
    d->snapshot_configuration_index = d->install.configuration_index;
    d->snapshot_configuration_len = d->install.configuration_len;
    memcpy(d->snapshot_configuration, d->install_configuration, d->install.configuration_len);
    rep_step_installed(d);
    d->install.last_index = 0;
    d->members_changed = true;
    return rep_settle(d);
}

/* Keep the frames that this node already has: they were acknowledged, and a majority may depend on them. */
static void adopt(struct rep_driver *d) {
    assert(d->fetched && !d->installing && d->install.last_index > d->committed);
    d->epoch++;
    d->last = d->synced = d->stored = d->committed;
    d->installing = true;
    struct rep_action *a = rep_act(d, REP_ACT_ADOPT);
    a->index = d->install.last_index;
    a->epoch = d->epoch;
}

static bool possible(const struct rep_message *m) {
    const struct rep_install *i = &m->install;
    return i->last_index != 0 && i->last_term != 0 && i->last_term <= m->term && i->configuration_index != 0 &&
           i->configuration_index <= i->last_index && rep_configuration_check(i->configuration, i->configuration_len);
}

int rep_receive_install(struct rep_driver *d, uint64_t peer, const struct rep_message *m) {
    const struct rep_install *i = &m->install;
    struct rep_frame f;
    bool begins = false;
    if (!possible(m))
        return rep_refuse(d, "invalid installation");
    if (rep_leader(d) == d->options.id && m->term == rep_term(d))
        return rep_stop_two_leaders(d, peer, m->term);
    bool there = rep_look(d, i->last_index, &f) && f.term == i->last_term;
    if (there && f.checksum != i->last_checksum)
        return rep_stop_diverged(d, i->last_index, i->last_term);
    if (there && !d->installing)
        rep_step_install(d, peer, m, true, &begins);
    if (there || d->installing || m->term < rep_term(d) || i->last_index <= d->committed)
        return 0;
    bool same = d->install.last_index == i->last_index && d->install.last_term == i->last_term &&
                d->install.last_checksum == i->last_checksum;
    d->install = *i;
    d->install.configuration = NULL;
    memcpy(d->install_configuration, i->configuration, i->configuration_len);
    if (same && d->fetched) {
        rep_step_install(d, peer, m, false, &begins);
        if (begins && !d->stopped)
            adopt(d);
        return 0;
    }
    d->fetched = false;
    struct rep_action *a = rep_act(d, REP_ACT_INSTALL);
    a->peer = peer;
    a->message = m;
    return 0;
}
