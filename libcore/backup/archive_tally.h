/* archive_tally.h: the rules by which every kind of backup takes the archives in the store's own folder.
 *
 *   1. A file is checked before it is copied. One that fails is left out, and the backup goes on.
 *   2. A copy from an earlier run stays for as long as events would be lost without it, or the store's file fails
 *      the check. No copy of a permanently deleted stream stays. That of an archive which is outside the store stays
 *      until the archive was verified in its location.
 *   3. What the backup then lacks is found by an audit, and reported. */
#ifndef ES_BACKUP_ARCHIVE_TALLY_H
#define ES_BACKUP_ARCHIVE_TALLY_H

#include "libcore/archive/archive_cluster.h"

/* What one run has taken. The caller sets the first two members, and leaves the rest zero. */
struct es_archive_tally {
    esdb *db;
    uint64_t end;              /* the position before which the backup's log ends */
    int listing_error;         /* why the store's folder could not be listed; 0: it was */
    struct es_buffer taken;    /* a key list */
    struct es_buffer refused;  /* a key list */
    struct es_buffer warnings; /* each followed by a NUL */
    size_t lacking;            /* archives that the backup should have */
    struct es_buffer absent;   /* a key list of what it lacks, which may name versions twice */
    bool is_overtaken;         /* archives were erased or deleted after `end` */
    struct es_coverage have;
    struct es_coverage outside; /* what belongs outside the store, and was verified there */
    size_t covered;             /* the bytes of `taken` that are in `have` */
    struct es_archive_rules rules;
    bool has_rules;
};

/* Opens and lists the store's own folder as far as it can. The caller closes the result, which may be NULL. */
esdb_archive *es_archive_tally_list(struct es_archive_tally *t, struct es_buffer *keys);

/* Reads a whole archive of the store from the disk, and sets the position of its last event (0: it is not this
 * history's). ESDB_ECORRUPT: it is damaged, or a file of another store or history has taken its place. */
int es_archive_check_source(esdb_archive *own, const char *key, int fd, uint64_t *last_position,
                            struct esdb_error *err);

/* These note that a file of the store was taken, or that it cannot be. */
void es_archive_tally_take(struct es_archive_tally *t, const char *key);
void es_archive_tally_refuse(struct es_archive_tally *t, const char *key, const char *reason);

/* After the store's files, for an earlier backup that may have included the archives outside the store: searches their
 * directories for those in its key list, so that the backup can drop its copies. */
void es_archive_tally_search_outside(struct es_archive_tally *t, struct esdb_text keys);

/* After the store's files: the first returns whether an earlier copy must stay, and the second notes that it does. */
bool es_archive_tally_needs(struct es_archive_tally *t, const char *key);
void es_archive_tally_keep(struct es_archive_tally *t, const char *key);

/* At the end: sets `lacking`, `absent` and `is_overtaken`, and adds the warnings. 0 or -ENOMEM. */
int es_archive_tally_audit(struct es_archive_tally *t, struct esdb_error *err);

/* Passes the warnings to es_warn(). */
void es_archive_tally_warn(const struct es_archive_tally *t);
void es_archive_tally_release(struct es_archive_tally *t);

#endif
