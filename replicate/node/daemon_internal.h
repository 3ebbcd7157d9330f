/* daemon_internal.h: interfaces between the parts of the daemon. */
#ifndef RD_NODE_DAEMON_INTERNAL_H
#define RD_NODE_DAEMON_INTERNAL_H

#include "replicate/membership/roster.h"
#include "replicate/net/net.h"
#include "replicate/node/daemon.h"
#include "replicate/storage/node_log.h"
#include "replicate/storage/node_store.h"

struct rd_clients;
struct rd_diagnosis;
struct rd_discovery;
struct rd_founding;
struct rd_metrics;
struct rd_reads;
struct rd_health;
struct rd_fetch;
struct rd_segment_server;
struct rd_requests;

struct rd_peer {
    uint64_t raft_id; /* 0: it has not introduced itself since this node started */
    uint64_t incarnation;
    uint64_t clock, clock_heard; /* the clock it last reported, and when that arrived; 0: none yet */
    uint64_t heard;              /* arrival time of its latest message */
    uint64_t match, advanced_at; /* on the leader: the last frame that it has confirmed, and when it last kept up */
    bool reports_removal;        /* it says that this node was removed */
    unsigned version;            /* of the protocol, when it introduced itself */
    bool told_removed;           /* the last introduction sent to it said that it was removed */
};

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
    uint64_t writing_until;      /* an event is being written */
};

/* Frames to send to a peer at the end of this iteration of the event loop. */
struct rd_outgoing {
    bool any;
    uint64_t peer;             /* its raft id */
    struct rep_message append; /* frames.count is their number; they are read when they are sent */
};

struct rd_daemon {
    const struct rd_daemon_options *options;
    const struct rd_config *config; /* refers to settings, which SIGHUP changes */
    struct rd_config settings;
    struct rd_roster roster;
    struct rd_book book;
    uint64_t save_book_at; /* when to try again; 0: it is saved */
    uint64_t left_in;      /* the version of the roster with which a peer said that this node has left; 0: none */
    uint64_t clock_sent;
    bool members_changed;  /* by the current event of the driver */
    bool change_postponed; /* and that was logged */
    uv_loop_t loop;
    struct rd_net *net;
    struct rd_log *log;
    struct rep_driver *driver;
    struct rd_clients *clients;
    struct rd_requests *requests;
    struct rd_reads *reads;
    struct rd_health *health;
    struct rd_fetch *fetch;
    struct rd_segment_server *segment_server;
    char old_store[RD_PATH_SIZE + 32]; /* where --rejoin has moved the store; "": nowhere */
    bool installed;                    /* rep_installed must be called */
    uv_thread_t scrub;
    bool scrubs;
    _Atomic bool scrub_stop, scrub_done;
    int scrub_code;
    struct esdb_error scrub_error;
    uv_timer_t tick, housekeeping;
    uv_signal_t terminate, interrupt, hangup;
    uv_prepare_t before_sleep;
    uv_work_t sync, seal;
    bool sealing;
    bool syncing, dirty; /* there are writes after the start of the last sync */
    uint64_t epoch, sync_epoch, synced_upto;
    int sync_code;
    struct esdb_error sync_error;
    struct rd_peer peers[REP_SERVERS_MAX];
    struct rd_cluster_events cluster;
    struct rd_metrics *metrics; /* may be NULL, like the next two */
    struct rd_discovery *discovery;
    struct rd_founding *founding;
    struct {
        uint64_t elections, appends, events, refusals, frames, bytes;
    } counted; /* since startup */
    struct rd_outgoing outgoing[REP_SERVERS_MAX];
    uint64_t raft_id;
    /* as last reported by the driver */
    uint64_t term, leader;
    bool leads, ready;
    bool full;           /* the disk, when last checked */
    size_t lacks;        /* messages that there was no space for */
    uint64_t refused_at; /* when the latest append of a client could not be indexed for lack of space; 0: it could */
    bool leaving, stopping, closed;
    uint64_t leave_deadline;
    int code; /* why it is stopping */
    struct esdb_error *err;
};

uint64_t rd_now(const struct rd_daemon *d); /* Returns monotonic time in milliseconds. */
__attribute__((format(printf, 2, 3))) void rd_say(struct rd_daemon *d, const char *format, ...);

