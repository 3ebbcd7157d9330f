/* visible_append.h: for the store's own records, which the next check must see. */
#ifndef ES_STORE_VISIBLE_APPEND_H
#define ES_STORE_VISIBLE_APPEND_H

#include "libcore/esdb.h"

/* Appends the batch, for which the reserve may be used, and waits until this node shows it. */
int es_append_visibly(esdb *db, esdb_batch *b, struct esdb_error *err);

#endif
