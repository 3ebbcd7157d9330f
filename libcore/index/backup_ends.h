/* backup_ends.h: the frames at which the store's latest ordinary backups end. TARGET.md section 6.
 *
 * The list is in the store's directory, so a copy that is put back brings its older list with it. A backup whose end was listed
 * and no longer is was therefore made from a state that the store has lost, even if compaction has removed all other evidence. */
#ifndef ES_INDEX_BACKUP_ENDS_H
#define ES_INDEX_BACKUP_ENDS_H

#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"

struct es_listed_end {
    uint64_t index, checksum; /* index 0: the slot is free */
};

/* Lists frames durably; call it before the backup is committed. Returns an error if it could not, as for a user who may only
 * read the store. The backup must then not say that it is listed. */
int es_backup_ends_add(const esdb *db, const struct es_listed_end *ends, size_t count);

/* Adds the list to a buffer of struct es_listed_end. Nothing is added if it cannot be read. */
void es_backup_ends_get(const esdb *db, struct es_buffer *out);

/* Returns false if the list cannot be read. */
bool es_backup_end_is_listed(const esdb *db, struct es_listed_end end);

/* Returns whether a frame that was listed is known to be missing from the list, and not merely displaced by later ones. */
bool es_backup_end_is_lost(const esdb *db, struct es_listed_end end);

/* Call it before the checksums of the frames from `first` up to `next` are compacted away. Takes ends off the list that the log
 * contradicts: the list survives if an older copy is copied over the store, and has no list of its own. */
void es_backup_ends_check(esdb *db, uint64_t first, uint64_t next);

#endif