/* Carries out the driver's actions after each event; `rc` is the result of the event. */
void rd_daemon_act(struct rd_daemon *d, int rc);

/* Stops the daemon with a code; d->err has the first cause. */
void rd_daemon_stop(struct rd_daemon *d, int code);

/* Starts verifying the whole log in the background. */
void rd_daemon_scrub(struct rd_daemon *d);

/* ---- startup.c ---- */

/* Does what the options ask for before the node connects to its peers, and fills the book. */
int rd_startup_prepare(struct rd_daemon *d, enum rd_store_state *state);
int rd_startup_open_log(struct rd_daemon *d);
int rd_startup_wait(struct rd_daemon *d); /* for rd_daemon_join */
/* Returns out: the command that starts this node, for advice. Without -c, --join would set up another node in the
 * working directory. */
#define RD_COMMAND_SIZE (2 * RD_PATH_SIZE + 32u)
const char *rd_own_command(const struct rd_daemon *d, char out[RD_COMMAND_SIZE]);
/* This node has no store yet, and a peer has sent its incarnation: creates the store and joins. */
void rd_daemon_join(struct rd_daemon *d, uint64_t incarnation);

/* ---- recovery.c ---- */

/* Makes this node the only voter of a new incarnation that continues its log. Replaces the roster. */
int rd_recover(struct rd_daemon *d);
bool rd_recovery_is_unfinished(const struct rd_daemon *d); /* after rd_log_start */
int rd_recovery_describe_log(const struct rd_daemon *d, size_t caller, struct es_buffer *reply); /* the call "log" */
/* Fails if a peer says that no majority would remain without this node's store. */
int rd_recovery_check_rejoin(struct rd_daemon *d);

/* ---- reload.c, messages.c ---- */

void rd_reload(struct rd_daemon *d);
struct rd_net_events rd_net_events(struct rd_daemon *d);

/* ---- contacts.c ---- */

/* Returns the address at which peers should call this node. */
void rd_own_address(const struct rd_config *c, struct rd_address *out);
bool rd_is_restored(const struct rd_daemon *d); /* the cluster was formed from a backup; needs the log */
void rd_contacts_open(struct rd_daemon *d);
void rd_contacts_configure(struct rd_daemon *d); /* enters the configured nodes */
/* Enters a node that this host trusts. The leader makes it a member when it connects. */
void rd_contacts_admit(struct rd_daemon *d, const struct rd_peer_config *p);
void rd_contacts_admit_record(struct rd_daemon *d, const struct rd_record *record);
/* Adds an address at which a peer may be found. */
void rd_contacts_hint(struct rd_daemon *d, size_t peer, const struct rd_address *address);
void rd_contacts_changed(struct rd_daemon *d);        /* the roster has: updates, saves and sends the book */
void rd_contacts_follow_members(struct rd_daemon *d); /* raft's membership has changed */
void rd_contacts_connected(struct rd_daemon *d, size_t peer);
void rd_contacts_send(struct rd_daemon *d, size_t peer);
const char *rd_contacts_take(struct rd_daemon *d, const struct rd_message *in);
void rd_contacts_save(struct rd_daemon *d);
void rd_contacts_tick(struct rd_daemon *d);
/* Returns the roster with the book's addresses; full: also with its keys, and with nodes that only it has. */
void rd_contacts_roster(const struct rd_daemon *d, struct rd_roster *out);
void rd_contacts_full_roster(const struct rd_daemon *d, struct rd_roster *out);
struct rd_record rd_contacts_record(const struct rd_daemon *d, size_t peer);
/* Sets the error for a store whose cluster was recovered, as described by `newer`. Returns its code. */
int rd_fail_superseded(struct rd_daemon *d, const struct rd_roster *newer);

/* ---- discovered.c ---- */

int rd_discovered_save(const struct rd_daemon *d, struct esdb_error *err);
void rd_discovered_load(struct rd_daemon *d); /* into the book, after the configuration and the roster */

/* ---- outgoing.c ---- */

/* Sends a message requested by REP_ACT_SEND. Appends are delayed until the end of the iteration, and consecutive ones
 * are merged. Any later message to the same peer flushes them first. */
int rd_outgoing_add(struct rd_daemon *d, const struct rep_action *a);
int rd_outgoing_flush(struct rd_daemon *d);

/* ---- leader_clock.c ---- */

