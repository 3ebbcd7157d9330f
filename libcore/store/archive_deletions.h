/* archive_deletions.h: what the log says about archives that were deleted on purpose, one by one or because they had expired.
 * A buffer of deletions holds struct es_archive_deletion. */
#ifndef ES_STORE_ARCHIVE_DELETIONS_H
#define ES_STORE_ARCHIVE_DELETIONS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"
#include "libcore/store/hashed_names.h"

#define ES_ARCHIVE_DELETED "$archive-deleted"

/* An archive that was deleted on purpose, so that it does not count as missing. */
struct es_archive_deletion {
    uint64_t stream; /* from es_origin_name() */
    uint64_t from, to;
    bool has_copies;    /* on other nodes, which delete them, too */
    uint64_t copies_to; /* the last version in its key; `to` is the last one that had left the log */
    uint64_t position;  /* of the record, if it was read; of expired archives, where the log ended at the last expiry */

    bool has_expired;                      /* it stands for any number of archives: archive_expired_ranges.h */
    uint64_t last_position, last_epoch_us; /* then none of their events is later */
};

/* Reads an event of "$archives" that names versions of a stream. Its type says what has happened to their archive. */
bool es_archive_deletion_read(const struct esdb_event *e, struct es_archive_deletion *out);

void es_archive_deletions_sort(struct es_buffer *deletions);

/* Adds the expired archives to the deletions that were read from "$archives", and sorts them, also after a failure. */
int es_archive_deletions_complete(esdb *db, struct es_buffer *deletions, struct esdb_error *err);

/* Reads all deletions. The caller releases *out in any case. */
int es_archive_deletions_load(esdb *db, struct es_buffer *out, struct esdb_error *err);

/* Returns the sorted deletions of one stream, and sets their number. */
const struct es_archive_deletion *es_archive_deletions_of(const struct es_buffer *deletions, uint64_t stream,
                                                          size_t *count);

/* Returns whether the archives of all the versions first .. last were deleted. */
bool es_archive_deletions_cover(const struct es_buffer *deletions, uint64_t stream, uint64_t first, uint64_t last);

struct es_stream_filter;

/* Returns ESDB_EINCOMPLETE if archives with events of the range `unread` were deleted from the position `since` on. */
[[nodiscard]] int es_archive_deletions_check_since(esdb *db, struct es_stream_filter *streams,
                                                   const struct esdb_query *unread, uint64_t since,
                                                   struct esdb_error *err);

#endif
