/* erasure_notice.h: ESDB_WITH_ERASURES. A notice is a tombstone of "$meta:S" shown as an event of S, so that whatever goes by
 * the stream applies to it: grants, partitions, and the order among workers. */
#ifndef ES_QUERY_ERASURE_NOTICE_H
#define ES_QUERY_ERASURE_NOTICE_H

#include "format/tombstone_record.h"
#include "libcore/filter/stream_filter.h"

#define ES_CLOSED_AT_KEY "closed_at"  /* in the metadata of "$meta:$closed:HASH" */
#define ES_PARKED_NOTICE_KEY "notice" /* in the data of a parked record */

bool es_is_notice_type(struct esdb_text event_type);

/* For an event that a query with these flags has returned. */
static inline bool es_is_notice(unsigned flags, const struct esdb_event *e) {
    return flags & ESDB_WITH_ERASURES && es_is_notice_type(e->event_type);
}

/* ESDB_EUSAGE: the query asks for notices of streams that have none. */
int es_notices_check_query(const struct esdb_query *q, struct esdb_error *err);

/* Returns false if the event gives no notice. */
bool es_notice_show(const struct fmt_event *e, uint64_t position, struct esdb_event *out);

/* These extend what an index is asked for, so that it finds the tombstones too. The array is replaced. 0 or -ENOMEM. */
int es_notices_add_names(struct esdb_text **names, size_t *count);
int es_notices_add_keys(uint64_t **hashes, size_t *count);

/* Further keys beside ES_CLOSED_AT_KEY: whether the name matched a pattern, and its partition among so many. They return `room`. */
#define ES_CLOSED_KEY_ROOM 32
const char *es_closed_pattern_key(struct esdb_text pattern, char room[ES_CLOSED_KEY_ROOM]);
const char *es_closed_partition_key(uint32_t parts, char room[ES_CLOSED_KEY_ROOM]);

/* ESDB_EINCOMPLETE: according to a record from position `from` up to `end`, compaction has removed a tombstone at or after
 * `unread` that may have closed one of the streams. */
int es_notices_check_forgotten(esdb *db, const struct es_stream_filter *streams, uint64_t unread, uint64_t from,
                               uint64_t end, struct esdb_error *err);

#endif
