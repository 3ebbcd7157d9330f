/* size_limit.h: limits for the disk space of the log and its indexes. size_plan.h decides what they remove. */
#ifndef ES_RETENTION_SIZE_LIMIT_H
#define ES_RETENTION_SIZE_LIMIT_H

#include "libcore/esdb.h"

/* The two steps of esdb_size_limit_set(). */
int es_size_limit_check(esdb *db, const struct esdb_size_limit *limit, struct esdb_error *err);
int es_size_limit_record(esdb *db, const struct esdb_size_limit *limit, struct esdb_error *err);

/* Reads the limit that was set for exactly this pattern; 0: there is none. */
int es_size_limit_read(esdb *db, struct esdb_text pattern, uint64_t *max_size, struct esdb_error *err);

/* Patterns such as "*" do not match the streams of links. */
bool es_size_limit_matches(const struct esdb_size_limit *limit, struct esdb_text stream);

/* Syncs the live index, so that the size that is measured next does not grow by itself. Nothing else syncs that file, and ext4 adds
 * the blocks that list its extents only when it writes the file to the disk. */
void es_size_settle(esdb *db);

/* Finds the bytes that count towards a limit, on this machine. */
int es_size_measure(esdb *db, uint64_t *size, struct esdb_error *err);

/* Returns the disk space of a segment's log file, and sets *index to that of its indexes. */
uint64_t es_size_of_segment(const esdb *db, uint64_t name, uint64_t *index);

/* Finds the disk space of the sealed segments that have events from a position on, with their indexes. */
int es_size_of_sealed_from(esdb *db, uint64_t position, uint64_t *size, struct esdb_error *err);

struct es_size_state {
    uint64_t size;                           /* what counts towards a limit */
    uint64_t archive_index, removal_records; /* what does not, since it grows with all that was ever removed */
    uint64_t max_size;                       /* the smallest limit; 0: there is none */
    uint64_t exceeded; /* the smallest limit that the store has certainly exceeded ever since that time; 0: none */
};

/* Compares the store with its limits, and measures it only if it has one. since_us 0: `exceeded` is not wanted. */
int es_size_state(esdb *db, uint64_t since_us, struct es_size_state *out, struct esdb_error *err);

#endif
