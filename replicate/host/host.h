/* host.h: what every part of the daemon stands on: its options, the event loop, the log, and the driver of consensus.
 * The parts above read all of it. They call their owner only through rd_act and rd_stop. */
#ifndef RD_HOST_H
#define RD_HOST_H

#include <assert.h>
#include <uv.h>

#include "libcore/os/clock.h"
#include "replicate/common/node_config.h"
#include "replicate/host/findings.h"
#include "replicate/raft/slow_disk.h"
#include "replicate/storage/disk_probe.h"
#include "replicate/storage/node_log.h"
#include "replicate/storage/node_store.h"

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
    int (*reload_memory)(struct esdb_error *err); /* on SIGHUP; 0 or an error code */
};

struct rd_disk_watch {
    /* When a sync of the log and a probe were asked for. The thread resets them to 0, so that a busy event loop does
     * not make the disk seem slow. */
    _Atomic uint64_t sync_since, probe_since;
    struct rep_sync_times times;
    unsigned slow_in_a_row; /* syncs that took a large part of election_timeout */
    bool stalled, hangs;
    int code;      /* of the latest probe */
    bool has_room; /* according to it */
    struct {
        uv_work_t work;
        bool running;
        uint64_t began, took_ms, available;
        int code;
    } probe;
};

struct rd_host {
    const struct rd_daemon_options *options;
    const struct rd_config *config; /* SIGHUP changes what it refers to */
    const char *store;
    uv_loop_t loop;
    struct rd_log *log; /* NULL, like the driver, while this node has no store */
    struct rep_driver *driver;
    uint64_t raft_id;
    bool sealing; /* a thread is indexing closed segments */

    /* as last reported by the driver */
    uint64_t term, leader;
    bool leads, ready;
    uint64_t progress, progress_at; /* the committed index when last checked, and when it last kept up */

    /* disk_space.c */
    bool full;              /* the disk, when last checked */
    bool cannot_fetch;      /* the segments that this node lacks do not fit */
    size_t lacks;           /* bytes that there was no space for */
    uint64_t deleted_bytes; /* of indexes, for frames that still do not fit */
    uint64_t delete_at;     /* when further indexes may be deleted for them */
    uint64_t refused_at;    /* when the latest append of a client could not be indexed for lack of space; 0: it could */

    uint64_t led_at; /* when a leader last sent frames or a heartbeat */

    struct rd_findings findings; /* of this node */

    struct rd_disk_watch disk;

    struct {
        uint64_t blocked_at; /* when an append last needed a damaged segment; 0: never */
        bool is_hopeful;     /* there is damage, and no attempt to heal it has failed */
    } healing;

    bool leaving; /* it leads, and waits for a successor before it stops */
    bool stopping;
    int code;               /* why it is stopping */
    struct esdb_error *err; /* the first cause */

    void *owner;
    void (*act)(void *owner, int rc);
    void (*close)(void *owner); /* closes all handles, so that the event loop ends */
};

/* Carries out the driver's actions, which must follow each event; `rc` is the result of the event. */
void rd_act(struct rd_host *host, int rc);

/* Stop the daemon with a code. The cause is in host->err already, or is `why`. */
void rd_stop(struct rd_host *host, int code);
void rd_stop_with(struct rd_host *host, int code, const struct esdb_error *why);

const char *rd_own_role(const struct rd_host *host); /* "leader", "follower" or "candidate" */

/* Returns out: the command that starts this node, for advice. Without -c, --join would set up another node in the
 * working directory. */
#define RD_COMMAND_SIZE (2 * RD_PATH_SIZE + 32u)
const char *rd_own_command(const struct rd_host *host, char out[RD_COMMAND_SIZE]);

/* Returns whether commits keep up with the log, going by periodic calls of rd_note_progress. */
bool rd_is_committing(const struct rd_host *host);
void rd_note_progress(struct rd_host *host);

/* ---- logging.c ---- */

__attribute__((format(printf, 2, 3))) void rd_say(struct rd_host *host, const char *format, ...);
/* If the log is in JSON, makes the library's notices part of it. Call before any thread is started. */
void rd_say_notices(const struct rd_daemon_options *o);

/* ---- disk_space.c ---- */

/* Returns whether this error code means that the disk or the user's quota is full. */
bool rd_is_full(int code);
/* Returns whether there is space for `len` bytes of frames and for everything that raft must be able to write. False:
 * the disk is full or stalled, or an error has stopped the daemon. */
bool rd_has_space(struct rd_host *host, size_t len);
/* Records whether a leader had space for more than the frame of an append. */
void rd_note_refusal(struct rd_host *host, bool refused);
bool rd_has_just_refused(const struct rd_host *host);
/* Notices if a full disk has space again, although nothing is being written. */
void rd_look_for_space(struct rd_host *host);
/* Returns whether the disk is known to be full. */
bool rd_disk_is_full(const struct rd_host *host);
/* rd_has_space for a client's frame, with the flags of its append. */
bool rd_has_space_for_client(struct rd_host *host, size_t len, unsigned flags);
/* The same, but a lack of space is not taken as the state of the disk. */
bool rd_has_space_to_spare(struct rd_host *host, size_t len);
/* The callbacks with which the driver checks for space. */
struct rep_disk rd_disk(struct rd_host *host);

/* ---- disk_watch.c ---- */

void rd_disk_watch_tick(struct rd_host *host);
/* Records the duration of a sync that has succeeded. It may be called from an action of the driver. */
void rd_note_sync(struct rd_host *host, uint64_t ms);
/* Tells the driver if a stall has begun or ended. Call it before any event that may change the term. */
void rd_note_stall(struct rd_host *host);
bool rd_is_syncing(const struct rd_host *host); /* the log */
/* Returns whether a sync has been outstanding for so long that the event loop must not wait for the sync lock. */
bool rd_sync_is_overdue(const struct rd_host *host);
/* Returns why the disk makes this node unfit to lead: "this node's disk hangs". NULL: it does not. */
const char *rd_disk_trouble(const struct rd_host *host);
/* Returns whether the disk has room and has recently confirmed a write, as that of a successor must. */
bool rd_disk_can_write(const struct rd_host *host);

#endif
