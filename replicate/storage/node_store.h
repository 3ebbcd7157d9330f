/* node_store.h: the store's directory before it is opened: identifying, creating and converting it. */
#ifndef RD_STORAGE_NODE_STORE_H
#define RD_STORAGE_NODE_STORE_H

#include <sys/stat.h>

#include "libcore/esdb.h"

enum rd_store_state {
    RD_STORE_NONE, /* it will be created once a peer has sent its incarnation */
    RD_STORE_STANDALONE,
    RD_STORE_REPLICATED,
};
/* *incarnation is 0 if there is no store. ESDB_ECORRUPT: there is a log, but no store.yaml. */
int rd_store_look_at(const char *path, enum rd_store_state *out, uint64_t *incarnation, struct esdb_error *err);

/* Creates the directory with an empty raft/ in it, by which other tools recognize a node that is waiting to join. */
int rd_store_prepare(const char *path, struct esdb_error *err);

/* Fails if no store can be at this path: it is world-writable, or behind a dangling symbolic link. Changes nothing. */
int rd_store_check_place(const char *path, struct esdb_error *err);

/* Creates an empty store that joins the history `incarnation` under a new raft id. segment_size 0: the default. */
int rd_store_create(const char *path, const unsigned char store_id[16], uint64_t incarnation, uint64_t segment_size,
                    struct esdb_error *err);

int rd_store_new_incarnation(uint64_t *out, struct esdb_error *err);

/* Makes a standalone store a replicated one, with a new raft id and this incarnation (0: a random one). */
int rd_store_convert(const char *path, uint64_t incarnation, struct esdb_error *err);

/* Creates an empty directory with the owner and mode of another, so that access to it is the same. Returns 0 or -errno. */
int rd_make_directory_like(const char *path, const struct stat *was);

#endif
