/* full_target.h: frees space at a target that is too full to take the next manifest. TARGET.md section 4, rule 9. */
#ifndef ES_BACKUP_CONTINUOUS_FULL_TARGET_H
#define ES_BACKUP_CONTINUOUS_FULL_TARGET_H

#include "libcore/backup/backup_record.h"
#include "libcore/backup/continuous/sender.h"

/* Deletes the objects of the sender's history that nothing needs. `listing` is a new one of the whole target. With
 * `drops_expired`, the states that --keep no longer covers lose their objects too. It stops at the first failure.
 * Returns the lowest stamp of a deleted object, or UINT64_MAX if it has deleted none. */
uint64_t es_target_make_room(const struct es_sender *s, const struct es_backup_record *record, struct es_buffer listing,
                             bool drops_expired);

#endif
