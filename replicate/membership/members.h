/* members.h: the cluster as this node knows it. Three lists say who belongs to it:
 *
 *   the roster          what the events of "$cluster" add up to: names, keys, invitations, removals (roster.h)
 *   the book            whom this node talks to, and where (net/book.h); `peer` is always an index in it
 *   raft's membership   who votes, by raft id (rep_members); the leader moves it towards the other two */
#ifndef RD_MEMBERSHIP_MEMBERS_H
#define RD_MEMBERSHIP_MEMBERS_H

#include "replicate/host/host.h"
#include "replicate/membership/roster.h"
#include "replicate/net/net.h"
#include "replicate/storage/node_store.h"

#define RD_NAMES_SIZE 100u /* a list of nodes in a message */

struct rd_peer {
    uint64_t raft_id; /* 0: it has not introduced itself since this node started */
    uint64_t incarnation;
    uint64_t segment_size;        /* of its store; 0: it has not told */
    uint64_t clock, clock_heard;  /* the clock it last reported, and when that arrived; 0: none yet */
    uint64_t heard;               /* arrival time of its latest message */
    uint64_t match, advanced_at;  /* on the leader: the last frame that it has confirmed, and when it last kept up */
    uint64_t can_write_until;     /* on the leader: how long its word that its disk can write is relied on */
    uint64_t sync_ms;             /* how long it says that its syncs take; 0: it has not told */
    bool reports_removal;         /* it says that this node was removed */
    bool told_removed;            /* the last introduction sent to it said that it was removed */
    struct rd_finding last_words; /* why it has stopped, if it has said so; otherwise the word is "" */
};

/* A caller that is no member of this node's cluster. */
struct rd_outsider {
    unsigned char key[RD_KEY_SIZE];
    char name[RD_NAME_MAX + 1]; /* in another history that has this node as a member; "": it is of no interest */
    struct rd_address address;
    uint64_t until; /* it is forgotten then */
    bool must_be_told;
};

struct rd_other_history {
    uint64_t bootstrap_at; /* --bootstrap listens for an earlier cluster until then; 0: it does not */
    bool has_store;        /* meanwhile: a standalone one */
    struct rd_outsider callers[REP_SERVERS_MAX];
    bool any; /* one of them may be a member of another history */
    /* of the thread that introduces this node to one of them */
    uv_work_t work;
    bool telling;
    size_t turn;
    struct rd_outsider told;
    unsigned char introduction[RD_INTRODUCTION_SIZE];
};

enum rd_stop_cause { RD_STOP_OTHER, RD_STOP_ROLLED_BACK, RD_STOP_DIVERGED };

struct rd_cluster_events {
    esdb *db;
    uint64_t version;            /* next version of "$cluster" */
    uint64_t committed, read_at; /* when it was last read */
    uint64_t term;               /* for the leader that knows all of them */
    uint64_t least, least_term;  /* confirmed once this index is committed */
    bool formed;                 /* all configured nodes have been voters */
    bool fork_recorded;          /* the position at which this history was restored is in the log */
    bool recovery_recorded;      /* the roster that --recover left is in the log */
    bool inherits_removal;       /* an earlier incarnation has removed a node with this one's name */
    bool has_proofs;             /* the log says that they were turned on */
    uint64_t writing_until;      /* an event is being written */
};

struct rd_hand_over {
    uint64_t tried, tried_term, again_at; /* on the leader: the latest successor, and when the next may be tried */
    uint64_t told_term, told_at;          /* on a follower: the latest message about its disk */
    bool told_can_write;
};

