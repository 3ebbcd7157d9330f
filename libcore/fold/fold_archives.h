/* fold_archives.h: a fold reads archives if, and only if, an event that it selects and that no snapshot covers may be in them. */
#ifndef ES_FOLD_ARCHIVES_H
#define ES_FOLD_ARCHIVES_H

#include "libcore/esdb.h"

typedef int (*es_archive_opener)(esdb *db, esdb_archive **out, struct esdb_error *err);

/* Like esdb_fold_search_archives(), for a caller that knows better where the archives are. In archive/cursor/archive_fold.c. */
void es_fold_open_archives_with(esdb_fold *f, es_archive_opener opener, uint64_t until_us);

#endif
