/* installation.h: lets readers wait while a node replaces a segment that it has begun with a peer's (replica/segment_install.c).
 *
 * Until the daemon has published the fetched frames, the head page hides that segment, so the node would show an earlier state than
 * before. A reader therefore waits while the committed frame has no mark in the head page and the daemon holds a lock on that file.
 *
 * The first condition spares other reads the system call. The second ends with the daemon, so a stopped node stays readable. The lock
 * is a shared one on `head`, because users who may only read cannot open the file `lock`, and must not be able to block the daemon. */
#ifndef ES_LOG_INSTALLATION_H
#define ES_LOG_INSTALLATION_H

#include "libcore/files/handle.h"

/* For the daemon. The result, which is never 0, is for es_installation_end(). A failure only keeps readers from waiting. */
uint64_t es_installation_begin(esdb *db);
void es_installation_end(esdb *db, uint64_t begun);

/* Waits until no installation hides events. ESDB_EUNAVAILABLE: one has outlasted the lock time-out.
 *
 * A handle that has read before may be a follower's, which must go on. If it still has the replaced file open, it waits only during
 * the first second or two, and then keeps to that file. Otherwise its time-out is ES_LONG_WAIT_MS. */
int es_installation_await(esdb *db, struct esdb_error *err);

#endif
