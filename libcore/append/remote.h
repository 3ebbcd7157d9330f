/* remote.h: appends to a replicated store through the socket of the daemon that owns its log. */
#ifndef ES_APPEND_REMOTE_H
#define ES_APPEND_REMOTE_H

#include "libcore/batch/batch.h"
#include "libcore/files/handle.h"

#define ES_SOCKET "esdb.sock"

/* Implements esdb_append for such a store. ESDB_EUNAVAILABLE: nothing was written (no daemon, no leader, no quorum);
 * ESDB_EUNKNOWN. */
int es_append_remote(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err);

/* ---- a node without its daemon or its leader ---- */

/* How long a daemon may be silent before a client tries another node, and before a person is told. */
#define ES_NODE_SILENCE_MS 400
#define ES_NODE_LONG_SILENCE_MS 1500

/* ESDB_EUNAVAILABLE: the daemon does not run, does not answer within silence_ms, or is out of touch with a leader; the text says
 * which, without the store's path. 0: all is well, the store is a standalone one, or this user may not ask. */
int es_check_node(esdb *db, int silence_ms, struct esdb_error *err);

/* How long a node may take to show that it is up to date: for a report, and before work that relies on it. */
#define ES_NODE_REPORT_MS 1000
#define ES_NODE_CATCH_UP_MS 5000

/* The one rule for calling a node up to date: a majority confirms, within timeout_ms, that it has everything that was committed
 * before the call. Returns 0 then, and for a standalone store. ESDB_EUNAVAILABLE: the node is stopped (which is reported at once),
 * cut off, removed or behind. ESDB_EDENIED: this user may not ask the daemon. The text names the store and the reason. */
int es_check_up_to_date(esdb *db, int timeout_ms, struct esdb_error *err);

/* For appends and esdb_confirm(), once that check fails. ES_WAITS, the default: they go on until their time-out.
 * ES_WAITS_AND_SAYS: likewise, with a notice. ES_GIVES_UP: they fail; an append that was sent already with ESDB_EUNKNOWN, and it
 * may still be written. Returns the previous value. */
enum es_patience es_set_patience(esdb *db, enum es_patience patience);

#endif
