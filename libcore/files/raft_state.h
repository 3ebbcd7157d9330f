/* raft_state.h: raft/state, the durable state of a node in a replicated store: its identity, term and vote, the newest
 * frame that it knows to be committed, and the membership that belongs to it. FORMAT.md section 2 describes it too.
 *
 * Two slots of 4096 bytes, written in turn, each with a number and a checksum; the valid slot with the higher number
 * counts. Each write is synced before the next, so one of the two is always intact.
 *
 *    0  8     magic "ESDBRAFT"
 *    8  u32   version            1
 *   12  u32   configuration_len  <= 3584
 *   16  u64   number             of the write, from 1: slot number mod 2
 *   24  16    store_id
 *   40  u64   incarnation
 *   48  u64   node               raft id
 *   56  u64   term
 *   64  u64   vote               raft id, 0: none
 *   72  u64   committed          frame index
 *   80  u64   configuration_index  frame that holds the membership; 0: none
 *   88  u64   cut                truncation of this frame and all later ones is in progress; 0: none
 *   96  u64   checksum           XXH3-64 of bytes 0 .. 96 and of the configuration, folded
 *  104  u64   stamps             not 0: the daemon stamps the head page (append/in_touch.h). One of 1.5 writes 0 when it starts
 *  512        configuration */
#ifndef ES_FILES_RAFT_STATE_H
#define ES_FILES_RAFT_STATE_H

#include "libcore/files/handle.h"

#define ES_RAFT_SLOT_SIZE 4096u
#define ES_RAFT_CONFIGURATION_AT 512u
#define ES_RAFT_CONFIGURATION_MAX (ES_RAFT_SLOT_SIZE - ES_RAFT_CONFIGURATION_AT)

struct es_raft_state {
    uint64_t number;
    uint64_t node, term, vote, committed;
    uint64_t configuration_index;
    uint64_t cut;
    bool has_stamping_daemon; /* as loaded; every write sets it */
    size_t configuration_len;
    unsigned char configuration[ES_RAFT_CONFIGURATION_MAX];
};

/* ESDB_ENOTFOUND: there is no state. ESDB_ECORRUPT: neither slot is intact and of this store: the node must not vote
 * any more. */
int es_raft_state_load(const esdb *db, struct es_raft_state *out, struct esdb_error *err);

/* Creates raft/ and the state file durably, replacing an existing one. */
int es_raft_state_create(const esdb *db, struct es_raft_state *s, struct esdb_error *err);

/* Writes and syncs the other slot; increments s->number. After an error the node must stop. */
int es_raft_state_save(const esdb *db, struct es_raft_state *s, struct esdb_error *err);

/* Makes the state that es_raft_state_load has read durable, before the node relies on it: after a failed sync, the page
 * cache still contains data that the disk does not have. Writes the same slot again; the other one stays unchanged. */
int es_raft_state_renew(const esdb *db, const struct es_raft_state *s, struct esdb_error *err);

#endif
