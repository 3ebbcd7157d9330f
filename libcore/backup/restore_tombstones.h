/* restore_tombstones.h: gives a restored log what it needs of the rest of its source, and of newer stores. The order matters:
 *
 *   1. archives      are copied as far as they hold what the new log lacks. They also show how long streams were at the cut
 *   2. truncations   account for the events that are gone. Afterwards the new log knows every version that it had at the cut
 *   3. erasures      can therefore be recorded for each of these versions, be it in the log or in an archive
 *   4. archives      lose the erased events, and those that are missing are named
 *   5. compaction    takes the erased events out of the log, and forgets names, so it follows all reports */
#ifndef ES_BACKUP_RESTORE_TOMBSTONES_H
#define ES_BACKUP_RESTORE_TOMBSTONES_H

#include "libcore/backup/backup_files.h"
#include "libcore/backup/restore.h"

/* The caller sets the members up to `unread`, and leaves the rest zero. */
struct es_restored_tombstones {
    esdb *from, *to;
    const struct es_restoring *how;
    const struct es_backup_manifest *manifest; /* of `from`; all zero if it has none */
    struct es_log_end end;                     /* of what `to` has of `from` */
    bool cuts;                                 /* that is before the end of `from` */
    const char *erasures;                      /* how->o.erasures, or what was salvaged of it */
    struct esdb_error *unread; /* receives the first failure with that store, and the restore goes on; NULL: it fails */

    uint64_t erased; /* streams, and events that were visible */
    struct es_repeated repeated;
    uint64_t losses;     /* notices about events that are missing, other than through repeated erasures */
    bool lacks_archives; /* some are damaged or missing */
};

int es_restore_tombstones(struct es_restored_tombstones *x, struct esdb_error *err);

#endif
