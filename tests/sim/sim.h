/* sim.h: a cluster in one process: the real driver, a simulated network and clock, and a store for each node that loses
 * unsynced writes when the node crashes. The seed determines the entire run.
 *
 *   sim.c         time, nodes, what the driver asks for, faults
 *   sim_net.c     messages: delayed, lost, duplicated, reordered, partitioned
 *   machine.c     wall clocks, hanging disks, and leaders that hand over
 *   slow_disks.c  election time-outs that differ, and a failover on slow disks
 *   oracle.c      invariants, checked at every step
 *   memory.c      a store in memory: frames, and how many of them are durable
 *   disk.c        the real libcore log on a disk that loses unsynced writes */
#ifndef SIM_H
#define SIM_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "replicate/raft/slow_disk.h"

#define SIM_NODES_MAX 7
#define SIM_STREAMS 4
#define SIM_SEEN_MAX 256
#define SIM_COPIES 4u /* of one request that leaders take at most */

struct sim;
struct sim_node;

/* ---- random numbers ---- */

uint64_t sim_random(struct sim *s);
uint64_t sim_below(struct sim *s, uint64_t n); /* 0 .. n - 1 */
bool sim_chance(struct sim *s, unsigned per_ten_thousand);

/* ---- client requests ---- */

enum sim_outcome { SIM_PENDING, SIM_WRITTEN, SIM_LOST, SIM_CONFLICT, SIM_REFUSED, SIM_UNKNOWN };

/* What a client has read of a stream on some node: the condition that nothing was appended to it since. */
struct sim_seen {
    char text[256]; /* of esdb_seen(); empty: no condition */
    uint32_t stream;
    uint64_t end_position;
    struct rep_frame last; /* that the node showed */
};

struct sim_op {
    uint32_t number;       /* from 1 */
    uint32_t stream;       /* 0 .. SIM_STREAMS - 1 */
    int64_t expected;      /* version, or -2: any */
    int64_t version;       /* that it got */
    uint64_t index;        /* of its frame */
    unsigned copies, lost; /* frames that leaders made of it; how many are known to be nowhere */
    int64_t copy_version[SIM_COPIES];
    enum sim_outcome outcome;
    uint64_t asked_at;
    const struct sim_seen *seen; /* NULL: none; several operations may share one */
};

/* One event as a walk through a log finds it. */
struct sim_event {
    uint64_t index, term;
    uint32_t op, stream;
    int64_t version;
    uint64_t position, epoch_us; /* 0 in a store without them */
};

/* ---- a node's store ---- */

/* An operation failed, and the node must stop. */
enum sim_death { SIM_ALIVE, SIM_POWER, SIM_ERROR, SIM_DAMAGED }; /* damaged: it detected corruption in its log */

struct sim_store_ops {
    /* len 0: an empty log, of a node that is to join. */
    void *(*create)(struct sim *s, unsigned node, uint64_t id, const unsigned char *configuration, size_t len);
    void (*destroy)(void *store);
    /* Opens the store after a start or crash. Returns false if a violation was reported. The store owns start, which
     * is valid until the next call. */
    bool (*start)(void *store, struct rep_start *start);
    /* Crashes the node. power: some unsynced writes are lost. */
    void (*crash)(void *store, bool power);
    bool (*look)(void *store, uint64_t index, struct rep_frame *out);
    int (*save)(void *store, uint64_t term, uint64_t vote);
    int (*cut)(void *store, uint64_t index);
    int (*append)(void *store, const struct rep_entry *entries, size_t count);
    /* Syncs; *upto is durable then. */
    int (*sync)(void *store, uint64_t *upto);
    void (*publish)(void *store, uint64_t committed);
    /* Frames first .. first + count - 1, as many as fit: sets frames. The bytes are the store's until the next call. */
    void (*read)(void *store, uint64_t first, uint32_t count, struct rep_frames *out);
    /* A frame for op at index and term: checks the expected version against everything in the log. 0, or 1: conflict; 2: a
     * barrier that rolls the segment over has to be submitted first; 3: an event with its id is there. Sets op->version. */
    int (*prepare)(void *store, struct sim_op *op, uint64_t index, uint64_t term, const unsigned char **frame,
                   size_t *len);
    /* The end of the log on disk, as opposed to in the page cache. */
    uint64_t (*durable)(void *store);
    /* The newest frame that a reader is shown. */
    uint64_t (*shown)(void *store);
    /* Calls fn for each event up to index. */
    void (*walk)(void *store, uint64_t upto, void (*fn)(void *context, const struct sim_event *e), void *context);
    /* Catch-up by segments, as in the daemon; NULL to catch up by frames. fetch copies at most `pieces` more pieces
     * from another node's store, up to frame `upto` with that checksum. It returns 0 if incomplete, 1 if complete
     * and verified, or an error code. adopt installs the result as the log. */
    int (*fetch)(void *store, void *from, uint64_t upto, uint64_t checksum, unsigned pieces);
    int (*adopt)(void *store, uint64_t upto, uint64_t checksum);
    /* Fails the calls-th disk change from now. With an errno, only that call fails; 0 means power loss. */
    void (*die)(void *store, unsigned calls, int error);
    enum sim_death (*dead)(void *store);
    /* Fills the disk, or frees space again. room: is there space for `len` bytes of frames? If NULL, sim.c keeps
     * count. */
    void (*fill)(void *store, bool full);
    bool (*room)(void *store, size_t len);
    /* Corrupts a byte of a frame, or a sector, so that it must be detected whatever else is lost. Returns false if no frame
     * qualifies. NULL: unsupported. */
    bool (*spoil)(void *store);
    /* Makes the condition of a read of out->stream. Returns false if it cannot. NULL: unsupported. */
    bool (*see)(void *store, struct sim_seen *out);
};
extern const struct sim_store_ops sim_memory_ops, sim_disk_ops;

