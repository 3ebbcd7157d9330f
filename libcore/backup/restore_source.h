/* restore_source.h: checks on the stores that a restore reads, which may be in use or damaged. */
#ifndef ES_BACKUP_RESTORE_SOURCE_H
#define ES_BACKUP_RESTORE_SOURCE_H

#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"

/* Notes which files are the segments now. A failure is left to those who read them. */
void es_source_list_files(const esdb *db, struct es_buffer *files);

/* Returns whether one of these files was replaced or removed since, as by a compaction or a merge. */
bool es_source_was_rewritten(const esdb *db, const struct es_buffer *files);

/* Returns whether damage, which is described in *why, keeps some erasures or revocations of a store from being read. Other
 * failures are left to those who read them. */
bool es_source_has_damaged_erasures(const char *path, struct esdb_error *why);

enum es_original {
    ES_NO_ORIGINAL, /* there is no store, another store, or a backup */
    ES_ORIGINAL_IS_SOURCE,
    ES_ORIGINAL, /* or a store of which that cannot be ruled out */
};

/* Tells whether the directory has the store of which `source` is a copy, in whichever incarnation. */
enum es_original es_source_find_original(const esdb *source, const char *path);

#endif
