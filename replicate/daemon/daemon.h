/* daemon.h: the engine of esdb-raftd: a libuv event loop around the driver.
 *
 *   daemon.c            the event loop: actions of the driver, syncs in a thread, timers, startup and shutdown
 *   node_config.c       the configuration file and keys
 *   node_log.c          the store as the driver's log; node_store.c creates, identifies and replaces it
 *   logging.c           the daemon's own log
 *   disk_space.c        handling a full disk
 *
 *   clients.c           the socket for local tools
 *   requests.c          appends in progress, here or forwarded to the leader; dedup.c and leader_clock.c keep a late
 *                       copy from being written twice
 *   consistent_reads.c  linearizable reads
 *   status.c            answers for esdb-cluster; diagnosis.c names what is wrong, health.c queries every voter
 *   metrics.c           metrics for Prometheus
 *
 *   members.c           peers and membership changes
 *   cluster_events.c    cluster-wide facts, stored in the stream $cluster
 *   segment_client.c    fetches missing segments from segment_server.c on a peer, using segment_protocol.c
 *
 *   net.c               connections between nodes (../WIRE.md): resolve.c (asynchronous DNS), dial.c (choice of
 *                       address), handshake.c (authentication, encryption), inbox.c (reassembly of messages)
 *   outgoing.c          merges and sends consensus messages */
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
