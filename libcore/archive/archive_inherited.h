/* archive_inherited.h: keeps a copy of a store from changing the archives of its original. ARCHIVE.md section 7.
 *
 * A restored store has its original's records of locations, and cannot tell whether the original is still in use. A directory is
 * *inherited* if policies name it, and none of them was set since the latest restore. Recording a move does not count as setting one.
 *
 * The configured directory is inherited unless such a newer policy names it, but only by a store with ES_OPTION_INHERITS. A store that
 * was restored without that mark may have replaced its original long ago, and looks just like a rehearsal. */
#ifndef ES_ARCHIVE_INHERITED_H
#define ES_ARCHIVE_INHERITED_H

#include "libcore/archive/locations/archive_policy.h"

/* Returns whether a policy names a directory outside the store that the original has chosen, or the one to which that was moved. */
bool es_archive_policy_is_inherited(esdb *db, const struct es_archive_policy *p);

/* Checks a location that the user has not named, before it is changed. ESDB_ECONFLICT, with the remedies: it is inherited. */
int es_archive_check_inherited(esdb *db, const char *where, struct esdb_error *err);

/* Before an erasure: records the inherited directories that may have archives of the store. The original may have written its first
 * one after the backup, and an erasure asks only for recorded locations. */
int es_archive_note_inherited(esdb *db, struct esdb_error *err);

/* The same two for the configured directory, which the log need not know. A command is never inherited, since no policy could hand
 * it over. A directory that the store has given up since its restore is not recorded again. */
int es_archive_check_configured(esdb *db, const char *directory, struct esdb_error *err);
int es_archive_note_configured(esdb *db, const char *directory, struct esdb_error *err);

/* Returns whether the store may leave a recorded location to its original: its archives may date from before the latest
 * restore, and no policy names it any more. */
bool es_archive_may_leave(esdb *db, const char *where);

#endif
