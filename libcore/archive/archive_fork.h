/* archive_fork.h: finds the events that an archive of another history shares with this store. ARCHIVE.md section 7.
 *
 * An archive names only the history of its last event. If it was written after the point to which the store was restored, its
 * first events may still be this store's, and it may be their only copy. */
#ifndef ES_ARCHIVE_FORK_H
#define ES_ARCHIVE_FORK_H

#include "libcore/archive/archive.h"

struct es_archive_fork {
    uint64_t certain_end;  /* events before this position are shared; 0: no restore explains the other history */
    uint64_t possible_end; /* those before this one are, if their times fit the log */
};

struct es_archive_fork es_archive_fork_find(esdb *db, const struct es_archive_manifest *m);

/* Returns whether an event of that archive is also this store's. False if in doubt. */
bool es_archive_fork_shares(esdb *db, const struct es_archive_fork *fork, const struct esdb_event *e);

#endif
