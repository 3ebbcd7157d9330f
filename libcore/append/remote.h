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

/* For appends and esdb_confirm(), once that check fails. ES_WAITS, the default: they go on until their time-out.
 * ES_WAITS_AND_SAYS: likewise, with a notice. ES_GIVES_UP: they fail; an append that was sent already with ESDB_EUNKNOWN, and it
 * may still be written. Returns the previous value. */
enum es_patience es_set_patience(esdb *db, enum es_patience patience);

#endif
