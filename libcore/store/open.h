/* open.h: opening, creating and closing stores. This is a layer above the index, because closing a handle releases what
 * the index has attached to it. */
#ifndef ES_STORE_OPEN_H
#define ES_STORE_OPEN_H

#include "libcore/files/handle.h"

/* Creates a store as esdb_create does. state: the store belongs to a node from the beginning, with this incarnation;
 * NULL: it is standalone. */
struct es_raft_state;
int es_create(const char *path, const struct esdb_settings *settings, uint64_t incarnation, struct es_raft_state *state,
              struct esdb_error *err);

/* Opens a directory with a log but without settings. The append lock is not taken yet. */
int es_open_bare(const char *path, const struct esdb_settings *settings, esdb **out, struct esdb_error *err);

/* Steps shared by opening and creating. */
esdb *es_new_handle(const char *path, unsigned flags); /* NULL: out of memory */
int es_open_store_directory(esdb *db, struct esdb_error *err);
int es_learn_owner(esdb *db, struct esdb_error *err); /* new files get the directory's owner and group */
int es_open_lock(esdb *db, struct esdb_error *err);
int es_check_settings(const struct esdb_settings *s, struct esdb_error *err);

#endif