void rd_clock_broadcast(struct rd_daemon *d);
const char *rd_clock_take(struct rd_daemon *d, const struct rd_message *in);
/* Returns a lower bound for the peer's clock at local time `at`. */
uint64_t rd_clock_at(const struct rd_peer *p, uint64_t at);

/* ---- members.c ---- */

/* Returns the peer with that raft id, or book.count. */
size_t rd_member_peer(const struct rd_daemon *d, uint64_t raft_id);
const char *rd_member_name(const struct rd_daemon *d, uint64_t raft_id); /* "?" if unknown */
const char *rd_leader_name(const struct rd_daemon *d, const char *none);
void rd_members_introduce(struct rd_daemon *d, size_t peer);
const char *rd_members_introduced(struct rd_daemon *d, const struct rd_message *in);
bool rd_is_removed(const struct rd_daemon *d, const char *name);
bool rd_is_replica(const struct rd_daemon *d, const char *name);
const char *rd_member_role(const struct rd_daemon *d, const struct rep_server *s); /* "voter", "replica", "standby" */
bool rd_is_configured(const struct rd_daemon *d, const char *name); /* it is among the peers of the configuration */
bool rd_has_left(const struct rd_daemon *d, const char *name);      /* it was removed, from raft's membership too */
bool rd_is_trusted(const struct rd_daemon *d, size_t peer);     /* false: it has left, and the upgrade is finalized */
bool rd_peer_is_silent(const struct rd_daemon *d, size_t peer); /* it has sent nothing in the last second */
/* Return whether a node is connected and not silent. This node responds. */
bool rd_peer_responds(const struct rd_daemon *d, size_t peer);
bool rd_member_responds(const struct rd_daemon *d, const struct rep_server *s);
/* Returns whether a voter came back with another store, which cannot vote until a leader has added it. */
bool rd_has_lost_vote(const struct rd_daemon *d, size_t peer);
/* Returns whether a majority of the voters have their stores, for all this node knows, not counting `besides`
 * (book.count: none). */
bool rd_majority_has_stores(const struct rd_daemon *d, size_t besides);
/* Returns whether all configured nodes are voters, or have been since the bootstrap. Clients cannot append before that. */
bool rd_members_joined(const struct rd_daemon *d);
/* Writes the names of the nodes still missing for that, as a list. */
#define RD_NAMES_SIZE 100u
void rd_members_missing(const struct rd_daemon *d, char out[RD_NAMES_SIZE]);
const struct rep_server *rd_member_named(const struct rd_daemon *d, const char *name); /* NULL: none */
/* Starts a transfer of leadership to a voter (0: any). Returns the result of rep_transfer. */
int rd_transfer(struct rd_daemon *d, uint64_t raft_id);
/* Returns whether this node was removed, according to its own log or to a peer. */
bool rd_was_removed(const struct rd_daemon *d);
/* ESDB_EUSAGE: according to the membership, the store belongs to another configured node. */
int rd_members_check_self(struct rd_daemon *d);

/* Returns the number of nodes in the book, including this one, that have not been removed. */
size_t rd_members_wanted(const struct rd_daemon *d);

/* ---- member_changes.c ---- */

/* On the leader, periodically: changes the membership by one step towards the roster and the configuration. */
void rd_members_change(struct rd_daemon *d);

/* Returns whether a removal or replacement is unfinished, and names it. */
bool rd_members_are_changing(const struct rd_daemon *d, struct rd_diagnosis *out);

/* The voters that remain when the removed nodes and `without` (may be NULL) have left. */
struct rd_quorum {
    size_t voters, responding;
    char silent[RD_NAMES_SIZE]; /* the names of the others */
};
bool rd_quorum_holds(const struct rd_daemon *d, const char *without, struct rd_quorum *out);

/* ---- cluster_events.c ---- */

/* Periodically, on any node. True: this leader knows all requests made to earlier ones. */
bool rd_cluster_events_known(struct rd_daemon *d);
/* Applies the events that are committed by now. False: they cannot be read at the moment. */
bool rd_cluster_events_read(struct rd_daemon *d);
void rd_cluster_events_rewind(struct rd_daemon *d); /* the roster was replaced */
/* These write an event, unless another one is being written. It may get lost, so they are called periodically. */
void rd_cluster_events_record_formed(struct rd_daemon *d);
void rd_cluster_events_record_fork(struct rd_daemon *d); /* if the store was restored, and that is not recorded */
void rd_cluster_events_record_recovery(struct rd_daemon *d);
void rd_cluster_events_record_join(struct rd_daemon *d, const struct rd_record *record);
void rd_cluster_events_record_name(struct rd_daemon *d, const char *type, const char *name);
void rd_cluster_events_close(struct rd_daemon *d);