/* ---- the cluster ---- */

#define SIM_QUESTIONS 64u

struct sim_slow_node {
    uint64_t sync_ms;                 /* added to each sync; 0: the disk is fast */
    uint64_t sends_at;                /* the host is waiting for its disk until then */
    uint64_t probe_began, probe_ends; /* the end is 0 between probes */
    uint64_t told_ms, told_at;        /* what its peers last heard about its syncs, and when */
    struct rep_sync_times times;
};

enum sim_slow_stage { SIM_NOT_SLOW, SIM_SLOW, SIM_LEADERLESS, SIM_FAST_AGAIN, SIM_SLOW_OVER };

struct sim_slow {
    uint64_t sync_ms, failover_ms; /* from the command line; 0: disks do not become slow */
    enum sim_slow_stage stage;
    uint64_t until;          /* the stage ends by then */
    struct sim_node *leader; /* when the disks became slow */
    bool is_idle;
    uint64_t awaited; /* the frame that its successor must commit; 0: none yet */
};

struct sim_node {
    struct sim *sim;
    unsigned number; /* 0 .. nodes - 1 */
    uint64_t id;     /* in raft: number + 1, and another one after it lost its disk: sim_node_of */
    bool up;
    unsigned boot; /* events of an earlier one are void */
    struct rep_driver *driver;
    void *store;
    uint64_t published; /* in this life */
    uint64_t epoch;     /* of the newest append */
    bool dirty, syncing;
    unsigned char *fetched; /* frames, for REP_ACT_ADOPT */
    size_t fetched_len;
    uint64_t fetched_first, fetched_last, fetched_checksum;
    uint64_t want_last, want_checksum; /* of the leader's newest wish */
    bool fetching;
    uint64_t tick_at, paused_until;
    int64_t clock_offset;
    int64_t skew_ms;                              /* of its wall clock */
    uint64_t hangs_since, hangs_until, stalls_at; /* no sync ends; the driver is told */
    bool stalled;
    uint32_t sync_ms; /* usual duration of a sync */
    struct sim_slow_node slow;
    bool full;
    bool starting; /* carrying out the actions of rep_start() */
    size_t space;  /* of a full disk, where the store does not know it */
    bool spoiled;  /* a byte of its log is corrupt: it must notice, */
    bool damaged;  /* and has */
    bool gave_up;  /* it stopped itself, and will be restarted */
    struct {
        uint64_t number, least; /* what was committed somewhere when it was asked */
    } question[SIM_QUESTIONS];  /* rep_confirm, by number */
};

struct sim_faults {
    unsigned drop, repeat, overtake; /* per ten thousand messages */
    uint32_t delay_ms;               /* at most, usually */
    unsigned crash_action;           /* per ten thousand actions: dies just before it */
    uint32_t crash_ms, partition_ms, pause_ms, jump_ms, transfer_ms, wipe_ms, error_ms, full_ms, spoil_ms, hang_ms,
        skew_ms;    /* mean time between; 0: never */
    unsigned power; /* per cent of the crashes */
    bool slow_disk;
    uint32_t trailing; /* frames that a log keeps for slow peers; 0: all */
};

struct sim_queue_entry;

