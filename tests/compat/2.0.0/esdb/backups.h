/* Backups: copying, restoring and comparing stores. Include esdb.h, not this file.
 *
 * A backup is a directory in the format of a store, with a manifest. It holds everything committed when it was made,
 * and can be read like a store but not appended to. */
#ifndef ESDB_BACKUPS_H
#define ESDB_BACKUPS_H

struct esdb_backup_options {
    bool copy; /* always copy; otherwise sealed segments are hard-linked or cloned where possible */
    /* Called after each segment with the bytes done so far and the total. May be NULL. */
    void (*progress)(void *context, uint64_t done, uint64_t total);
    void *context;
};

struct esdb_backup_result {
    uint64_t end_position;           /* position after the last event in the backup */
    uint64_t last_epoch_us;          /* of the newest event; 0: none */
    uint64_t segments, bytes;        /* in the backup */
    uint64_t kept;                   /* segments reused from an earlier backup */
    uint64_t linked, cloned, copied; /* the other segments, by method */
    uint64_t new_bytes;              /* of cloned and copied segments */
    bool incremental;                /* the target held an earlier backup */
    uint64_t erased;                 /* restore only: later erasures and permanent deletions that were applied again */
};

/* Makes a backup in the directory target, which must be absent, empty, or an earlier backup of the same history. An
 * earlier backup is replaced by the new one, which reuses unchanged segments. The backup appears complete and durable,
 * or not at all. Everything copied is verified. The store can be read and appended to meanwhile. ESDB_EUSAGE: target is
 * something else; ESDB_ECONFLICT: it is a backup of another history; ESDB_ECORRUPT: the store is damaged;
 * ESDB_EUNAVAILABLE: another process is writing to the same target. The archives are included, also those in
 * directories outside the store, unless the earlier backup was made with esdb-backup --no-archive.
 * If one is damaged or missing, a notice names it (esdb_on_notice), and the copy of the earlier backup is kept.
 * ESDB_EINCOMPLETE: the backup was made and *out is set, but there was no such copy, archives are behind a command or do not
 * fit, or one may hold an erased event. */
ESDB_API int esdb_backup(esdb *db, const char *target, const struct esdb_backup_options *o,
                         struct esdb_backup_result *out, struct esdb_error *err);

/* Makes a backup as a tar stream (POSIX ustar). `write` receives the bytes in order; a negative return value aborts the
 * backup. name is the directory in the archive: 1 .. 60 bytes without '/'. The manifest comes last, so a truncated
 * archive does not unpack to a valid backup. Long paths get pax headers. ESDB_EINCOMPLETE: as for esdb_backup(). */
ESDB_API int esdb_backup_tar(esdb *db, const char *name, int (*write)(void *context, const void *bytes, size_t len),
                             const struct esdb_backup_options *o, struct esdb_backup_result *out,
                             struct esdb_error *err);

struct esdb_restore_options {
    bool copy;            /* as in struct esdb_backup_options */
    uint64_t to_position; /* position of the last event to restore; UINT64_MAX: all */
    uint64_t until_us;    /* omit later events; UINT64_MAX: all */
    const char *erasures; /* a store of the same history from which more may have been erased; NULL: none */
};

/* Makes a store in target, which must be absent or empty, from a backup or any other store, up to an exact position or
 * time, even within a frame that has no bookkeeping. The new store has the same id, and its events keep their positions, versions and times; it
 * starts a new history with its own incarnation. It appears complete and durable, or not at all. Events and streams
 * that were erased later, in the backup or in the store `erasures`, are erased again. ESDB_ENOTFOUND: the backup does
 * not contain to_position, or cannot end there. ESDB_EINCOMPLETE: the store was made and *out is set, but compaction
 * had removed checkpoints of that time, or archives are damaged or missing; each is named in a notice (esdb_on_notice). */
ESDB_API int esdb_restore(const char *backup, const char *target, const struct esdb_restore_options *o,
                          struct esdb_backup_result *out, struct esdb_error *err);

/* Like esdb_restore() for a damaged store or backup: makes a store of all events that are still intact, with their
 * versions, times and ids. They keep their positions, except between two damaged spots of the same frames. What is lost
 * is reported to losses->finding: positions as ESDB_FINDING_DAMAGE, versions of streams as ESDB_FINDING_NOTE. erasures:
 * as in struct esdb_restore_options. Returns 0 even if events are lost. ESDB_ECORRUPT: the log mixes several
 * histories. */
ESDB_API int esdb_salvage(const char *damaged, const char *target, const char *erasures,
                          const struct esdb_verify_options *losses, struct esdb_backup_result *out,
                          struct esdb_error *err);

/* Verifies the sizes and digests of a backup's files against its manifest; esdb_verify() checks their contents. Sets
 * only segments, bytes and damaged in *out. Findings and results as for esdb_verify(). ESDB_EUSAGE: there is no
 * manifest. ESDB_EINCOMPLETE: the files are intact, but the backup lacks an archive from outside the store that it was to
 * include. */
ESDB_API int esdb_backup_verify(const char *path, const struct esdb_verify_options *o, struct esdb_verify_result *out,
                                struct esdb_error *err);

/* How two stores differ. */
struct esdb_diff_result {
    bool same;
    uint64_t end_position[2];  /* of each store */
    uint64_t same_segments;    /* identical segments, which were not compared event by event */
    uint64_t equal, different; /* events at positions that both stores have */
    uint64_t only[2];          /* events at positions that only one store has */
    uint64_t first;            /* the first position that differs */
    const char *what;          /* what differs there: "stream_id", "data" ..., or "missing in A", "missing in B" */
};

/* Compares the events of two stores, including system events. Returns 0 even if they differ. */
ESDB_API int esdb_diff(esdb *a, esdb *b, void (*progress)(void *context, uint64_t done, uint64_t total), void *context,
                       struct esdb_diff_result *out, struct esdb_error *err);

#endif
