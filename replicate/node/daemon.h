/* daemon.h: the engine of esdb-raftd: a libuv event loop around the driver.
 *
 *   daemon.c            the event loop: actions of the driver, syncs in a thread, timers, shutdown
 *   startup.c           --bootstrap, --rejoin and --join, and the start of consensus; recovery.c: --recover
 *   node_config.c       the configuration file; node_key.c: keys; reload.c: SIGHUP
 *   node_log.c          the store as the driver's log; node_store.c creates, identifies and replaces it
 *   name_list.c         lists of names in options and messages
 *   logging.c           the daemon's own log
 *   disk_space.c        handling a full disk
 *
 *   clients.c           the socket for local tools
 *   requests.c          appends in progress, here or forwarded to the leader; dedup.c and leader_clock.c keep a late
 *                       copy from being written twice
 *   submit.c            the leader's part of them
 *   consistent_reads.c  linearizable reads
 *   status.c            answers for esdb-cluster; diagnosis.c names what is wrong
 *   health.c            probes of the nodes; health.h lists its parts
 *   metrics.c           metrics for Prometheus, and /health
 *
 *   cluster_events.c    cluster-wide facts, stored in the stream $cluster; roster.c: the members according to them
 *   proposals.c         checks changes for esdb-cluster, and composes their events
 *   invitations.c       issues and redeems invitations; join.c is the side of the new node
 *   contacts.c          fills the address book (book.c) from roster, configuration and peers; roster_file.c saves it
 *   discovered.c        saves the members that neither roster nor configuration has
 *   founding.c          --expect: empty nodes agree to found a cluster
 *   discovery.c         finds nodes by announcements (announcement.c), sent to what discovery_search.c looks up
 *   sightings.c         the addresses that discovery would find, for --recover
 *   members.c           introductions, and who is who
 *   member_changes.c    the leader's steps from raft's membership towards the roster
 *   segment_client.c    fetches missing segments from segment_server.c on a peer, using segment_protocol.c
 *
 *   messages.c          dispatches messages from peers
 *   call.c              a single request to a node, made before the event loop runs
 *   net.c               connections between nodes (../WIRE.md): net_connect.c (retries), resolve.c (asynchronous DNS), dial.c (choice of
 *                       address), handshake.c (authentication, encryption), inbox.c (reassembly of messages)
 *   outgoing.c          merges and sends consensus messages */
#ifndef RD_NODE_DAEMON_H
#define RD_NODE_DAEMON_H

#include "replicate/common/node_config.h"

struct rd_invitation;

struct rd_daemon_options {
    const struct rd_config *config;
    const char *config_file; /* read again on SIGHUP */
    const struct rd_identity *self;
    const char *store;
    bool rejoin;    /* move the store aside and fetch everything from the other nodes, as a new node */
    bool bootstrap; /* become the first voter, of a new store or of an standalone one */
    const struct rd_invitation *invitation; /* --join; NULL: none */
    const char *without;                    /* --recover: the lost nodes, separated by commas; NULL: no recovery */
    const char *expect;                     /* --expect: the founders, separated by commas; NULL: none */
    bool json;                              /* log as JSON lines */
    /* Receives a line of the log, without newline. */
    void (*log)(const char *line);
    /* Notifies the service manager, as with sd_notify(3), of state changes and, several times per second, that the
     * daemon is alive. */
    void (*notify)(const char *state);
    void (*alive)(void);
};

/* Runs until a signal (SIGTERM, SIGINT) or an error. */
int rd_daemon_run(const struct rd_daemon_options *o, struct esdb_error *err);

#endif
