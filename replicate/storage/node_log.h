/* node_log.h: the store of a node as used by the daemon: the raft log is the event log. */
#ifndef RD_STORAGE_NODE_LOG_H
#define RD_STORAGE_NODE_LOG_H

#include "libcore/esdb.h"
#include "replicate/raft/driver.h"

struct rd_log;

/* The state of the log. */
struct rd_log_about {
    uint64_t raft_id;     /* random id of this node, stored in raft/ */
    uint64_t incarnation; /* of the history; 0: none yet */
    uint64_t last;        /* newest frame */
    uint64_t committed;   /* newest frame known to be committed */
    uint64_t segment_size;
};

/* Turns the store at path, or a new one, into the beginning of a replicated store with this incarnation (0: a random one) and node
 * `name` as its only voter. Completes an earlier interrupted attempt. ESDB_EUSAGE: it already has members, or is
 * another store. */
int rd_log_bootstrap(const char *path, const unsigned char store_id[16], const char *name, uint64_t incarnation,
                     struct esdb_error *err);

/* Ends the store's membership in its cluster: commits the whole log, records that history forks after it, and makes the
 * store a standalone one. The log must be closed next. */
int rd_log_detach(struct rd_log *l, uint64_t *shared /* where the committed events ended */, struct esdb_error *err);

/* Opens a replicated store for exclusive writing by this process. ESDB_EUSAGE: it is another store; ESDB_EUNAVAILABLE:
 * another daemon has it open. */
int rd_log_open(const char *path, const unsigned char store_id[16], struct rd_log **out, struct esdb_error *err);
void rd_log_close(struct rd_log *l);                      /* NULL is allowed */
struct rd_log_about rd_log_about(const struct rd_log *l); /* all zero for NULL */

/* Returns whether the store descends from a restored backup, and restored_position (FORMAT.md, store.yaml). */
bool rd_log_fork(const struct rd_log *l, uint64_t *position);
/* Saves that position on a node that does not know it yet. */
int rd_log_set_fork(struct rd_log *l, uint64_t position, struct esdb_error *err);

/* Returns the driver's initial state, owned by the log and valid until the next call. trail: approximate number of
 * bytes at the end of the log to be remembered by the driver. Their frames are fully verified. The trail
 * begins after any damaged segment that is sealed and committed; other damage is ESDB_ECORRUPT. */
int rd_log_start(struct rd_log *l, uint64_t trail, struct rep_start *out, struct esdb_error *err);

/* Returns the size of the newest membership in the log, committed or not, after rd_log_start. The names are borrowed
 * until the log changes. */
size_t rd_log_members(const struct rd_log *l, struct rep_server out[REP_SERVERS_MAX]);

/* Returns whether a segment was closed since the last call, and is fully committed; for rep_sealed. */
bool rd_log_sealed(struct rd_log *l, uint64_t trail, uint64_t *index, uint64_t *keep);
void rd_log_repeat_sealed(struct rd_log *l); /* makes it report the newest one again */

/* Returns the newest frame that was found to be compacted; rd_log_read cannot return it. 0: none. */
uint64_t rd_log_compacted(const struct rd_log *l);
/* Called periodically: closes the files that esdb-scavenge has replaced, those of the log only if they precede frame
 * `needed`. reader: another handle of this thread, or NULL. sealing: rd_log_seal may be running; syncing: so may
 * rd_log_sync. */
void rd_log_close_replaced(struct rd_log *l, uint64_t needed, esdb *reader, bool sealing, bool syncing);
/* Returns whether some of those files may still be open. */
bool rd_log_holds_replaced(struct rd_log *l, const esdb *reader, bool sealing);
/* On a full disk: closes all that esdb-scavenge may delete, since it needs the space of one file to rewrite the next. */
void rd_log_close_sealed(struct rd_log *l, uint64_t needed, esdb *reader, bool sealing);

/* Returns whether an error is damage in a sealed segment, which healing may remove. */
bool rd_log_may_heal(const struct rd_log *l, const struct esdb_error *why);
/* Closes the files that healing has replaced. False: call it again, once rd_log_seal is not running. */
bool rd_log_close_healed(struct rd_log *l, bool sealing);

bool rd_log_look(void *log, uint64_t index, struct rep_frame *out); /* for struct rep_log */

