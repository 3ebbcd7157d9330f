/* Replicated stores. Include esdb.h, not this file. */
#ifndef ESDB_REPLICATION_H
#define ESDB_REPLICATION_H

/* Queries the local daemon of a replicated store: "status", "status json", "members", "health", "leader", "node NODE"
 * or "transfer NODE". Free *answer with free(). ESDB_EUSAGE: not a replicated store; ESDB_EUNAVAILABLE: no daemon is
 * running, or "health" or "transfer" failed. */
ESDB_API int esdb_cluster_ask(esdb *db, const char *question, char **answer, struct esdb_error *err);

/* Makes the following reads linearizable: waits until everything committed on any node before the call can be read
 * here, after the leader has confirmed with a majority that it still leads. In a standalone store, it makes the
 * events visible that a writer has left if it was killed before its sync. ESDB_EUNAVAILABLE: not within timeout_ms. */
ESDB_API int esdb_confirm(esdb *db, int timeout_ms, struct esdb_error *err);

/* Waits while this node is out of touch: a majority has not confirmed lately that it lacks no event. Unlike esdb_confirm(), this sends
 * no message, and needs no right to write. ESDB_EUNAVAILABLE: it was out of touch for all of timeout_ms. Returns 0 at once for a
 * standalone store, and if the audience or $ESDB_NO_WARN accepts "stale-node" (esdb/warnings.h).
 *
 * Cursors, folds, lookups, the loading and listing of streams and snapshots, and the checks of tokens begin with this wait, for as
 * long as esdb_set_lock_timeout() says. Call it yourself before you rely on a position, a system stream, or the state of a
 * subscription, a link or a schema. */
ESDB_API int esdb_wait_in_touch(esdb *db, int timeout_ms, struct esdb_error *err);

/* Waits until the event at a position, such as one from a receipt of another host, can be read here. ESDB_EUNAVAILABLE:
 * not within timeout_ms; other errors as for esdb_cursor_wait(). */
ESDB_API int esdb_wait_position(esdb *db, uint64_t position, int timeout_ms, struct esdb_error *err);

#endif
