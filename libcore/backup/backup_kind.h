/* backup_kind.h: tells whether a directory is a backup, and whether it can be expected to have archives. */
#ifndef ES_BACKUP_KIND_H
#define ES_BACKUP_KIND_H

#include "libcore/esdb.h"

enum es_backup_kind {
    ES_NO_BACKUP,
    ES_BACKUP_WITH_ARCHIVES,
    ES_BACKUP_WITHOUT_ARCHIVES, /* its manifest shows that an earlier version made it, which left them out */
};

enum es_backup_kind es_backup_kind_of(const esdb *db);

#endif
