/* driver.h: the consensus of one node as a pure state machine over libraft's raft_step(). It performs no
 * I/O and reads no clock: a host (the daemon or the simulator) passes it events and carries out its actions in order.
 *
 *     rep_start, rep_tick, rep_receive, rep_persisted, ...      events in; they return 0, or a negative code
 *     rep_next                                                  actions out, until it returns NULL
 *     rep_deadline                                              latest time for the next rep_tick
 *
 * After each event, the host must take and carry out all actions, until rep_next returns NULL, before it passes the
 * next event. Pointers in events and actions are borrowed: memory passed with an event must stay valid until its
 * actions are done.
 *
 * An entry of the raft log is a frame of the event log. The driver never holds frames: it refers to them by index and
 * term, and gets their checksums from the host (struct rep_log). Times are milliseconds of a monotonic clock.
 *
 * Distributions build libraft with NDEBUG, so a violated precondition corrupts its state silently. The driver therefore
 * checks every precondition itself, and tests/sim/asserts runs it against a build with assertions.
 *
 *   driver.c        events, and validation of everything passed to libraft
 *   raft_adapter.c  all calls of raft_step
 *   actions.c       the queue of actions
 *   membership.c    membership changes
 *   install.c       catching up by segments, which libraft sees as installing a snapshot
 *   probe.c         confirmation of leadership for linearizable reads
 *   full_disk.c     a disk that is full, or stalled
 *   slow_disk.c     the election time-out on slow disks, with a header of its own
 *   message.c       the encoding of messages */
#ifndef REP_RAFT_DRIVER_H
#define REP_RAFT_DRIVER_H

#include "replicate/raft/message.h"

/* ---- read access to the log ---- */

struct rep_frame {
    uint64_t index, term, checksum;
    uint8_t kind; /* FMT_FRAME_... */
};

struct rep_log {
    void *context;
    /* Returns the frame at index in the local log, synced or not. False: no such frame. Must be fast near the end of
     * the log, and reflect earlier actions: frames written by REP_ACT_APPEND exist, those removed by REP_ACT_CUT do
     * not. */
    bool (*look)(void *context, uint64_t index, struct rep_frame *out);
};

/* ---- starting ---- */

enum rep_role { REP_STANDBY = 0, REP_VOTER = 1 };

struct rep_server {
    uint64_t id; /* never 0; not reused after the server was removed */
    const char *address;
    enum rep_role role;
};

struct rep_options {
    uint64_t id;
    const char *address;
    unsigned election_ms;  /* 0: 200; slow disks lengthen it (slow_disk.h) */
    unsigned heartbeat_ms; /* 0: 25 */
    unsigned seed;         /* seed for the randomized timeouts */
};

/* What raft remembers of a recent frame. */
struct rep_past {
    uint64_t term;
    uint8_t kind;
    const unsigned char *payload; /* of a configuration frame; otherwise NULL */
    size_t payload_len;
};

/* The durable state on this node's disk. */
struct rep_start {
    uint64_t term, vote; /* of raft/state; 0 for a new node */
    uint64_t committed;  /* newest frame in the log that is known to be committed; 0: none */
    uint64_t committed_term;
    uint64_t configuration_index; /* of the newest membership at or below committed; 0: none */
    const unsigned char *configuration;
    size_t configuration_len;
    uint64_t first;              /* index of past[0], at most committed + 1 */
    const struct rep_past *past; /* up to the last frame of the log */
    size_t past_count;
};

/* ---- actions ---- */

enum rep_action_type {
    REP_ACT_SAVE = 1, /* make term and vote durable before any later action */
    REP_ACT_CUT, /* remove frame `index` and all later ones, which are never committed; durable before the next write */
    REP_ACT_APPEND,  /* write these entries, and call rep_persisted with `epoch` once they are durable */
    REP_ACT_SEND,    /* send `message` to `peer`; it may get lost. For the frames of an append, see rep_outgoing */
    REP_ACT_COMMIT,  /* everything up to `index` is committed, and durable here: publish it */
    REP_ACT_ANSWER,  /* the outcome of a submission */
    REP_ACT_ROLE,    /* role or leader changed */
    REP_ACT_MEMBERS, /* the current membership changed: rep_members */
    /* Fetch the frames after the committed one, up to the one named in `message->install`, from any peer, without
     * modifying the log; then call rep_fetched. Repeated requests do not restart a fetch in progress. */
    REP_ACT_INSTALL,
    /* Replace the log with the fetched frames, up to frame `index`, make it durable, and call rep_installed. Identical
     * frames must not be rewritten, since they may be committed. From the first frame that differs, truncate the log as
     * for REP_ACT_CUT and append the rest. `epoch` as for REP_ACT_APPEND. */
    REP_ACT_ADOPT,
    /* the answer to rep_confirm(number): `index` was committed when the question was asked, or `result` < 0 */
    REP_ACT_PROBED,
    REP_ACT_STOP, /* this node must stop immediately, for the reason in `text`, and pass no more events */
};

