/* comparing.h: what two copies of a store say about each other, for esdb-diff. */
#ifndef ES_BACKUP_COMPARING_H
#define ES_BACKUP_COMPARING_H

#include "libcore/backup/diff.h"

/* es_diff(), which also ignores the events after until_us; UINT64_MAX: none. */
int es_compare_until(esdb *a, esdb *b, const struct es_diff_options *o, uint64_t until_us, struct es_diff_result *out,
                     struct esdb_error *err);

#endif