struct rd_members {
    struct rd_host *host;
    const struct rd_config *config; /* the host's */
    struct rd_net *net;             /* NULL before it is opened, and after it is closed */
    struct rd_roster roster;
    struct rd_book book;
    struct rd_peer peers[REP_SERVERS_MAX];  /* in the order of the book */
    bool has_only_archive[REP_SERVERS_MAX]; /* it responds, and the others may have yet to copy one of its archives */
    struct rd_cluster_events cluster;
    struct rd_hand_over hand_over;
    struct {
        uint64_t told_at;    /* when the peers were last told how long this node's syncs take */
        uint64_t allowed_ms; /* as last passed to rep_allow_for_syncs */
    } sync_time;
    struct rd_other_history other;
    enum rd_stop_cause stop_cause;
    uint64_t save_book_at; /* when to try again; 0: it is saved */
    uint64_t left_in;      /* the version of the roster with which a peer said that this node has left; 0: none */
    bool change_postponed; /* and that was logged */
    /* Appends an event of this node itself, idempotently, through the current leader. It may get lost. */
    void (*append)(void *append_to, const struct esdb_new_event *e, int64_t expected, uint32_t timeout_ms);
    void *append_to;
};

/* ---- diagnosis.c ---- */

struct rd_diagnosis {
    char text[448];
};
/* Sets the text, and returns true. */
__attribute__((format(printf, 2, 3))) bool rd_diagnose(struct rd_diagnosis *out, const char *format, ...);
bool rd_is_unreachable(const struct rd_members *m, size_t peer); /* and it should be a voter */
/* Returns whether this node was removed, has no leader or must not write, and says so. */
bool rd_is_isolated(const struct rd_members *m, struct rd_diagnosis *out);
/* Returns whether so many voters have lost their stores that no leader can be elected, and names them. */
bool rd_votes_are_lost(const struct rd_members *m, struct rd_diagnosis *out);
/* Describes why nothing can be written or confirmed at the moment. */
void rd_explain(const struct rd_members *m, struct rd_diagnosis *out);

/* ---- contacts.c ---- */

/* Returns the address at which peers should call this node. */
void rd_own_address(const struct rd_config *c, struct rd_address *out);
bool rd_is_restored(const struct rd_members *m); /* the cluster was formed from a backup; needs the log */
void rd_contacts_open(struct rd_members *m);
void rd_contacts_configure(struct rd_members *m); /* enters the configured nodes */
/* Enters a node that this host trusts. The leader makes it a member when it connects. */
void rd_contacts_admit(struct rd_members *m, const char *name, const unsigned char key[RD_KEY_SIZE],
                       const struct rd_address *address);
/* Adds an address at which a peer may be found. */
void rd_contacts_hint(struct rd_members *m, size_t peer, const struct rd_address *address);
void rd_contacts_changed(struct rd_members *m);        /* the roster has: updates, saves and sends the book */
void rd_contacts_follow_members(struct rd_members *m); /* raft's membership has changed */
void rd_contacts_connected(struct rd_members *m, size_t peer);
void rd_contacts_send(struct rd_members *m, size_t peer);
const char *rd_contacts_take(struct rd_members *m, const struct rd_message *in);
void rd_contacts_save(struct rd_members *m);
void rd_contacts_tick(struct rd_members *m);
/* Returns the roster with the book's addresses; full: also with its keys, and with nodes that only it has. */
void rd_contacts_roster(const struct rd_members *m, struct rd_roster *out);
void rd_contacts_full_roster(const struct rd_members *m, struct rd_roster *out);
struct rd_record rd_contacts_record(const struct rd_members *m, size_t peer);
/* Sets the error for a store whose cluster was recovered, as described by `newer`. Returns its code. */
int rd_fail_superseded(struct rd_members *m, const struct rd_roster *newer);

/* ---- discovered.c ---- */

int rd_discovered_save(const struct rd_members *m, struct esdb_error *err);
void rd_discovered_load(struct rd_members *m); /* into the book, after the configuration and the roster */

/* ---- other_history.c ---- */

bool rd_is_founder(const struct rd_members *m); /* the oldest member of a history that was not recovered */
/* For the net's `hears` and `stranger`. Before the bootstrap, peers are treated as strangers too. */
bool rd_other_history_hears(struct rd_members *m, const unsigned char key[RD_KEY_SIZE]);
bool rd_other_history_take(struct rd_members *m, const unsigned char key[RD_KEY_SIZE], const char *host,
                           const struct rd_message *in);
