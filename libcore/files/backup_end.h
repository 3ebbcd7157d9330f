/* backup_end.h: what the manifest of a backup proves about its log, for readers that use the backup as a store.
 * libcore/backup has the full manifest. FORMAT.md section 2. */
#ifndef ES_FILES_BACKUP_END_H
#define ES_FILES_BACKUP_END_H

#include "libcore/files/handle.h"

/* Returns whether the store is a backup without a manifest. The manifest is written last, so the backup is unfinished. */
bool es_backup_is_unfinished(const esdb *db);
extern const char es_unfinished_backup[]; /* describes that */

/* Returns the last frame of a backup according to its manifest; 0: unknown, or the store is not a backup. */
uint64_t es_backup_end(const esdb *db);

#endif
