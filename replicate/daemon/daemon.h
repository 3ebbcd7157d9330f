/* daemon.h: the engine of esdb-raftd: a libuv event loop around the driver.
 *
 *   daemon.c    the event loop: actions of the driver, syncs in a thread, timers, shutdown
 *   members.c   peers and membership changes
 *   requests.c  appends in progress, here or forwarded to the leader
 *   cluster_events.c   which nodes have been removed
 *   metrics.c   metrics for Prometheus
 *   disk_space.c      handling a full disk
 *   consistent_reads.c     linearizable reads
 *   health.c    whether every voter is up to date
 *   clients.c   the socket for local tools
 *   net.c       connections between nodes
 *   resolve.c    the name service, which may take long
 *   dial.c      choosing among the addresses of a peer
 *   segment_client.c     fetching missing segments from peers
 *   segment_server.c      serving segments to peers
 *   segment_protocol.c     the messages between them
 *   node_log.c       the store as the driver's log */
#ifndef RD_DAEMON_H
#define RD_DAEMON_H

#include "replicate/daemon/node_config.h"

struct rd_daemon_options {
    const struct rd_config *config;
    const struct rd_identity *self;
    const char *store;
    bool rejoin;    /* move the store aside and fetch everything from the other nodes, as a new node */
    bool bootstrap; /* become the first voter, of a new store or of an standalone one */
    bool json;      /* log as JSON lines */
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
