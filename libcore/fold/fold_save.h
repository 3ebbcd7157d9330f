/* fold_save.h: saves the states of many streams with few syncs.
 *
 * A batch of snapshots has the expectations of each of them, so it is written only if each could have been written by itself. */
#ifndef ES_FOLD_FOLD_SAVE_H
#define ES_FOLD_FOLD_SAVE_H

#include "libcore/esdb.h"

/* Does what esdb_fold_save() would have done for each state that esdb_fold_next() has returned, up to the first error. */
int es_fold_save_all(esdb_fold *f, esdb *db, uint64_t every, struct esdb_error *err);

#endif
