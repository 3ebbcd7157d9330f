/* driver_internal.h: interfaces between the parts of the driver, which driver.h lists.
 *
 * Invariants, asserted after each event (check in driver.c):
 *   D1  stored <= synced, stored <= last, committed <= synced <= last
 *   D2  committed never decreases, and nothing at or below it is ever cut
 *   D3  at most one persisted report per step, strictly increasing, never while installing
 *   D4  term and vote are unsaved only while the disk is stalled */
#ifndef REP_RAFT_DRIVER_INTERNAL_H
#define REP_RAFT_DRIVER_INTERNAL_H

#include <assert.h>
#include <raft.h>

#include "replicate/raft/driver.h"
#include "replicate/raft/slow_disk.h"

#define REP_PENDING_MAX 4096u /* undecided submissions: uncommitted entries must fit into the memory of peers */
#define REP_UNCOMMITTED_MAX 4096u
#define REP_PROBES_MAX 32u /* questions waiting for a quorum; the oldest one is dropped if there are more */

struct rep_chunk;

/* The actions of the current event, in order. */
struct rep_actions {
    struct rep_action *at;
    size_t count, room, taken;
    struct rep_chunk *memory; /* memory that they refer to */
    bool failed;              /* out of memory: the event failed */
};

struct rep_pending {
    uint64_t index, term;
    void *token;
};

struct rep_probe_state {
    uint64_t number, index, term;
    uint64_t answered[REP_SERVERS_MAX]; /* ids */
    size_t answered_count;
};

struct rep_driver {
    struct raft raft;
    struct rep_options options;
    struct rep_log log;
    uint64_t now, heard; /* last contact with the leader of the current term */
    struct rep_actions actions;
    bool started, stopped;
    bool diverged;         /* that is why it has stopped */
    bool stalled, unsaved; /* rep_stall; term or vote has changed since it began */
    char error[256];

    uint64_t last;              /* index of the newest frame written by REP_ACT_APPEND */
    uint64_t synced;            /* newest durable frame */
    uint64_t stored;            /* newest frame reported to raft as durable */
    uint64_t committed;         /* published */
    uint64_t epoch;             /* number of truncations */
    uint64_t snapshot;          /* newest frame known to raft */
    uint64_t snapshot_checksum; /* of that frame; finding it later can be slow */
    uint64_t snapshot_configuration_index;
    unsigned char snapshot_configuration[REP_CONFIGURATION_MAX];
    size_t snapshot_configuration_len;

    struct rep_install install; /* what the leader wants installed; last_index 0: nothing. Its membership is below */
    unsigned char install_configuration[REP_CONFIGURATION_MAX];
    bool fetched, installing; /* installing: from REP_ACT_ADOPT to rep_installed */

    uint64_t barrier_index, barrier_term; /* first entry of this node's term as leader */
    uint64_t told_term, told_leader;
    bool told_leads, told_ready, told_once;

    struct rep_pending pending[REP_PENDING_MAX]; /* a ring, ascending by index */
    size_t pending_first, pending_count;

    struct rep_server members[REP_SERVERS_MAX];
    size_t member_count;
    bool members_changed;
    uint64_t promoting; /* server to promote once it has caught up; 0: none */

    uint64_t probe_number;
    struct rep_probe_state probes[REP_PROBES_MAX];
    size_t probe_count;
};

/* ---- actions.c ---- */

/* Adds an action; the pointer is valid until the next one is added. Never NULL: if memory runs out, sets actions.failed
 * and returns a scratch action. */
struct rep_action *rep_act(struct rep_driver *d, enum rep_action_type type);

/* Returns zeroed memory that is valid until the next event; NULL: sets actions.failed. */
void *rep_memory(struct rep_driver *d, size_t len);
void rep_actions_clear(struct rep_actions *a);
void rep_actions_release(struct rep_actions *a);

/* ---- raft_adapter.c ---- */

