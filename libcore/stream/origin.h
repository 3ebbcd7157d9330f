/* origin.h: links events that were restored from an archive under another name or with new times to their originals, so
 * that erasing the copy also erases the original, in whichever archive or backup it turns up.
 *
 * The system stream "$origins" holds two types of events:
 *
 *   $restored        appended with the copies: versions from .. to of the stream `into` are copies of `origin`
 *   $origin-erased   appended with the erasure of a copy: that version of `origin` is erased
 *
 * Streams are named by a hash, so nothing remains of the name of a permanently deleted one. The range of the original
 * times distinguishes the events from others that have the same versions in another history. */
#ifndef ES_STREAM_ORIGIN_H
#define ES_STREAM_ORIGIN_H

#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"
#include "libcore/store/hashed_names.h"

struct es_origin {
    uint64_t origin, into; /* from es_origin_name(); into 0: an erasure */
    uint64_t from, to;
    uint64_t first_epoch_us, last_epoch_us;
    uint64_t epoch_us; /* of the record, once loaded: last_epoch_us, or else the new time of the copies */
};

/* Reduces the record to one of its versions. The time of the first and of the last one is known exactly. */
void es_origin_narrow(struct es_origin *o, uint64_t version);

/* Adds the record to a batch, with the given time; 0: now. */
int es_origin_add(esdb_batch *b, const struct es_origin *o, uint64_t epoch_us, struct esdb_error *err);

/* Appends all records of the store to *out (struct es_origin), oldest first. */
int es_origins_load(esdb *db, struct es_buffer *out, struct esdb_error *err);

/* Adds to the batch an erasure for each event of which this one is a copy, directly or not. */
int es_origins_erase(esdb *db, struct esdb_text stream, uint64_t version, esdb_batch *b, struct esdb_error *err);

/* Returns whether a copy of the event was erased. */
bool es_origin_is_erased(const struct es_buffer *origins, uint64_t name, uint64_t version, uint64_t epoch_us);

/* Returns whether the event is a copy. */
bool es_origin_is_copy(const struct es_buffer *origins, uint64_t name, uint64_t version);

#endif
