/* fetch.h: makes files of the pieces at a target again. TARGET.md section 5. */
#ifndef ES_CONTINUOUS_FETCH_H
#define ES_CONTINUOUS_FETCH_H

#include "libcore/continuous/target_manifest.h"

struct es_fetch {
    struct es_target target;
    struct es_target_manifest manifest;
    void (*progress)(void *context, uint64_t done, uint64_t total);
    void *context;
    /* Results, which add up. */
    uint64_t objects, bytes;
    struct es_buffer damage; /* a line for each object that is missing or damaged; owned */
    bool is_short;           /* a run or an archive is among them */
    bool has_gap;            /* a piece of the log is: then the log is intact at least up to `intact` */
    struct es_log_end intact;
};

/* Makes a backup of a state in the empty directory `dir`, without archives. A damaged run ends *state before it. Files
 * of the newest state are linked from the directory `newest`, unless that is -1. With dir -1, reads the objects of all
 * states, and writes nothing. */
int es_fetch_state(struct es_fetch *f, struct es_saved_state *state, int dir, int newest, struct esdb_error *err);

/* Gives a restored store the archives of a state. `is_cut`: it ends earlier, so some may not be its own. */
int es_fetch_archives(struct es_fetch *f, const struct es_saved_state *state, bool is_cut, esdb *db,
                      struct esdb_error *err);

#endif
