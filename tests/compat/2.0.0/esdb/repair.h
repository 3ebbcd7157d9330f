/* Repair: recovering from damage and I/O errors. Include esdb.h, not this file. */
#ifndef ESDB_REPAIR_H
#define ESDB_REPAIR_H

/* Recreates a missing store.yaml from the log in path. *settings provides what the log does not record; its store_id
 * must be all zero or match the log. Errors: -EEXIST (store.yaml exists), ESDB_EUSAGE (no log with events, a backup, or
 * a node of a replicated store), ESDB_ECORRUPT. */
ESDB_API int esdb_create_from_log(const char *path, const struct esdb_settings *settings, struct esdb_error *err);

/* Rebuilds all indexes and tables from the log. db must be open with ESDB_APPEND, without open cursors or lists. The
 * index and the table of a damaged sealed segment are kept. ESDB_ECORRUPT: the header of a segment or the active segment is
 * damaged, and nothing was changed. */
ESDB_API int esdb_rebuild(esdb *db, struct esdb_error *err);

/* Repairs a store after an I/O error: reads the log back from disk, truncates what never became durable, syncs the
 * rest, and allows appends again. Also restores damaged segment headers. ESDB_ECORRUPT: durable data at the end of the
 * log is damaged; no frame was modified. path as for esdb_open(); the calling process must not have the store open for
 * appending. On a node whose esdb-raftd is running, it heals sealed segments from peers instead. */
ESDB_API int esdb_repair(const char *path, struct esdb_error *err);

/* Bytes that recovery removed from the end of the log as an incomplete append. They are kept in the store's directory
 * quarantine/ until the file is deleted manually. */
struct esdb_quarantined {
    char file[64];    /* relative to the store */
    uint64_t segment; /* the segment that contained the bytes */
    uint64_t offset;  /* in that segment */
    uint64_t length;
    uint64_t set_aside_us; /* microseconds since 1970 */
    uint64_t events;       /* number of complete events */
    char reason[128];      /* why the append was considered incomplete */
};

/* Calls `each` for every quarantined file. A non-zero return value ends the list and is returned. */
ESDB_API int esdb_quarantine_list(esdb *db, int (*each)(void *context, const struct esdb_quarantined *q), void *context,
                                  struct esdb_error *err);

/* Appends complete quarantined events, with their ids, to the end of their streams. Skips events that are in the store,
 * those of system streams and permanently deleted streams, and appends with bookkeeping, such as a resumable import's.
 * The files are kept, and each is restored once. *restored, *left_out: number of events. */
ESDB_API int esdb_quarantine_restore(esdb *db, uint64_t *restored, uint64_t *left_out, struct esdb_error *err);

#endif
