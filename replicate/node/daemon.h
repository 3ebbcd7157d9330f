/* daemon.h: the engine of esdb-raftd: a libuv event loop around the driver. It owns the parts (../README.md), and passes
 * each of them the driver's actions, the ticks of the clock (daemon.c), and what peers and clients send (messages.c). */
#ifndef RD_NODE_DAEMON_H
#define RD_NODE_DAEMON_H

#include "replicate/archives/archives.h"
#include "replicate/discovery/discovery.h"
#include "replicate/fetch/fetch.h"
#include "replicate/fetch/healer.h"
#include "replicate/health/health.h"
#include "replicate/requests/requests.h"
#include "replicate/storage/set_aside.h"

/* Runs until a signal (SIGTERM, SIGINT) or an error. */
int rd_daemon_run(const struct rd_daemon_options *o, struct esdb_error *err);

/* ---- the rest is for the files of this folder ---- */

/* Frames to send to a peer at the end of this iteration of the event loop. */
struct rd_outgoing {
    bool any;
    uint64_t peer;             /* its raft id */
    struct rep_message append; /* frames.count is their number; they are read when they are sent */
};

struct rd_daemon {
    struct rd_host host;
    struct rd_members members;
    struct rd_requests requests;
    struct rd_reads reads;
    struct rd_health health;
    struct rd_fetch *fetch;
    struct rd_segment_server *segment_server;
    struct rd_archives *archives;
    struct rd_healer *healer;
    struct rd_clients *clients; /* may be NULL, like the next three */
    struct rd_metrics *metrics;
    struct rd_discovery *discovery;
    struct rd_founding *founding;
    struct rd_outgoing outgoing[REP_SERVERS_MAX];

    struct rd_config settings;         /* what host.config refers to */
    char old_store[RD_OLD_STORE_SIZE]; /* where --rejoin has moved the store; "": nowhere */
    uv_pipe_t waiting;                 /* open if it has data */
    uv_timer_t tick, housekeeping;
    uv_signal_t terminate, interrupt, hangup;
    uv_prepare_t before_sleep;
    uint64_t leave_deadline;
    bool members_changed; /* by the current event of the driver */
    bool installed;       /* rep_installed must be called */
    struct {
        uint64_t elections, frames, bytes;
    } counted; /* since startup */

    /* the threads */
    uv_work_t sync, seal;
    bool syncing, dirty; /* there are writes after the start of the last sync */
    uint64_t epoch, sync_epoch, synced_upto, sync_took_ms;
    uint64_t sync_segment; /* the active one when the sync was asked for */
    int sync_code;
    struct esdb_error sync_error;
};

/* ---- startup.c ---- */

/* Does what the options ask for before the node connects to its peers, and fills the book. */
int rd_startup_prepare(struct rd_daemon *d, enum rd_store_state *state);
int rd_startup_open_log(struct rd_daemon *d);
int rd_startup_wait(struct rd_daemon *d); /* for rd_daemon_join */
int rd_startup_tick(struct rd_daemon *d); /* bootstraps the store, once no earlier cluster has called in time */
/* This node has no store yet, and a peer has sent its incarnation: creates the store and joins. */
void rd_daemon_join(struct rd_daemon *d, uint64_t incarnation, uint64_t segment_size);

/* ---- recovery.c ---- */

/* Makes this node the only voter of a new incarnation that continues its log. Replaces the roster. */
int rd_recover(struct rd_members *m);
bool rd_recovery_is_unfinished(const struct rd_members *m); /* after rd_log_start */
int rd_recovery_describe_log(const struct rd_members *m, size_t caller, struct es_buffer *reply); /* the call "log" */
/* Fails if a peer says that no majority would remain without this node's store. */
int rd_recovery_check_rejoin(struct rd_members *m);

/* ---- waiting.c ---- */

void rd_waiting_open(struct rd_daemon *d);
void rd_waiting_close(struct rd_daemon *d); /* harmless if it is not open */

/* ---- last_words.c ---- */

int rd_fail_diverged(struct rd_members *m); /* sets the error if rep_has_diverged, and returns its code */
/* After the event loop has ended with that code. Blocks. */
void rd_last_words_say(struct rd_members *m, int code);
void rd_last_words_forget(const char *store);
int rd_last_words_take(struct rd_members *m, size_t peer, const char *word); /* the call "stopping" */

/* ---- reload.c, messages.c ---- */

void rd_reload(struct rd_daemon *d);
struct rd_net_events rd_net_events(struct rd_daemon *d);
struct rd_client_events rd_client_events(struct rd_daemon *d);

/* ---- outgoing.c ---- */

/* Sends a message requested by REP_ACT_SEND. Appends are delayed until the end of the iteration, and consecutive ones
 * are merged. Any later message to the same peer flushes them first. */
int rd_outgoing_add(struct rd_daemon *d, const struct rep_action *a);
int rd_outgoing_flush(struct rd_daemon *d);

/* ---- metrics.c ---- */

int rd_metrics_open(struct rd_daemon *d, struct rd_metrics **out, struct esdb_error *err);
void rd_metrics_tick(struct rd_metrics *m);
void rd_metrics_close(struct rd_metrics *m); /* free() it after the event loop has ended. NULL is allowed */

#endif