/* Each calls raft_step once and turns its results into actions. Returns 0, or a RAFT_... code if nothing changed; fatal
 * errors stop the driver (d->stopped) and return 0. */
int rep_step_start(struct rep_driver *d, const struct rep_start *s, uint64_t term, uint64_t vote);
int rep_step_timeout(struct rep_driver *d);
int rep_step_persisted(struct rep_driver *d, uint64_t index);
int rep_step_submit(struct rep_driver *d, const struct rep_entry *entries, size_t count);
int rep_step_configuration(struct rep_driver *d, uint64_t index);
int rep_step_snapshot(struct rep_driver *d, uint64_t index, unsigned keep);
int rep_step_transfer(struct rep_driver *d, uint64_t id);
int rep_step_catch_up(struct rep_driver *d, uint64_t id);

/* entries: the verified contents of the message's frames; at most one configuration, as the first entry. */
int rep_step_append(struct rep_driver *d, uint64_t peer, const struct rep_message *m, uint64_t prev_index,
                    uint64_t prev_term, const struct rep_entry *entries, size_t count);
/* has: the log already has these frames, and raft only confirms it. *begins: it waits for rep_step_installed. */
int rep_step_install(struct rep_driver *d, uint64_t peer, const struct rep_message *m, bool has, bool *begins);
int rep_step_installed(struct rep_driver *d);
int rep_step_append_result(struct rep_driver *d, uint64_t peer, const struct rep_message *m);
int rep_step_vote(struct rep_driver *d, uint64_t peer, const struct rep_message *m);
int rep_step_vote_result(struct rep_driver *d, uint64_t peer, const struct rep_message *m);
int rep_step_timeout_now(struct rep_driver *d, uint64_t peer, const struct rep_message *m);

/* Has term and vote saved: now, or when the stall ends. */
void rep_save(struct rep_driver *d);

/* Stops the node. */
__attribute__((format(printf, 3, 4))) int rep_stop(struct rep_driver *d, int code, const char *format, ...);

/* ---- membership.c ---- */

size_t rep_servers_of(const struct raft_configuration *c, struct rep_server out[REP_SERVERS_MAX]); /* borrows names */
/* Updates d->members from raft's current membership. */
void rep_members_load(struct rep_driver *d);
bool rep_is_sole_voter(const struct rep_driver *d);
const struct rep_server *rep_member(const struct rep_driver *d, uint64_t id);

/* Promotes a server that has caught up. */
int rep_promote_due(struct rep_driver *d);

/* ---- driver.c ---- */

/* Begins an event. False: the driver has stopped. */
bool rep_begin(struct rep_driver *d, uint64_t now);

/* Ends an event and handles the consequences common to all. Returns 0 or REP_ESTOPPED. */
int rep_settle(struct rep_driver *d);

/* Like rep_settle, for an event with its own result rc. */
int rep_end(struct rep_driver *d, int rc);

/* The log as it will be after the pending actions. */
bool rep_look(const struct rep_driver *d, uint64_t index, struct rep_frame *out);

__attribute__((format(printf, 2, 3))) int rep_refuse(struct rep_driver *d, const char *format, ...);

/* Stop the node because a peer's message contradicts what Raft guarantees. */
int rep_stop_diverged(struct rep_driver *d, uint64_t index, uint64_t term);
int rep_stop_two_leaders(struct rep_driver *d, uint64_t peer, uint64_t term);

static inline bool leads(const struct rep_driver *d) {
    return d->raft.state == RAFT_LEADER;
}

/* ---- probe.c ---- */

int rep_receive_probe(struct rep_driver *d, uint64_t peer, const struct rep_message *m);
int rep_receive_probe_result(struct rep_driver *d, uint64_t peer, const struct rep_message *m);

/* Discards all open questions: this node no longer leads, or leads in another term. */
void rep_drop_probes(struct rep_driver *d);

/* ---- install.c ---- */

int rep_receive_install(struct rep_driver *d, uint64_t peer, const struct rep_message *m);

#endif