/* A frame to write. It is either complete, or described by its contents, and then built by the host. For a frame from
 * a peer, the driver has already verified header, payload and chain. */
struct rep_entry {
    uint64_t index, term;
    uint8_t kind;               /* FMT_FRAME_EVENTS, _BARRIER, _CONFIGURATION, ... */
    uint8_t flags;              /* FMT_FRAME_ROLLS; set by the host if frame is NULL */
    const unsigned char *frame; /* header and payload; NULL: build it */
    size_t frame_len;
    const unsigned char *payload; /* contents of a frame to be built, or of one from a peer */
    size_t payload_len;
};

enum rep_answer {
    REP_WRITTEN = 0, /* committed at that index */
    REP_LOST = 1,    /* a committed entry rules this one out: it was not written and never will be */
};

struct rep_action {
    enum rep_action_type type;
    uint64_t term, vote;             /* SAVE; ROLE: the term */
    uint64_t index;                  /* CUT, COMMIT, ANSWER, PROBED */
    uint64_t epoch;                  /* APPEND, ADOPT: to be passed to rep_persisted */
    const struct rep_entry *entries; /* APPEND */
    size_t entry_count;
    uint64_t peer;                     /* SEND; INSTALL: the leader */
    const struct rep_message *message; /* SEND, INSTALL */
    void *token;                       /* ANSWER */
    enum rep_answer answer;
    uint64_t leader; /* ROLE: 0: none known */
    bool leads;      /* ROLE: this node is the leader */
    /* ROLE: it has also committed a barrier in its term, and accepts appends, reads and membership changes */
    bool ready;
    uint64_t number; /* PROBED */
    int result;
    int code; /* STOP: an ESDB_E... code */
    const char *text;
};

/* ---- events ---- */

struct rep_driver;

/* Result codes of events, in addition to -ENOMEM. After REP_ESTOPPED, only rep_driver_close may be called. */
enum {
    REP_ENOTLEADER = -20001, /* not the leader, not ready yet, or transferring leadership */
    REP_EBUSY = -20002,      /* too many uncommitted entries, or another membership change is in progress: try again */
    REP_EREFUSED = -20003,   /* invalid; see rep_error */
    REP_ESTOPPED = -20004,   /* REP_ACT_STOP was returned */
};

int rep_driver_open(const struct rep_options *options, const struct rep_log *log, struct rep_driver **out);
void rep_driver_close(struct rep_driver *d);
const char *rep_error(const struct rep_driver *d); /* Returns why the last event was rejected. */
/* Returns whether it has stopped at what Raft rules out, unless a node has forgotten what it confirmed or voted. */
bool rep_has_diverged(const struct rep_driver *d);

/* The first event. */
int rep_start(struct rep_driver *d, uint64_t now, const struct rep_start *start);

/* rep_deadline has passed. Calling it earlier or more often is harmless. */
int rep_tick(struct rep_driver *d, uint64_t now);

/* A message from an authenticated peer. REP_EREFUSED: it is malformed, and the connection should be closed. */
int rep_receive(struct rep_driver *d, uint64_t now, uint64_t peer, const struct rep_message *m);

/* The leader of `term` has reported, in the answer to a forwarded append, that frame `index` is committed. This saves
 * waiting for its next heartbeat. Has no effect unless this node has that frame and is still in that term. */
int rep_learn_commit(struct rep_driver *d, uint64_t now, uint64_t term, uint64_t index);

/* rep_tick and rep_receive while the disk may be full (full_disk.c). room: returns whether there is space for `len` bytes of
 * frames in addition to the barrier of a new leader. make_room, which may be NULL: tries to free space for the first `len` bytes
 * of a leader's frames, and returns how many of those bytes fit now. act: carries out the actions between the parts of an
 * append; false: this node has stopped. */
struct rep_disk {
    void *context;
    bool (*room)(void *context, size_t len);
    size_t (*make_room)(void *context, const struct rep_frames *frames, size_t len);
    bool (*act)(void *context);
};
/* False: this node must not become the leader now, and rep_tick must be postponed. */
bool rep_may_lead(const struct rep_driver *d, const struct rep_disk *disk);
/* Like rep_receive, but accepts only as many frames as there is space for. REP_ESTOPPED also if act returned false. */
int rep_receive_to(struct rep_driver *d, uint64_t now, uint64_t peer, const struct rep_message *m,
                   const struct rep_disk *disk);

/* Whether the disk is stalled: a sync has been outstanding for so long that the host must not wait for another one. In
 * the meantime, rep_may_lead is false for a follower, and rep_receive_to accepts only frames that continue the log.
 * A new term or vote stays in memory, so the node can step down and knows its leader. From then on it sends and writes
 * nothing: to its peers it is a node that died before it saved them. REP_ACT_SAVE follows when the stall ends. */
int rep_stall(struct rep_driver *d, uint64_t now, bool stalled);

