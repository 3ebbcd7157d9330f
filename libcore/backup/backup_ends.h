/* backup_ends.h: the frames at which the store's latest ordinary backups end. TARGET.md section 6.
 *
 * The list is in the store's directory, so a copy that is put back brings its older list with it. A backup whose end was listed
 * and no longer is was therefore made from a state that the store has lost, even if compaction has removed all other evidence. */
#ifndef ES_BACKUP_BACKUP_ENDS_H
#define ES_BACKUP_BACKUP_ENDS_H

#include "libcore/files/handle.h"

/* Lists a frame durably; call it before the backup is committed. Returns false if it could not, as for a user who may only
 * read the store. The backup must then not say that it is listed. */
bool es_backup_end_add(const esdb *db, uint64_t index, uint64_t checksum);

/* Returns whether a frame that was listed is known to be missing from the list, and not merely displaced by later ones. */
bool es_backup_end_is_lost(const esdb *db, uint64_t index, uint64_t checksum);

#endif
