/* archive_fork.h: finds the events that an archive of another history shares with this store. ARCHIVE.md section 7.
 *
 * An archive names only the history of its last event. If it was written after the point to which the store was restored, its
 * first events may still be this store's, and it may be their only copy. */
#ifndef ES_ARCHIVE_FORK_H
#define ES_ARCHIVE_FORK_H

#include "libcore/archive/archive_cluster.h"
#include "libcore/index/tombstones.h"

struct es_archive_fork {
    uint64_t certain_end;  /* events before this position are shared; 0: no restore explains the other history */
    uint64_t possible_end; /* those before this one are, if their times fit the log */
    uint64_t restored_end; /* where the first restore after the archive's time has continued the log; 0: unknown */
    uint64_t
        reused_from; /* events from this version on are not shared, whatever their positions; UINT64_MAX: unknown */
};

int es_archive_fork_find(esdb *db, const struct es_archive_manifest *m, struct es_archive_fork *out,
                         struct esdb_error *err);

/* Returns the latest position at which the histories may have parted. */
uint64_t es_archive_fork_position(const struct es_archive_fork *fork);

/* Returns 1 if an event of that archive is also this store's, and 0 if it is not or the log does not show it. */
int es_archive_fork_shares(esdb *db, const struct es_archive_fork *fork, const struct esdb_event *e,
                           struct esdb_error *err);

/* Takes note of an event that is not shared. If it precedes restored_end, the histories have parted earlier. */
void es_archive_fork_note_other(struct es_archive_fork *fork, const struct esdb_event *e);

/* Adds those of the archive's versions that the store has archived before the fork. The archive has all events that the store had
 * with them. There may be fewer events than versions, because a restore that cannot tell how long a stream was skips some. */
int es_archive_fork_cover(esdb *db, const struct es_archive_fork *fork, struct esdb_text stream,
                          struct es_version_range versions, struct es_coverage *c, struct esdb_error *err);

/* Returns the first of these versions from which the store's records show that its own events follow the fork, or UINT64_MAX. */
uint64_t es_archive_fork_own_from(esdb *db, const struct es_archive_fork *fork, struct esdb_text stream,
                                  struct es_version_range versions);

#endif
