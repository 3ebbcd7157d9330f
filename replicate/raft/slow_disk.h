/* slow_disk.h: the election time-out follows the disks.
 *
 * A host is silent while it saves a vote, truncates its log or begins a segment. An election takes two syncs in a row,
 * the candidate's and the voter's, so it never ends if the time-out is shorter than those. Each host therefore times
 * its syncs, tells its peers, and has the driver allow for its own disk and for those that a majority needs.
 *
 * Nodes may thus have different time-outs at any moment. That is
 * safe, because a time-out only decides when a node campaigns, listens to a candidate, steps down or gives up a
 * transfer. Nothing concludes from the passing of time that a node still leads:
 *
 *   - A commit needs a majority that has stored the frame in the leader's term.
 *   - A linearizable read needs a majority that confirms the leader's term after the read began (probe.c). A deposed
 *     leader that takes longer to step down gets neither majority.
 *   - An ordinary read may be as old as the node's stamp allows, which is two of its time-outs and a second. The stamp counts from
 *     before a linearizable read, and not from the last word of a leader (requests/consistent_reads.c).
 *   - A subscription's lease is begun and renewed by committed events, and has a length of its own
 *     (libcore/subscription/lease.h). If an election outlasts it, the holder stops delivering.
 *   - A forwarded append is valid in one term, until a deadline that comes from its client (requests/requests.c). */
#ifndef REP_RAFT_SLOW_DISK_H
#define REP_RAFT_SLOW_DISK_H

#include "replicate/raft/driver.h"

#define REP_SYNCS_PER_TIMEOUT 5u     /* a new segment takes up to four in a row */
#define REP_LENGTHENED_MAX_MS 15000u /* leaves room for an election with syncs of 5 s, the default disk_timeout */
#define REP_SYNC_PERIOD_MS 5000u     /* slow syncs are remembered for the rest of this period, and for the next one */
#define REP_STALL_MS 400u            /* on a fast disk, a sync that takes this long is a stall */

struct rep_sync_period {
    uint64_t longest_ms;
    uint64_t repeated_ms; /* the longest duration that an earlier recent sync had reached too */
};

/* The durations of a node's recent syncs. All zero: there were none. */
struct rep_sync_times {
    uint64_t period_began;
    struct rep_sync_period current, previous;
    uint64_t longest_ended; /* when a sync last ended that was longer than all recent ones */
    uint64_t latest_ms;
};

/* Records a sync that took `ms`, and has ended `now`. One that has hung is not remembered beyond the next one, so that a
 * disk which is back after an outage does not delay a failover. */
void rep_sync_times_add(struct rep_sync_times *t, uint64_t now, uint64_t ms, bool has_hung);
/* Returns how long a sync is expected to take: as long as the latest one, or as two recent ones have both taken. A single
 * slow sync is thus forgotten with the next fast one, while a disk that is slow again and again still counts as slow. */
uint64_t rep_expected_sync_ms(const struct rep_sync_times *t);
/* Returns how long a sync must be outstanding before the host calls rep_stall. A stalled node neither votes nor counts
 * votes, so the usual syncs of a slow disk must not be stalls. */
uint64_t rep_stall_ms(const struct rep_sync_times *t);

struct rep_voter_disk {
    uint64_t sync_ms;   /* as the voter has reported it; 0: unknown */
    uint64_t silent_ms; /* since its latest message; UINT64_MAX: it is not connected */
};

/* Returns how long a sync takes for the fastest majority of the voters. A voter that has been silent for longer than
 * its disk explains is not counted on. If no majority is left, it returns the time of the slowest voter. */
uint64_t rep_majority_sync_ms(const struct rep_voter_disk *voters, size_t count);

/* Returns the duration of a sync that this node must allow for. For a leader, that is the sum of both, because it first
 * begins a segment itself, and then waits while its followers do. REP_LENGTHENED_MAX_MS bounds each of the two. */
uint64_t rep_sync_ms_to_allow(bool is_leader, uint64_t own_ms, uint64_t majority_ms);

/* An event: sets the election time-out for that duration, but never below the configured one. */
int rep_allow_for_syncs(struct rep_driver *d, uint64_t now, uint64_t sync_ms);
uint64_t rep_election_ms(const struct rep_driver *d); /* Returns the time-out that is in force. */

#endif
