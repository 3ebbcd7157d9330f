/* replaced_truncations.h: finds the records of "$meta:STREAM" that a summary replaces (query/removals.h).
 *
 * The versions of a stream have no gaps. So compaction removes such records only up to the first one that must stay, such as an
 * erasure, and empties those after it. */
#ifndef ES_RETENTION_REPLACED_TRUNCATIONS_H
#define ES_RETENTION_REPLACED_TRUNCATIONS_H

#include "libcore/base/buffer.h"
#include "libcore/base/hash_index.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/removals.h"

/* Writes summaries for the streams that have many records and may never be truncated again. Returns whether any was written;
 * after a failure, the next compaction tries again. */
bool es_truncations_sum_up(esdb *db, const struct es_tombstones *tombstones);

/* A store that is restored up to the position `end` may have neither a summary of its backup, nor the records that this replaced.
 * Then this records the removal again, so that readers still know what is missing, and what the archives must hold. */
int es_truncations_restate(esdb *db, uint64_t end, const struct es_removal *summary, struct esdb_error *err);

/* All zero: nothing is replaced. */
struct es_replaced_truncations {
    struct es_buffer streams;
    struct es_hash_index by_name;
    struct es_buffer names;
    struct es_buffer versions; /* u64: those to be emptied, descending for each stream */
};

/* Examines the records up to those that `tombstones` knows. A stream with a damaged record keeps all. The caller releases *r
 * in any case. */
int es_replaced_truncations_load(struct es_replaced_truncations *r, esdb *db, const struct es_tombstones *tombstones,
                                 struct esdb_error *err);
void es_replaced_truncations_release(struct es_replaced_truncations *r);

/* Returns the version below which the events of a stream are to be removed for this reason. */
uint64_t es_replaced_before(const struct es_replaced_truncations *r, struct esdb_text meta);

/* Returns the first version from `from` on that is to be emptied; UINT64_MAX: none. */
uint64_t es_replaced_next_emptied(const struct es_replaced_truncations *r, struct esdb_text meta, uint64_t from);

#endif
