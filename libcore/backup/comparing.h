/* comparing.h: what two copies of a store say about each other, for esdb-diff and esdb-backup. */
#ifndef ES_BACKUP_COMPARING_H
#define ES_BACKUP_COMPARING_H

#include "libcore/backup/diff.h"

/* es_diff(), which also ignores the events after until_us; UINT64_MAX: none. */
int es_compare_until(esdb *a, esdb *b, const struct es_diff_options *o, uint64_t until_us, struct es_diff_result *out,
                     struct esdb_error *err);

enum es_erased_data { ES_ERASED_DATA_UNKNOWN, ES_ERASED_DATA_GONE, ES_ERASED_DATA_BACK };

/* Finds out whether a restored store shows what `original` has erased. That is unknown if either cannot be read, or if
 * `original` is another store, a backup, or the restored one itself. Both are directories. */
enum es_erased_data es_compare_erasures(const char *original, const char *restored);

#endif
