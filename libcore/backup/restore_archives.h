/* restore_archives.h: gives a restored or salvaged store the archives of its source. */
#ifndef ES_BACKUP_RESTORE_ARCHIVES_H
#define ES_BACKUP_RESTORE_ARCHIVES_H

#include "libcore/backup/backup_manifest.h"
#include "libcore/backup/restore_omitted.h"

/* The caller sets the first seven members, and leaves the rest zero. */
struct es_restored_archives {
    esdb *from, *to;
    uint64_t stop;                             /* the first position that `to` leaves out; UINT64_MAX: none */
    uint64_t until_us;                         /* with a stop, later events are left out too */
    const struct es_backup_manifest *manifest; /* of `from`; all zero if it has none */
    const struct esdb_verify_options *losses;  /* NULL: they are named in notices */
    struct es_buffer *lengths;          /* receives a struct es_stream_length for each archive, if there is a stop */
    struct es_buffer abandoned;         /* keys of another history that follow the stop; the caller releases it */
    struct es_omitted_archives omitted; /* the caller may open it, and releases it */
    size_t taken, lost;
    bool has_outside; /* events from before `stop` may have gone to outside locations since */
};

/* Checks and copies the archives, as far as they precede `stop`. One that is damaged counts as lost. */
int es_restore_archives(struct es_restored_archives *x, struct esdb_error *err);

/* Records the outside locations that the source began to use after `stop`, since they may hold earlier events. Call it before
 * their truncations are recorded. */
int es_restore_archive_places(struct es_restored_archives *x, struct esdb_error *err);

/* Once `to` has recorded the truncations: copies those archives of an abandoned history whose versions a restore has skipped.
 * Nothing else shows that these versions are not lost. */
int es_restore_abandoned_archives(struct es_restored_archives *x, struct esdb_error *err);

/* Once `to` has recorded all erasures and truncations: applies the erasures to its archives, names those that it lacks, and
 * records the directory of the omitted ones. */
int es_restore_settle_archives(struct es_restored_archives *x, struct esdb_error *err);

#endif
