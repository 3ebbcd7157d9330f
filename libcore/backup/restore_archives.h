/* restore_archives.h: gives a restored or salvaged store the archives of its source. */
#ifndef ES_BACKUP_RESTORE_ARCHIVES_H
#define ES_BACKUP_RESTORE_ARCHIVES_H

#include "libcore/backup/backup_manifest.h"

/* The caller sets the first five members, leaves the rest zero, and releases `later`. */
struct es_restored_archives {
    esdb *from, *to;
    uint64_t stop;                             /* the first position that `to` leaves out; UINT64_MAX: none */
    const struct es_backup_manifest *manifest; /* of `from`; all zero if it has none */
    const struct esdb_verify_options *losses;  /* NULL: they are named in notices */
    size_t taken, lost;
    struct es_buffer later; /* a key list of the versions that were left out because they follow `stop` */
};

/* Checks and copies the archives, as far as they precede `stop`. One that is damaged counts as lost. */
int es_restore_archives(struct es_restored_archives *x, struct esdb_error *err);

/* Once `to` has recorded all erasures and truncations: applies the erasures to its archives, and names those that it lacks. */
int es_restore_settle_archives(struct es_restored_archives *x, struct esdb_error *err);

#endif
