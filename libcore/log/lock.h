/* lock.h: the append lock and the sync lock. Lock order: append, then sync.
 *
 * db->holds_append, holds_sync and holds_compaction tell what a handle holds. A function that needs a lock asserts it.
 * The append lock nests, because a reader takes it to mend the head page, and the daemon reads while it holds the lock. */
#ifndef ES_LOG_LOCK_H
#define ES_LOG_LOCK_H

#include "libcore/files/handle.h"

/* Takes the append lock, and makes sure that the mapped head page is still the store's. Waits at most the handle's
 * time-out, then returns ESDB_EUNAVAILABLE. */
int es_lock_append(esdb *db, struct esdb_error *err);

/* The same, but returns -ECANCELED, without an error text, once `moot` reports that the lock is no longer needed. */
int es_lock_append_unless(esdb *db, bool (*moot)(const esdb *db), struct esdb_error *err);
void es_unlock_append(esdb *db);

/* Only the append lock, without the head page: for a store that is being created, and for readers. es_unlock_bare wakes
 * nobody. */
int es_lock_bare(esdb *db, struct esdb_error *err);
bool es_try_lock_bare(esdb *db);
void es_unlock_bare(esdb *db);

/* Tries the sync lock. 0, or -EAGAIN. */
int es_try_lock_sync(esdb *db);

/* Waits for the sync lock as es_lock_append does. */
int es_lock_sync(esdb *db, struct esdb_error *err);

/* Waits for the sync lock without a time-out, for a node's work that cannot be refused. The holder only waits for the
 * disk, which the caller is about to do as well. */
int es_lock_sync_untimed(esdb *db, struct esdb_error *err);

/* Waits for the compaction lock, which must be taken before the others. */
int es_lock_compaction(esdb *db, struct esdb_error *err);
void es_unlock_compaction(esdb *db);

/* Releases the sync lock, then wakes all processes that wait for a watermark. */
void es_unlock_sync(esdb *db);
void es_unlock_sync_quietly(esdb *db); /* wakes nobody */

/* Makes sure that a write to the mapped head page or live index cannot raise SIGBUS for lack of space, or returns -ENOSPC.
 * Only btrfs needs this, and other file systems cost no system call. es_lock_append() does it first. */
int es_claim_mappings(esdb *db, struct esdb_error *err);

#endif