/* Looks at the roster that the holder of `key` has sent from `host`. */
void rd_other_history_note(struct rd_members *m, const unsigned char key[RD_KEY_SIZE], const char *host,
                           const struct rd_roster *theirs);
void rd_other_history_tick(struct rd_members *m);
/* Returns whether this node must write nothing, and says why. */
bool rd_other_history_forbids(const struct rd_members *m, struct rd_diagnosis *out);
/* Sets the error for --bootstrap beside a cluster that runs on that node or host. Returns its code. */
int rd_refuse_bootstrap(struct rd_members *m, const char *member);

/* ---- members.c ---- */

/* Returns the peer with that raft id, or book.count. */
size_t rd_member_peer(const struct rd_members *m, uint64_t raft_id);
const char *rd_member_name(const struct rd_members *m, uint64_t raft_id); /* "?" if unknown */
const char *rd_leader_name(const struct rd_members *m, const char *none);
void rd_own_introduction(const struct rd_members *m, unsigned char out[RD_INTRODUCTION_SIZE]); /* to anyone */
/* Returns whether this is the introduction of a node that has a store, and has not removed this one. */
bool rd_introduces_cluster(const struct rd_message *in);
void rd_members_introduce(struct rd_members *m, size_t peer);
const char *rd_members_introduced(struct rd_members *m, const struct rd_message *in);
bool rd_is_removed(const struct rd_members *m, const char *name);
bool rd_is_replica(const struct rd_members *m, const char *name);
const char *rd_member_role(const struct rd_members *m, const struct rep_server *s); /* "voter", "replica", "standby" */
bool rd_is_configured(const struct rd_members *m, const char *name); /* it is among the peers of the configuration */
bool rd_has_left(const struct rd_members *m, const char *name);      /* it was removed, from raft's membership too */
bool rd_is_trusted(const struct rd_members *m, size_t peer);     /* false: it has left, and the upgrade is finalized */
bool rd_peer_is_silent(const struct rd_members *m, size_t peer); /* it has sent nothing in the last second */
/* Return whether a node is connected and not silent. This node responds. */
bool rd_peer_responds(const struct rd_members *m, size_t peer);
bool rd_member_responds(const struct rd_members *m, const struct rep_server *s);
/* Returns whether a voter came back with another store, which cannot vote until a leader has added it. */
bool rd_has_lost_vote(const struct rd_members *m, size_t peer);
/* Returns whether a majority of the voters have their stores, for all this node knows, not counting `besides`
 * (book.count: none). */
bool rd_majority_has_stores(const struct rd_members *m, size_t besides);
/* Returns whether all configured nodes are voters, or have been since the bootstrap. Clients cannot append before that. */
bool rd_members_joined(const struct rd_members *m);
bool rd_is_formed(const struct rd_members *m); /* and that is in the log */
/* Write the names of the nodes that match, or that are still missing for that. They return whether there are any. */
bool rd_members_list(const struct rd_members *m, bool (*matches)(const struct rd_members *, size_t),
                     const char *between, char out[RD_NAMES_SIZE]);
bool rd_members_missing(const struct rd_members *m, char out[RD_NAMES_SIZE]);
const struct rep_server *rd_member_named(const struct rd_members *m, const char *name); /* NULL: none */
/* Starts a transfer of leadership to a voter (0: any). Returns the result of rep_transfer. */
int rd_transfer(struct rd_members *m, uint64_t raft_id);
/* Returns whether this node was removed, according to its own log or to a peer. */
bool rd_was_removed(const struct rd_members *m);
/* ESDB_EUSAGE: according to the membership, the store belongs to another configured node. */
int rd_members_check_self(struct rd_members *m);