struct sim {
    uint64_t seed, random[4];
    uint64_t now;
    const struct sim_store_ops *ops;
    unsigned nodes;
    struct sim_node node[SIM_NODES_MAX];
    struct sim_faults faults;
    bool healing, grows; /* grows: it begins with one voter */
    unsigned before;     /* frames that the first node had as a standalone store; none is a membership frame */
    bool retries;        /* clients retry, and requests stay in flight for a long time */
    bool worn;           /* disks also hang and get bad sectors, clocks are wrong, and clients have conditions */
    struct {
        bool planned;            /* the only fault of the nodes is a leader's disk that fails until appends go on */
        struct sim_node *victim; /* NULL: not now */
        uint64_t since;
    } outage;
    struct sim_slow slow;
    struct sim_seen seen[SIM_SEEN_MAX];
    size_t seen_count;
    bool cut_off[SIM_NODES_MAX][SIM_NODES_MAX]; /* from, to */
    struct sim_queue_entry *queue;
    size_t queued, queue_room;
    uint64_t sequence;
    struct sim_op *op;
    size_t op_count, op_room;
    uint64_t confirmed; /* questions that a majority answered */
    struct oracle *oracle;
    bool failed, trace;
    char violation[512];
    uint64_t steps, messages, commits, elections, crashes, cuts, wipes, installs, full, spoiled, hangs, skews, outages;
    const char *directory; /* of disk stores */
};

__attribute__((format(printf, 2, 3))) void sim_violation(struct sim *s, const char *format, ...);
__attribute__((format(printf, 2, 3))) void sim_trace(const struct sim *s, const char *format, ...);

/* ---- sim_net.c ---- */

struct sim_packet;
void sim_send(struct sim_node *from, uint64_t peer, const struct rep_message *m);
void sim_deliver(struct sim *s, struct sim_packet *p); /* frees it */
void sim_packet_free(struct sim_packet *p);

/* ---- sim.c ---- */

enum sim_what {
    SIM_TICK,
    SIM_PACKET,
    SIM_SYNC_END,
    SIM_SYNC_TOLD,
    SIM_FETCHED,
    SIM_INSTALLED,
    SIM_SPACE,
    SIM_CLIENT,
    SIM_RESTART,
    SIM_FAULT,
    SIM_WATCH,
    SIM_OPERATOR
};
void sim_schedule(struct sim *s, uint64_t at, enum sim_what what, unsigned node, uint64_t a, uint64_t b, void *packet);
#define SIM_IDS 16u
struct sim_node *sim_node_of(struct sim *s, uint64_t id); /* NULL: it has that id no more */
uint64_t sim_clock(const struct sim_node *n);
void sim_after_event(struct sim_node *n); /* carries out the driver's requests */
struct rep_disk sim_disk(struct sim_node *n);
void sim_fill(struct sim_node *n, bool full);

/* ---- machine.c ---- */

void sim_use_wall_clock(const struct sim_node *n); /* for the following calls of libcore */
void sim_skew(struct sim_node *n);
void sim_hang(struct sim_node *n, uint64_t ms);
bool sim_hangs(const struct sim_node *n);
void sim_watch_disks(struct sim *s); /* what each host does regularly */
void sim_begin_outage(struct sim_node *leader);
void sim_acknowledged(struct sim_node *by, const struct sim_op *op);

/* ---- slow_disks.c ---- */

void sim_vary_timeouts(struct sim *s); /* regularly, before sim_slow_down */
void sim_slow_down(struct sim_node *leader);
void sim_watch_slow_disks(struct sim *s);                    /* regularly, after it */
void sim_follow_disks(struct sim_node *n);                   /* sets the election time-out */
void sim_wait_for_syncs(struct sim_node *n, unsigned count); /* blocks the host, if its disk is slow */
uint64_t sim_sends_at(const struct sim_node *n);             /* when a message leaves that the driver asks for now */

/* ---- oracle.c ---- */

struct oracle *oracle_new(void);
void oracle_free(struct oracle *o);
void oracle_begin(struct sim *s, const struct rep_frame *f); /* it is committed on all nodes that begin with a log */
void oracle_leads(struct sim_node *n, uint64_t term);
void oracle_committed(struct sim_node *n, uint64_t to);
void oracle_wiped(struct sim_node *n);
void oracle_started(struct sim_node *n);
void oracle_shown(struct sim_node *n);
void oracle_end(struct sim *s); /* all nodes have converged */
bool oracle_is_committed(const struct sim *s, uint64_t index, uint64_t checksum);
uint64_t oracle_max(const struct sim *s);
uint64_t oracle_published(const struct sim_node *n); /* over all lives of the node */

#endif
