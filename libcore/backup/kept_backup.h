/* kept_backup.h: sets aside an earlier backup that may have events which the new one lacks.
 *
 * If a new backup lacks archives, the earlier one is replaced only if it is proven to have none of their events. It may have
 * them in an archive, or still in its log. A backup that was set aside is never changed or removed. */
#ifndef ES_BACKUP_KEPT_BACKUP_H
#define ES_BACKUP_KEPT_BACKUP_H

#include "libcore/backup/backup_reader.h"
#include "libcore/backup/backup_source.h"

#define ES_MAY_HAVE_LACKING_EVENTS "a backup that may have archived events which the new one lacks"

/* Returns whether an earlier backup of this history may have events of s->gaps, which is also the answer if it cannot be read.
 * `archives` is the key list of its archives, apart from any that the new backup has considered. */
bool es_earlier_backup_is_needed(const struct es_backup_source *s, struct es_backup_reader *earlier,
                                 struct esdb_text archives);

/* Gives a backup in `dir` the first free name NAME.kept-N, and warns of that. Does not sync. Returns 0 or -errno. */
int es_keep_earlier_backup(int dir, const char *name, const char *reason);

/* Calls fn with the path of each TARGET.kept-N, by ascending N. Returns its first result other than 0, or -errno. */
int es_kept_backups_each(const char *target, int (*fn)(void *context, const char *path), void *context);

#endif