/* Returns the number of nodes in the book, including this one, that have not been removed. */
size_t rd_members_wanted(const struct rd_members *m);

/* Returns whether other nodes must wait to catch up or to be added: memory pressure is critical, and the cluster commits
 * without them. */
bool rd_others_must_wait(const struct rd_members *m);

/* ---- hand_over.c ---- */

typedef bool rd_suits_fn(const void *context, size_t peer);
/* Returns the raft id of a voter that has caught up, can write, and suits the caller (NULL: any does); 0: none. */
uint64_t rd_successor(const struct rd_members *m, rd_suits_fn *suits, const void *context);
/* To be called periodically while this node is unfit to lead, but not from an action of the driver. `reason` completes
 * "handing over to b, because". Returns whether a transfer has begun. */
bool rd_hand_over(struct rd_members *m, const char *reason, rd_suits_fn *suits, const void *context);
bool rd_hand_over_for_disk(struct rd_members *m); /* if there is an rd_disk_trouble */
void rd_hand_over_tick(struct rd_members *m);
const char *rd_hand_over_take(struct rd_members *m, const struct rd_message *in);

/* ---- election_timeout.c ---- */

/* Call it periodically, and before rep_tick, since a slow sync may just have used up the old time-out. */
void rd_election_timeout_tick(struct rd_members *m);
void rd_sync_time_tell(struct rd_members *m); /* at once; it may be called from an action of the driver */
const char *rd_sync_time_take(struct rd_members *m, const struct rd_message *in);

/* ---- member_changes.c ---- */

/* On the leader, periodically: changes the membership by one step towards the roster and the configuration. */
void rd_members_change(struct rd_members *m);

/* Returns whether a removal or replacement is unfinished, and names it. */
bool rd_members_are_changing(const struct rd_members *m, struct rd_diagnosis *out);

/* The voters that remain when the removed nodes and `without` (may be NULL) have left. */
struct rd_quorum {
    size_t voters, responding;
    char silent[RD_NAMES_SIZE]; /* the names of the others */
};
bool rd_quorum_holds(const struct rd_members *m, const char *without, struct rd_quorum *out);

/* ---- cluster_events.c ---- */

/* Periodically, on any node. True: this leader knows all requests made to earlier ones. */
bool rd_cluster_events_known(struct rd_members *m);
/* Applies the events that are committed by now. False: they cannot be read at the moment. */
bool rd_cluster_events_read(struct rd_members *m);
void rd_cluster_events_rewind(struct rd_members *m); /* the roster was replaced */
/* These write an event, unless another one is being written. It may get lost, so they are called periodically. */
void rd_cluster_events_record_formed(struct rd_members *m);
void rd_cluster_events_record_fork(struct rd_members *m); /* if the store was restored, and that is not recorded */
void rd_cluster_events_record_recovery(struct rd_members *m);
void rd_cluster_events_record_join(struct rd_members *m, const struct rd_record *record);
void rd_cluster_events_record_name(struct rd_members *m, const char *type, const char *name);
void rd_cluster_events_close(struct rd_members *m);

/* ---- proposals.c ---- */

/* Adds the answer to a question that precedes a change of the membership. Returns 0, or a code that the text explains. */
int rd_proposal_answer(struct rd_members *m, const char *question, struct es_buffer *out);

/* ---- invitations.c ---- */

/* Gives the record a new invitation, and puts the file for the invited node. Lifetime 0: the node is a member already,
 * and the file only tells it who the others are. */
void rd_invitations_issue(const struct rd_members *m, struct rd_record *record, uint64_t lifetime_ms,
                          struct es_buffer *file);
/* Answers the call "join PUBLIC_KEY ADDRESS". */
int rd_invitations_redeem(struct rd_members *m, const unsigned char key[RD_KEY_SIZE], const char *host,
                          const char *arguments, struct es_buffer *reply);
/* Answers the call "roster". */
int rd_invitations_welcome(const struct rd_members *m, struct es_buffer *reply);

#endif
