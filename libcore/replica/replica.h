/* replica.h: the log of a node in a replicated store, for the one process that may write it (esdb-raftd, the
 * simulator). The append lock is held from es_replica_open on: no other process appends, rebuilds or truncates the log.
 * Frames have the index and term that raft gave them. Frames are written before they are committed; readers see nothing
 * beyond what es_replica_publish has published. Single-threaded, except for es_replica_sync, which has a handle of its
 * own.
 *
 * Errors: after ESDB_ECORRUPT, ESDB_EPOISONED or -errno this node must stop, except where a function says that nothing
 * was done. */
#ifndef ES_REPLICA_H
#define ES_REPLICA_H

#include "libcore/append/append.h"
#include "libcore/files/raft_state.h"

struct es_replica;

struct es_replica_frame {
    struct fmt_mark mark; /* after the frame */
    uint64_t term;
    uint8_t kind;
    bool rolls; /* it closes its segment */
};

/* Opens a replicated store, recovers its log, makes all of it durable, and reads raft/state. ESDB_ENOTFOUND: the store
 * is not replicated, or raft/state is missing. ESDB_EUNAVAILABLE: another process holds the append lock. */
int es_replica_open(const char *path, struct es_replica **out, struct esdb_error *err);
void es_replica_close(struct es_replica *r);

esdb *es_replica_db(struct es_replica *r);                    /* for reading; borrowed */
struct es_raft_state *es_replica_state(struct es_replica *r); /* to be changed and saved by es_replica_save; borrowed */
int es_replica_save(struct es_replica *r, struct esdb_error *err);

uint64_t es_replica_last(const struct es_replica *r); /* index of the newest frame; 0: the log is empty */
uint64_t es_replica_committed(const struct es_replica *r);

/* Finds the frame at an index. Returns false if it does not exist; of the frames that a hole replaces, only the last
 * is sure to be found. Cheap for the newest frames. */
bool es_replica_look(struct es_replica *r, uint64_t index, struct es_replica_frame *out);

/* Calls fn for each frame from `first` on, with its header, and with its payload if it is a configuration (else NULL).
 * A result other than 0 ends the walk and is returned. */
typedef int es_replica_walk_fn(void *context, const struct fmt_frame *f, const unsigned char *payload, size_t len);
int es_replica_walk(struct es_replica *r, uint64_t first, es_replica_walk_fn *fn, void *context,
                    struct esdb_error *err);

/* Checks that the frames from `first` on are intact, including their contents. ESDB_ECORRUPT: the text has the damaged
 * frame's location. */
int es_replica_check(struct es_replica *r, uint64_t first, struct esdb_error *err);

/* ---- writing ---- */

/* Only es_replica_reserve and es_replica_prepare give up on a slow sync. The other functions carry out what raft has
 * decided already, so they wait for it. */

/* Allocates space for `len` bytes of frames. -ENOSPC and similar errors, or -EAGAIN if a sync holds up the next segment:
 * nothing was done, try again later. */
int es_replica_reserve(struct es_replica *r, size_t len, struct esdb_error *err);

/* Builds a frame of this node as the leader, for the next index: es_prepare_frame. The batch must stay until the frame
 * was written, the next one is prepared, or the frame is forgotten. *frame is borrowed from it. */
int es_replica_prepare(struct es_replica *r, esdb_batch *b, unsigned flags, uint64_t term, const unsigned char **frame,
                       size_t *len, struct esdb_receipt *receipt, struct esdb_error *err);

/* Forgets the frame that was prepared from this batch, if it has not been written. */
void es_replica_forget_prepared(struct es_replica *r, const esdb_batch *b);

/* Writes a frame, with the header and payload that all nodes have in their logs. It must continue the log. */
int es_replica_append(struct es_replica *r, const unsigned char *frame, size_t len, struct esdb_error *err);

/* Builds a frame without events, and writes it. len: a multiple of 8. */
int es_replica_append_made(struct es_replica *r, uint8_t kind, uint8_t flags, uint64_t term,
                           const unsigned char *payload, size_t len, struct esdb_error *err);

