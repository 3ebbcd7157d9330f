/* ds_record.h: the records of the Durable Streams protocol (FORMAT.md section 6). Only the newest of a stream counts.
 *
 *   stream              event_type     data
 *   $ds:NAME            $ds-state      {"first":0,"created":1,"closed":true,"content_type":"text/plain","ttl":60,"seq":"7"}
 *                       $ds-deleted    likewise
 *   $ds-producer:HASH   $ds-produced   {"first":0,"created":1,"closed":true,"epoch":2,"seq":9}
 *
 * "expires_us" may stand instead of "ttl". Members that are missing or malformed are decoded as unset. */
#ifndef ES_STREAM_DS_RECORD_H
#define ES_STREAM_DS_RECORD_H

#include <stdint.h>

#include "format/limits.h"
#include "libcore/base/buffer.h"

#define ES_DS_STATE "$ds-state"
#define ES_DS_DELETED "$ds-deleted"
#define ES_DS_PRODUCED "$ds-produced"

#define ES_DS_SEQ_ROOM 256
#define ES_DS_NEVER UINT64_MAX

/* Distinguishes the streams that have had one name. */
struct es_ds_generation {
    uint64_t first;   /* the version of its first event; an undelete may reveal earlier ones */
    uint64_t created; /* 1 + the version of the record that created it; 0: it was not created by a PUT */
};

struct es_ds_settings {
    char type[FMT_CONTENT_TYPE_MAX + 1];
    uint64_t ttl_s, expires_us; /* ES_DS_NEVER: none */
    bool is_closed;
    char seq[ES_DS_SEQ_ROOM]; /* the last Stream-Seq */
};

struct es_ds_progress {
    uint64_t epoch; /* ES_DS_NEVER: unset */
    uint64_t seq;
    bool has_closed; /* with its last request */
};

void es_ds_encode_settings(struct es_buffer *data, struct es_ds_generation g, const struct es_ds_settings *s);
void es_ds_encode_progress(struct es_buffer *data, struct es_ds_generation g, const struct es_ds_progress *p);

struct es_ds_generation es_ds_decode_settings(struct esdb_text data, struct es_ds_settings *out);
struct es_ds_generation es_ds_decode_progress(struct esdb_text data, struct es_ds_progress *out);

#endif