/* ---- proposals.c ---- */

/* Like rd_status_answer, for the questions that precede a change of the membership. */
int rd_proposal_answer(struct rd_daemon *d, const char *question, struct es_buffer *out);

/* ---- invitations.c ---- */

/* Gives the record a new invitation, and puts the file for the invited node. Lifetime 0: the node is a member already,
 * and the file only tells it who the others are. */
void rd_invitations_issue(const struct rd_daemon *d, struct rd_record *record, uint64_t lifetime_ms,
                          struct es_buffer *file);
/* Answers the call "join PUBLIC_KEY ADDRESS". */
int rd_invitations_redeem(struct rd_daemon *d, const unsigned char key[RD_KEY_SIZE], const char *host,
                          const char *arguments, struct es_buffer *reply);
/* Answers the call "roster". */
int rd_invitations_welcome(const struct rd_daemon *d, struct es_buffer *reply);

/* ---- disk_space.c ---- */

/* Returns whether this error code means that the disk or the user's quota is full. */
bool rd_is_full(int code);
/* Returns whether there is space for `len` bytes of frames and for everything that raft must be able to write. False:
 * the disk is full, or an error has stopped the daemon. */
bool rd_has_space(struct rd_daemon *d, size_t len);
/* Records whether a leader had space for more than the frame of an append. */
void rd_note_refusal(struct rd_daemon *d, bool refused);
/* Returns whether the disk is known to be full. */
bool rd_disk_is_full(const struct rd_daemon *d);
/* rd_has_space for a client's frame, with the flags of its append. */
bool rd_has_space_for_client(struct rd_daemon *d, size_t len, unsigned flags);
/* The same, but a lack of space is not taken as the state of the disk. */
bool rd_has_space_to_spare(struct rd_daemon *d, size_t len);
/* The callbacks with which the driver checks for space. */
struct rep_disk rd_disk(struct rd_daemon *d);

/* ---- requests.c ---- */

int rd_requests_open(struct rd_daemon *d, struct rd_requests **out);
void rd_requests_close(struct rd_requests *r);
/* Handles a request of a local client. The answer is passed to rd_client_answer unless the client is forgotten first. */
void rd_requests_add(struct rd_requests *r, void *client, const unsigned char *bytes, size_t len);
void rd_requests_forget(struct rd_requests *r, void *client);
/* Appends an event of this node itself, idempotently, through the current leader. It may get lost. */
void rd_requests_add_own(struct rd_requests *r, const struct esdb_new_event *e, int64_t expected, uint32_t timeout_ms);
/* Handles messages of a peer: a forwarded request, or the answer to a request of this node. */
const char *rd_requests_take(struct rd_requests *r, const struct rd_message *in);
void rd_requests_take_answer(struct rd_requests *r, const struct rd_message *in);
void rd_requests_answered(struct rd_requests *r, void *token, enum rep_answer answer);
void rd_requests_committed(struct rd_requests *r);
void rd_requests_role(struct rd_requests *r);              /* role or leader changed */
void rd_requests_down(struct rd_requests *r, size_t peer); /* the connection to it was lost */
void rd_requests_tick(struct rd_requests *r);              /* checks timeouts; a leader also sends its clock */
void rd_requests_pump(
    struct rd_requests *r); /* continues requests that can continue; called in every iteration of the event loop */
size_t rd_requests_count(const struct rd_requests *r);

/* ---- dedup.c ---- */

struct rd_dedup;
struct rd_dedup *rd_dedup_open(void); /* NULL: out of memory */
void rd_dedup_close(struct rd_dedup *r);
/* Records the event ids of a batch that is about to be written, after they were looked up. */
void rd_dedup_note(struct rd_dedup *r, const struct esdb_batch *b, uint64_t now);
/* Returns whether one of its ids may have been recorded at or after that time. */
bool rd_dedup_since(struct rd_dedup *r, const struct esdb_batch *b, uint64_t began);

/* ---- consistent_reads.c ---- */