/* Truncates the log: removes the frame at index and all later ones durably, and makes the frames before it durable.
 * Never removes a committed frame. */
int es_replica_cut(struct es_replica *r, uint64_t index, struct esdb_error *err);

/* Updates the index of the active segment: frames of another leader are not indexed when they are written. */
int es_replica_index(struct es_replica *r, struct esdb_error *err);

/* Makes everything up to this frame, which is durable here, visible to readers. */
int es_replica_publish(struct es_replica *r, uint64_t committed, struct esdb_error *err);

/* Lets readers answer until that time of es_machine_ms(): append/in_touch.h. */
void es_replica_stamp(struct es_replica *r, uint64_t until_ms);

/* Adds the bytes of frames first, first + 1, ... to the buffer, at most `count` and about `bytes_max` (but at least one
 * frame). *got: the number of frames, which is lower, possibly 0, at the end of the log and before a frame that
 * must be fetched (es_replica_compacted). Another node's es_replica_append accepts them as they are. */
int es_replica_read(struct es_replica *r, uint64_t first, uint32_t count, size_t bytes_max, struct es_buffer *out,
                    uint32_t *got, struct esdb_error *err);

/* ---- segments that another process has rewritten ---- */

/* Returns the newest frame that was found to be unavailable to es_replica_read: it was replaced by a hole, begins a
 * rewritten segment, or is in a damaged one. A node that lacks it must fetch segments. 0: none. */
uint64_t es_replica_compacted(const struct es_replica *r);

/* Closes the files that compaction or compression has replaced and that precede frame `needed`. Until then they occupy
 * space, and es_replica_read may return their frames.
 * Each call checks a share of the open files; ES_REPLACED_TURNS consecutive turns check all. */
#define ES_REPLACED_TURNS 32u
void es_replica_close_replaced(struct es_replica *r, unsigned turn, uint64_t needed);

/* The same for all files of another handle of the store, on which nothing may be borrowed. Returns whether it closed any. */
bool es_close_replaced(esdb *db, unsigned turn);

/* Like these two, for a full disk: close the segments before the active one and their indexes in advance, so that
 * deleting or replacing one frees its space at once. */
void es_replica_close_sealed(struct es_replica *r, uint64_t needed);
bool es_close_sealed(esdb *db, uint64_t active);

/* Returns whether es_close_replaced() has segments left to close. */
bool es_holds_replaced(const esdb *db);

/* ---- syncing, from any thread ---- */

struct es_replica_syncer;
int es_replica_syncer_open(struct es_replica *r, struct es_replica_syncer **out, struct esdb_error *err);
void es_replica_syncer_close(struct es_replica_syncer *s);

/* es_close_replaced() for the files of the syncer. es_replica_sync() must not be running. */
void es_replica_syncer_close_replaced(struct es_replica_syncer *s, unsigned turn);

/* Makes everything durable that was appended before the call; *upto is its newest frame. */
int es_replica_sync(struct es_replica_syncer *s, uint64_t *upto, struct esdb_error *err);

/* ---- damage in sealed segments ---- */

/* es_replica_check for a node that starts. Passes over damaged segments that are sealed and committed: *first becomes
 * the frame after the last of them. */
int es_replica_check_trail(struct es_replica *r, uint64_t *first, struct esdb_error *err);

/* Returns true once for each segment in which frames are committed. At startup, memberships are searched in the frames
 * that raft/state does not call committed, so a damaged segment can be passed over only if that was saved after it. */
bool es_replica_must_save(struct es_replica *r);

/* Returns whether an error is damage in a sealed segment, which healing may remove. The node need not stop then. */
bool es_replica_may_heal(const struct es_replica *r, const struct esdb_error *why);

/* Closes the files that healing has replaced. */
void es_replica_close_healed(struct es_replica *r);

/* ---- converting a store ---- */

/* Converts a standalone store into a node of a replicated one: store.yaml records this and the incarnation, raft/state
 * is created from *state. No other process may have the store open for appending. The contents of the log stay. */
int es_replica_convert(const char *path, uint64_t incarnation, struct es_raft_state *state, struct esdb_error *err);

#endif
