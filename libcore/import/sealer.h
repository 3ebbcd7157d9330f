/* sealer.h: builds the indexes of the segments that an import closes, in a separate thread. */
#ifndef ES_IMPORT_SEALER_H
#define ES_IMPORT_SEALER_H

#include "libcore/esdb.h"

struct es_sealer;

/* Starts a sealer for the store of `db`. NULL: failed; then esdb_append must seal itself. */
struct es_sealer *es_sealer_start(const esdb *db);

/* Signals that there may be something to do. */
void es_sealer_poke(struct es_sealer *s);

/* Finishes the remaining work, and stops. NULL is allowed. */
void es_sealer_stop(struct es_sealer *s);

#endif
