/* set_aside.h: --rejoin makes room for a new store, and deletes nothing. set_aside.c says where the old one goes. */
#ifndef RD_STORAGE_SET_ASIDE_H
#define RD_STORAGE_SET_ASIDE_H

#include "replicate/common/node_config.h"

#define RD_OLD_STORE_SIZE (RD_PATH_SIZE + 32u)

/* Sets an untrusted store aside, and returns where it is now ("" if there was no store). It must not be open for
 * appending. ESDB_EUSAGE: it is another store, or not replicated. */
int rd_store_set_aside(const char *path, const unsigned char store_id[16], char old[RD_OLD_STORE_SIZE],
                       struct esdb_error *err);

/* For every start, before anything looks at the store: completes a move that was interrupted. Returns the store that
 * was set aside, until rd_store_take_over has succeeded; otherwise "". */
int rd_store_find_old(const char *path, char old[RD_OLD_STORE_SIZE], struct esdb_error *err);

bool rd_store_is_inside(const char *old, const char *path); /* it was set aside in place */

/* Returns whether a store that was set aside has a directory `name` that is not empty. */
bool rd_store_has(const char *old, const char *name);

/* Moves the archives from the old store to its replacement, since no other node may have them. Those of another history are left:
 * they would occupy the keys of the cluster's, and the new store has no log yet to judge them by. Returns one of these, or a code. */
enum { RD_NO_ARCHIVES, RD_ARCHIVES_MOVED, RD_ARCHIVES_LEFT };
int rd_store_take_over(const char *old, const char *path, struct esdb_error *err);

#endif