int rd_reads_open(struct rd_daemon *d, struct rd_reads **out);
void rd_reads_close(struct rd_reads *r); /* NULL is allowed */
/* Handles a request of a local client. The answer is passed to rd_client_text unless the client is forgotten first. */
void rd_reads_add(struct rd_reads *r, void *client, uint64_t number, uint64_t timeout_ms);
void rd_reads_forget(struct rd_reads *r, void *client);
/* RD_ASK_COMMITTED, RD_COMMITTED. */
const char *rd_reads_take(struct rd_reads *r, const struct rd_message *in);
void rd_reads_probed(struct rd_reads *r, uint64_t number, int result, uint64_t index); /* REP_ACT_PROBED */
void rd_reads_committed(struct rd_reads *r);
void rd_reads_role(struct rd_reads *r);
void rd_reads_down(struct rd_reads *r, size_t peer);
void rd_reads_tick(struct rd_reads *r);
void rd_reads_pump(struct rd_reads *r);

/* ---- segment_client.c: fetching missing segments ---- */

#define RD_WINDOW 16u /* chunks requested concurrently */

int rd_fetch_open(struct rd_daemon *d, struct rd_fetch **out);
void rd_fetch_free(struct rd_fetch *f); /* after the event loop has ended; NULL is allowed */
void rd_fetch_want(struct rd_fetch *f, const struct rep_install *install);        /* REP_ACT_INSTALL */
int rd_fetch_install(struct rd_fetch *f, uint64_t index, struct esdb_error *err); /* REP_ACT_ADOPT */
void rd_fetch_tick(struct rd_fetch *f);
void rd_fetch_down(struct rd_fetch *f, size_t peer); /* the connection to it was lost */
/* A manifest or a chunk. */
const char *rd_fetch_take(struct rd_fetch *f, const struct rd_message *in);

/* ---- segment_server.c: serving segments to peers ---- */

int rd_segment_server_open(struct rd_daemon *d, struct rd_segment_server **out);
void rd_segment_server_close(struct rd_segment_server *g); /* closes its handles; NULL is allowed */
void rd_segment_server_free(struct rd_segment_server *g);  /* after the event loop has ended */
/* Handles a request for a manifest or a chunk. */
const char *rd_segment_server_take(struct rd_segment_server *g, const struct rd_message *in);

/* ---- diagnosis.c ---- */

struct rd_diagnosis {
    char text[300];
};
/* Sets the text, and returns true. */
__attribute__((format(printf, 2, 3))) bool rd_diagnose(struct rd_diagnosis *out, const char *format, ...);
/* False: appends are possible and every configured node takes part, as far as this node knows. */
bool rd_is_unhealthy(const struct rd_daemon *d, struct rd_diagnosis *out);
/* Returns whether so many voters have lost their stores that no leader can be elected, and names them. */
bool rd_votes_are_lost(const struct rd_daemon *d, struct rd_diagnosis *out);
/* Describes why nothing can be written or confirmed at the moment. */
void rd_explain(const struct rd_daemon *d, struct rd_diagnosis *out);

/* ---- status.c ---- */

/* Adds the answer, as text, to out. Returns 0, or a code with the reason in the text. */
int rd_status_answer(struct rd_daemon *d, const char *question, struct es_buffer *out);

/* ---- metrics.c ---- */

int rd_metrics_open(struct rd_daemon *d, struct rd_metrics **out,
                    struct esdb_error *err); /* labels from the configuration */
void rd_metrics_tick(struct rd_metrics *m);
void rd_metrics_close(
    struct rd_metrics *m); /* closes its handles; the memory is freed after the event loop. NULL is allowed */

/* ---- clients.c ---- */

int rd_clients_open(struct rd_daemon *d, struct rd_clients **out, struct esdb_error *err);
void rd_clients_close(struct rd_clients *c);
void rd_client_answer(void *client, const unsigned char *bytes, size_t len);
/* Sends the answer to a question. */
void rd_client_text(void *client, uint64_t number, int code, const char *text);

/* ---- segment_end.c ---- */

/* flags: FMT_FRAME_ROLLS ends the segment. False: not now. */
bool rd_put_barrier(struct rd_daemon *d, uint8_t flags);

/* Begins the next segment if a large one has ended. False: an append with these flags must wait for its index. */
bool rd_begin_segment(struct rd_daemon *d, unsigned flags);

#endif