/* All frames up to `index` are durable. epoch: of the newest REP_ACT_APPEND when the sync *started*, so that reports
 * from before a truncation are ignored. Late, repeated and lower reports are harmless. */
int rep_persisted(struct rep_driver *d, uint64_t now, uint64_t index, uint64_t epoch);

/* A segment ends at the committed frame `index`: frames more than `keep` before it are forgotten. Peers that need them
 * will be told to fetch everything up to `index`. */
int rep_sealed(struct rep_driver *d, uint64_t now, uint64_t index, uint64_t keep);

/* All frames up to `index`, as named by a REP_ACT_INSTALL, were fetched and continue the local log. The next request
 * from the leader triggers REP_ACT_ADOPT. Until rep_installed, this node accepts no frames and does not vote. */
int rep_fetched(struct rep_driver *d, uint64_t now, uint64_t index);
int rep_installed(struct rep_driver *d, uint64_t now);

/* Submits a client's entries, one per frame. Requires rep_ready. Frames must be built for rep_next_index and rep_term,
 * in order, complete (or with frame NULL for a barrier), and continue the chain. On success, REP_ACT_APPEND writes
 * them, and REP_ACT_ANSWER with `token` (NULL: no answer) follows when the last of them is decided, possibly after this
 * node has lost leadership. This can take arbitrarily long, so the host needs a timeout. On failure, nothing was
 * appended. */
int rep_submit(struct rep_driver *d, uint64_t now, const struct rep_entry *entries, size_t count, void *token);

/* Changes the membership, one change at a time, on a ready leader. add: as a standby. promote: makes a standby a voter
 * once it has caught up, unless that takes too long; REP_ACT_MEMBERS follows when the change is in force. remove:
 * removes a server. */
int rep_add(struct rep_driver *d, uint64_t now, uint64_t id, const char *address);
int rep_promote(struct rep_driver *d, uint64_t now, uint64_t id);
int rep_remove(struct rep_driver *d, uint64_t now, uint64_t id);

/* Transfers leadership to a voter (0: any). REP_ACT_ROLE follows when this node is no longer the leader. */
int rep_transfer(struct rep_driver *d, uint64_t now, uint64_t id);

/* Asks, on a ready leader, whether it still leads. REP_ACT_PROBED returns the committed index that a read must wait
 * for. There is no answer if messages are lost: ask again with another number. */
int rep_confirm(struct rep_driver *d, uint64_t now, uint64_t *number);

/* ---- what to do next ---- */

const struct rep_action *rep_next(struct rep_driver *d);
uint64_t rep_deadline(const struct rep_driver *d);

/* ---- state ---- */

uint64_t rep_term(const struct rep_driver *d);
uint64_t rep_next_index(const struct rep_driver *d); /* after the last frame of the log */
uint64_t rep_committed(const struct rep_driver *d);  /* as published by REP_ACT_COMMIT */
uint64_t rep_leader(const struct rep_driver *d);     /* 0: unknown; this node's own id if it leads */
bool rep_ready(const struct rep_driver *d);

/* Returns the newest membership, committed or not, borrowed until the next event, and its size. */
size_t rep_members(const struct rep_driver *d, const struct rep_server **out);

size_t rep_voters(const struct rep_server *servers, size_t count); /* Returns how many of them vote. */

/* On the leader: the newest frame confirmed by a peer. False: unknown. */
bool rep_match(const struct rep_driver *d, uint64_t id, uint64_t *index);

/* Returns whether an append requested by REP_ACT_SEND is still valid, which it is not after a change of term or role,
 * or a truncation. Check this when filling in and sending the message, which may happen later. m->append.frames.count
 * is the requested number of frames. The host fills in frames and prev_checksum from the log; it may send fewer
 * frames, or several messages. */
bool rep_outgoing(const struct rep_driver *d, const struct rep_message *m);

/* Builds the messages that replace an append whose frames begin at or before `compacted`, the newest frame that the
 * host can no longer read: a request to fetch segments, and a heartbeat. (libraft shortens its trail only for a newer
 * snapshot, which may be impossible until that peer has caught up.) They are borrowed until the next event. False: this
 * node does not lead, or rep_sealed has not reached that frame. */
bool rep_instead_of_compacted(const struct rep_driver *d, uint64_t compacted, struct rep_message out[2]);

/* A membership as the payload of a configuration frame. encode: returns the length; 0: too large or invalid. check:
 * returns whether it is well-formed. */
size_t rep_configuration_encode(const struct rep_server *servers, size_t count,
                                unsigned char out[REP_CONFIGURATION_MAX]);
bool rep_configuration_check(const unsigned char *bytes, size_t len);

/* Decodes a configuration accepted by rep_configuration_check; addresses refer to bytes. Returns the number of servers. */
size_t rep_configuration_decode(const unsigned char *bytes, size_t len, struct rep_server out[REP_SERVERS_MAX]);

#endif
