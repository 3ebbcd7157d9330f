/* link_watch.h: follows the events that concern a runner as a whole: changes of definitions, and erasures. */
#ifndef ES_LINK_WATCH_H
#define ES_LINK_WATCH_H

#include "libcore/link/link.h"

struct es_link_watch {
    esdb_cursor *cursor; /* owned */
    bool changed;        /* a definition has changed; the runner clears it */
    uint64_t erasures;   /* events erased and streams permanently deleted since the watch began */
};

/* Begins at the end of the store. */
int es_link_watch_init(struct es_link_watch *w, esdb *db, struct esdb_error *err);
void es_link_watch_release(struct es_link_watch *w);

/* Reads up to the end of the store. */
int es_link_watch_catch_up(struct es_link_watch *w, struct esdb_error *err);

#endif