/* Returns the size of the log after frame `index`, or, if that is far back, from the start of its segment. */
uint64_t rd_log_behind(struct rd_log *l, uint64_t index);

int rd_log_save(struct rd_log *l, uint64_t term, uint64_t vote, struct esdb_error *err);
/* Reserves space for `len` bytes of frames at the end of the log. -ENOSPC, -EDQUOT, -EFBIG: there is not enough, and
 * nothing was done; any other error: the node must stop. */
int rd_log_reserve(struct rd_log *l, size_t len, struct esdb_error *err);
/* Returns the size of the indexes of closed segments. */
uint64_t rd_log_index_size(struct rd_log *l);
/* Calls es_make_room() so that rd_log_reserve succeeds, and returns the bytes deleted. It does nothing beside a compaction. */
uint64_t rd_log_make_room(struct rd_log *l, size_t len, uint64_t budget);
int rd_log_cut(struct rd_log *l, uint64_t index, struct esdb_error *err);
int rd_log_append(struct rd_log *l, const struct rep_entry *entries, size_t count, struct esdb_error *err);
int rd_log_publish(struct rd_log *l, uint64_t committed, struct esdb_error *err);
void rd_log_stamp(struct rd_log *l, uint64_t until_ms); /* es_replica_stamp() */

/* Returns what is missing after the committed frame and must be fetched (libcore/replica/segment_check.h), and replaces
 * the log with what was fetched. */
struct es_fetched_part;
struct es_part_begin;
void rd_log_lacks(struct rd_log *l, uint64_t *segment, struct es_part_begin *out);
int rd_log_install(struct rd_log *l, const struct es_fetched_part *parts, size_t count, struct esdb_error *err);
esdb *rd_log_db(const struct rd_log *l);

/* Runs in another thread, one call at a time: syncs everything written, up to *upto. */
int rd_log_sync(struct rd_log *l, uint64_t *upto, struct esdb_error *err);

/* For a follower: indexes new frames for readers. Costs nothing if there are none. */
int rd_log_index(struct rd_log *l, struct esdb_error *err);

/* Runs in another thread: builds missing indexes of closed segments. They are derived files, so failures are retried
 * later. Call rd_log_must_seal, which returns whether there is work to do, before each call. */
bool rd_log_must_seal(struct rd_log *l);
void rd_log_seal(struct rd_log *l);

uint64_t rd_log_active_segment(const struct rd_log *l); /* Returns the name of the segment that is being written. */

/* Returns whether the next frame needs a segment that has yet to be created, which takes the sync lock. */
bool rd_log_ends_segment(struct rd_log *l);

/* Return whether the newest frame ends a segment that takes long to index, and whether the segment before that frame's
 * is such a one and rd_log_seal is about to index it. sealing: rd_log_seal may be running. */
bool rd_log_ends_large_segment(struct rd_log *l);
bool rd_log_lacks_large_index(struct rd_log *l, bool sealing);

/* Returns the frames from `first` on: at most `count` and about `bytes`, and at least one unless it was compacted. Valid
 * until the next call. */
int rd_log_read(struct rd_log *l, uint64_t first, uint32_t count, size_t bytes, struct rep_frames *out,
                struct esdb_error *err);

/* Builds a frame from the batch for the next index and `term`, after checking names, expectations and ids against
 * everything written. 0: submit *entry; rd_log_receipt returns the receipt once it is written. ESDB_END: there is
 * nothing to write, because the events already exist or there are none; *receipt is set. ESDB_END and errors may depend
 * on frames up to *rests, which must be committed before the client gets the answer. RD_LOG_ROLL: first submit a
 * barrier with FMT_FRAME_ROLLS. */
#define RD_LOG_ROLL 2
int rd_log_prepare(struct rd_log *l, esdb_batch *b, unsigned flags, uint64_t term, struct rep_entry *entry,
                   struct esdb_receipt *receipt, uint64_t *rests, struct esdb_error *err);

/* Must be called before a batch that rd_log_prepare has got is closed, since its frame may have been refused. */
void rd_log_forget_prepared(struct rd_log *l, const esdb_batch *b);

/* Returns the receipt of the batch written as the frame with that index. Valid as long as the batch.
 * behind: events of other requests that follow those of b in the frame. */
int rd_log_receipt(struct rd_log *l, esdb_batch *b, uint64_t index, uint32_t behind, struct esdb_receipt *out,
                   struct esdb_error *err);

#endif
