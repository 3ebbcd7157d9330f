/* slow_disk.c: see slow_disk.h. */
#include "replicate/raft/slow_disk.h"

#include "replicate/raft/driver_internal.h"

#define SILENT_MS 1000u /* a node with a fast disk sends several messages meanwhile */

static uint64_t longer(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

static uint64_t shorter(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static uint64_t bounded(uint64_t sync_ms) {
    return shorter(sync_ms, REP_LENGTHENED_MAX_MS / REP_SYNCS_PER_TIMEOUT);
}

/* ---- this node's disk ---- */

void rep_sync_times_add(struct rep_sync_times *t, uint64_t now, uint64_t ms, bool has_hung) {
    if (now - t->period_began >= REP_SYNC_PERIOD_MS)
        *t = (struct rep_sync_times){.period_began = now, .previous = t->current, .longest_ended = t->longest_ended};
    t->latest_ms = ms;
    if (has_hung)
        return;
    const uint64_t longest_ms = longer(t->current.longest_ms, t->previous.longest_ms);
    /* One pause of the disk delays the log's sync and the probe together, which is no repetition. */
    const bool began_after_longest = now >= t->longest_ended + ms;
    if (began_after_longest)
        t->current.repeated_ms = longer(t->current.repeated_ms, shorter(ms, longest_ms));
    if (ms > longest_ms)
        t->longest_ended = now;
    t->current.longest_ms = longer(t->current.longest_ms, ms);
}

uint64_t rep_expected_sync_ms(const struct rep_sync_times *t) {
    return longer(t->latest_ms, longer(t->current.repeated_ms, t->previous.repeated_ms));
}

uint64_t rep_stall_ms(const struct rep_sync_times *t) {
    return longer(REP_STALL_MS, 2 * rep_expected_sync_ms(t));
}

/* ---- the disks of the voters ---- */

static bool majority_syncs_within(const struct rep_voter_disk *voters, size_t count, uint64_t ms) {
    size_t able = 0;
    for (const struct rep_voter_disk *v = voters; v < voters + count; v++)
        able += v->sync_ms <= ms && v->silent_ms <= longer(SILENT_MS, REP_SYNCS_PER_TIMEOUT * bounded(v->sync_ms));
    return able > count / 2;
}

uint64_t rep_majority_sync_ms(const struct rep_voter_disk *voters, size_t count) {
    uint64_t ms = 0;
    for (size_t i = 0; i < count; i++)
        ms = longer(ms, voters[i].sync_ms);
    for (size_t i = 0; i < count; i++)
        if (voters[i].sync_ms < ms && majority_syncs_within(voters, count, voters[i].sync_ms))
            ms = voters[i].sync_ms;
    return ms;
}

/* ---- the time-out ---- */

uint64_t rep_sync_ms_to_allow(bool is_leader, uint64_t own_ms, uint64_t majority_ms) {
    return is_leader ? bounded(own_ms) + bounded(majority_ms) : bounded(longer(own_ms, majority_ms));
}

uint64_t rep_election_ms(const struct rep_driver *d) {
    return d->raft.election_timeout;
}

int rep_allow_for_syncs(struct rep_driver *d, uint64_t now, uint64_t sync_ms) {
    assert(sync_ms <= 2 * bounded(sync_ms));
    if (!rep_begin(d, now))
        return REP_ESTOPPED;
    uint64_t ms = longer(d->options.election_ms, REP_SYNCS_PER_TIMEOUT * sync_ms);
    /* libraft keeps the start of the running timer, but draws its random length anew. If that happened all the time,
     * every node would soon draw a short one, and they would campaign together. */
    if (ms != rep_election_ms(d))
        raft_set_election_timeout(&d->raft, (unsigned)ms);
    return rep_settle(d);
}
