/* archive_erasure_records.h: what the log says about the erasures that have yet to search some archives. ARCHIVE.md section 8.
 *
 * Each has a stream "$ds-producer:$erasure:N", whose newest event is its state. Compaction keeps only that one, so the hashes go once the
 * erasure is finished. The next unfinished erasure then takes over the stream. */
#ifndef ES_ARCHIVE_ERASURE_RECORDS_H
#define ES_ARCHIVE_ERASURE_RECORDS_H

#include "libcore/archive/archive_hashed_ids.h"
#include "libcore/archive/archive_missed.h"
#include "libcore/base/pool.h"

#define ES_RECORD_IDS_MAX 256u /* so that a record fits into the smallest segment */

enum es_erasure_kind {
    ES_ERASURE_FINISHED,
    ES_ERASURE_BY_IDS,       /* any scavenge continues it */
    ES_ERASURE_BY_SELECTION, /* only the same command does */
    ES_ERASURE_UNKNOWN,      /* the "$archives-awaited" of version 0.4, which does not say what was searched for */
};

struct es_erasure_record {
    enum es_erasure_kind kind;
    uint64_t number;   /* of its stream */
    int64_t version;   /* of that stream when it was read */
    uint64_t position; /* of the event that was read */
    uint64_t began_us;
    struct esdb_text reason; /* borrowed */
    struct esdb_text choice; /* of the states to keep, as JSON (retention/only_copies.h); borrowed */
    struct es_buffer ids;    /* struct es_hashed_id, with only `hash` and `index_hash` */
    uint64_t source;         /* as in struct es_hashed_id */
    uint64_t selection;      /* a hash of the streams and filters */
    struct es_unsearched backlog;
};
void es_erasure_record_release(struct es_erasure_record *r);

struct es_erasure_records {
    struct es_buffer all; /* struct es_erasure_record, finished ones too */
    struct es_archive_notes notes;
    struct es_pool reasons;
};

/* The caller releases *out in any case. */
int es_erasure_records_load(esdb *db, struct es_erasure_records *out, struct esdb_error *err);
void es_erasure_records_release(struct es_erasure_records *records);

/* Lists the ids of all erasures by id in *out: struct es_hashed_id, sorted, and valid as long as the records. */
int es_erasure_records_ids(const struct es_erasure_records *records, struct es_buffer *out, struct esdb_error *err);

/* Writes a new record to a stream that is free. */
int es_erasure_record_add(esdb *db, const struct es_erasure_records *records, const struct es_erasure_record *r,
                          struct esdb_error *err);

/* Writes a loaded record whose backlog has shrunk; an empty backlog finishes it. If another process has changed the record
 * meanwhile, that one's state stays, which at worst makes a later pass search some archives again. */
int es_erasure_record_update(esdb *db, const struct es_erasure_record *r, struct esdb_error *err);

#endif
