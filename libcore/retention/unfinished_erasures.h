/* unfinished_erasures.h: says where erased events and permanently deleted streams may still be stored. This takes no lock,
 * changes no file, and opens no place of archives but the store's own folder. */
#ifndef ES_RETENTION_UNFINISHED_ERASURES_H
#define ES_RETENTION_UNFINISHED_ERASURES_H

#include "libcore/esdb.h"

/* Each comment says what `where` is, and what finishes the erasure. */
enum es_unfinished_kind {
    ES_UNFINISHED_LOG = 1,     /* a stream that this node has yet to compact: esdb-scavenge */
    ES_UNFINISHED_ARCHIVE = 2, /* a key in the store's own folder: esdb-scavenge */
    ES_UNFINISHED_PLACE = 4,   /* a place outside the store: esdb-scavenge --archive=WHERE */
    ES_UNFINISHED_MISSED = 8,  /* "": esdb-scavenge once the missed archives are back, or giving them up */
    ES_UNFINISHED_SEARCH = 16, /* a sentence about an erasure: repeating it, or giving the archives up */
    ES_UNFINISHED_ANY = 31,
    /* With this in the mask, only a few archives are read. The key of each further one that is in doubt has this kind. */
    ES_UNFINISHED_UNREAD = 32,
    /* With this in the mask, an archive of another history that only the user can delete has this kind. */
    ES_UNFINISHED_OTHER_HISTORY = 64,
};

/* Calls fn for each finding of the kinds in the mask. `where` is valid during the call. Returns 0 whatever it finds. Archives that
 * cannot be read are left to es_archive_audit(). */
typedef void (*es_on_unfinished)(void *context, enum es_unfinished_kind kind, const char *where);
int es_unfinished_erasures(esdb *db, unsigned kinds, es_on_unfinished fn, void *context, struct esdb_error *err);

/* The same for the files in a place outside the store, which may have been put back from an older copy since the log recorded
 * that an erasure had reached them. Finds only the kinds whose `where` is a key. */
int es_unfinished_erasures_in(esdb_archive *a, unsigned kinds, es_on_unfinished fn, void *context,
                              struct esdb_error *err);

/* Returns whether an error of erasing or compacting says only that a known place was not named. */
bool es_is_unnamed_place(const struct esdb_error *err);

#endif
