/* backup_kind.h: tells whether a directory is a backup, and whether it can be expected to have archives. */
#ifndef ES_BACKUP_KIND_H
#define ES_BACKUP_KIND_H

#include "libcore/esdb.h"

#define ES_BACKUP_MANIFEST "backup.manifest"
#define ES_MANIFEST_SIZE_MAX (1u << 30) /* over ten million segments and archives */
#define ES_LACKS_ARCHIVES "the backup has the whole log, but lacks archived events; run esdb-verify on the store"

enum es_backup_kind {
    ES_NO_BACKUP,
    ES_BACKUP_WITH_ARCHIVES,
    ES_BACKUP_WITHOUT_ARCHIVES, /* its manifest shows that an earlier version made it, which left them out */
};

enum es_backup_kind es_backup_kind_of(const esdb *db);

/* Returns whether there is an ordinary backup at the path that includes the archives outside its store. */
bool es_backup_has_outside_archives(const char *path);

/* Returns whether there is one that was made with --no-archive. */
bool es_backup_declines_outside_archives(const char *path);

#endif
