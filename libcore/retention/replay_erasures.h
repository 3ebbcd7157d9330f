/* replay_erasures.h: applies the erasures of one store to another store with the same history. */
#ifndef ES_RETENTION_REPLAY_ERASURES_H
#define ES_RETENTION_REPLAY_ERASURES_H

#include "libcore/files/handle.h"

/* Applies to `to`, which is open for appending, the erasures of events and permanent deletions of streams recorded in
 * `from`, as far as `to` contains them. Adds the number of those that were visible to *count. *changed: esdb_compact
 * has something to remove. ESDB_EUSAGE: they are different stores; errors of reading and of esdb_append. */
int es_erasures_take(esdb *from, esdb *to, uint64_t *count, bool *changed, struct esdb_error *err);

/* Warns, in notices, of events that `from` has erased, that `to` never had, and that an import may write again because `to` has
 * less of its progress. Call it after es_erasures_take(). */
int es_erasures_warn_of_imports(esdb *from, esdb *to, struct esdb_error *err);

#endif
