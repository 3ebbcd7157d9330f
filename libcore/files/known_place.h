/* known_place.h: remembers on which file system a directory was in which the store keeps archives or a backup.
 *
 * If such a directory is missing or shows none of its contents, its disk may not be mounted, and what is written there would
 * vanish under the next mount. But people also move archives to tape, and remove a backup to get a new one. The file system
 * that would be written tells these cases apart. The private /tmp of a systemd unit is refused too, known or not.
 *
 * The records are in the derived file tables/places. They describe this machine, so neither backups nor other nodes get them.
 * Paths may be relative, and need not exist. */
#ifndef ES_FILES_KNOWN_PLACE_H
#define ES_FILES_KNOWN_PLACE_H

#include "libcore/files/handle.h"

#define ES_KNOWN_PLACES_FILE "places" /* in tables/ */

enum es_place_memory {
    ES_PLACE_NOT_REMEMBERED, /* it is new, as far as these records know */
    ES_PLACE_EMPTIED,        /* it was on this file system, or that cannot be told: the caller warns, and goes on */
};

/* Judges a directory that is missing or shows none of its contents, before anything is created there. Changes nothing.
 * Returns an enum es_place_memory, or ESDB_EUNAVAILABLE with advice: the directory was on another file system.
 * `contents` is for that message: "its archives", "its backup". */
int es_known_place_judge(const esdb *db, const char *path, const char *contents, struct esdb_error *err);

/* The same for a directory that is new, or whose contents may be strays under a mount point. Returns 0, or ESDB_EUNAVAILABLE if
 * its disk is not mounted now. Another disk at the same mount point is accepted, since people rotate the disks of backups. */
int es_known_place_check_mounted(const esdb *db, const char *path, const char *contents, struct esdb_error *err);

/* Records where a directory is that has its contents. Writes only if that is news. Failures are ignored, since a user who may
 * only read the store may still back it up. */
void es_known_place_remember(const esdb *db, const char *path);

/* For a directory that is to get contents: records its mount point if that is new, so that it is missed before the first write. */
void es_known_place_remember_disk(const esdb *db, const char *path);

/* Resolves as much of a path as exists, so that a place that has vanished is still recognized. The caller frees the result.
 * NULL: out of memory, or the working directory is gone. */
char *es_resolve_path(const char *path);

#endif
