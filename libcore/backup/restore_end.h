/* restore_end.h: writes the segment in which a restored log ends.
 *
 * The frames up to the end are copied. A frame that extends beyond it is replaced by a frame with its first events (no later
 * frame chains to it yet), unless it has bookkeeping. If a hole or a thinned frame remains, the segment is closed and an empty
 * one added, because only sealed segments may contain them. */
#ifndef ES_BACKUP_RESTORE_END_H
#define ES_BACKUP_RESTORE_END_H

#include "libcore/backup/backup_files.h"
#include "libcore/log/read_horizon.h"

struct es_restore_end {
    esdb *from;
    struct es_horizon visible;    /* of `from` */
    uint64_t stop;                /* position after the last wanted event */
    bool cuts;                    /* `stop` is before the end of the backup */
    const char *path;             /* of the new store, for messages */
    int log;                      /* its folder; borrowed */
    uint64_t incarnation;         /* of the new store */
    struct es_log_end end;        /* of the new log, before the call and after it */
    struct esdb_backup_result *r; /* counts the segments */
    struct esdb_error *err;
};

/* `name` is the segment of the last wanted event. ESDB_ENOTFOUND: the log cannot end there. */
int es_restore_end(struct es_restore_end *x, uint64_t name);

#endif
