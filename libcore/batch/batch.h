/* batch.h: a frame under construction. */
#ifndef ES_BATCH_BATCH_H
#define ES_BATCH_BATCH_H

#include "format/event.h"
#include "format/text/json.h"
#include "libcore/base/buffer.h"
#include "libcore/base/hash_index.h"
#include "libcore/esdb.h"

struct es_cached_stream;

/* A stream of a batch. Its events are numbered, and its expected version is checked, when the batch is appended. */
struct es_batch_stream {
    size_t name_at; /* in esdb_batch.names */
    uint32_t name_len;
    uint32_t events;
    uint64_t hash;
    int64_t expected;
    bool expects;
    bool begins; /* the first event of the batch must get the version `begin`; a new stream begins there */
    uint64_t begin;
    int64_t current;                 /* version before this batch, -1: none; valid while appending */
    bool exists;                     /* that version exists and was not deleted; valid while appending */
    bool is_closed;                  /* permanently deleted; valid while appending */
    uint64_t next;                   /* version of the next event */
    uint32_t last;                   /* newest event in the active segment: ordinal + 1; 0: none; ES_LAST_UNKNOWN */
    struct es_cached_stream *cached; /* entry in the handle's version cache, NULL: none; valid while appending */
};
#define ES_LAST_UNKNOWN UINT32_MAX

struct es_batch_event {
    uint32_t offset; /* of the record in frame */
    uint32_t stream;
    uint64_t epoch_us; /* time to keep; 0: the time of the append */
};

struct esdb_batch {
    struct es_buffer frame;   /* space for the frame header, then the records */
    struct es_buffer events;  /* struct es_batch_event */
    struct es_buffer streams; /* struct es_batch_stream */
    struct es_buffer names;
    struct es_buffer receipt;     /* struct esdb_receipt_stream */
    struct es_hash_index by_name; /* streams */
    unsigned char chance[4096];   /* random bytes; the last chance_left ones are unused */
    size_t chance_left;
    unsigned drawn_in; /* the generation of the process that drew them; 0: none were drawn yet */
    struct {
        uint64_t high, low;
    } last_id;           /* the UUID that was generated last; high 0: the next one gets a new random start */
    bool names_meta;     /* has an event of a "$meta:" stream, or only an expectation on one */
    bool is_whole;       /* has an event of a stream with FMT_PART_OF_FRAME */
    uint32_t schemas;    /* number of the stream "$schemas" + 1; 0: not in the batch */
    bool keeps;          /* contains a given id or time, or ids that may be in the log already */
    uint64_t none_below; /* no segment before this one contains any of its ids: es_find_settled() */

    struct es_buffer parts; /* struct es_part: parts.h */
    struct es_buffer seen;  /* conditions: append/condition.h */
    uint64_t searched; /* no event before this position violates them, or the one there does; valid while appending */
};

static inline uint32_t es_batch_streams(const esdb_batch *b) {
    return (uint32_t)(b->streams.len / sizeof(struct es_batch_stream));
}
static inline struct es_batch_stream *es_batch_stream_at(const esdb_batch *b, uint32_t i) {
    return (struct es_batch_stream *)(void *)b->streams.at + i;
}
static inline struct es_batch_stream *es_batch_schemas(const esdb_batch *b) {
    return b->schemas ? es_batch_stream_at(b, b->schemas - 1) : NULL;
}
static inline const struct es_batch_event *es_batch_event_at(const esdb_batch *b, uint32_t i) {
    return (const struct es_batch_event *)(const void *)b->events.at + i;
}
static inline struct esdb_text es_batch_name(const esdb_batch *b, const struct es_batch_stream *s) {
    return (struct esdb_text){(const char *)b->names.at + s->name_at, s->name_len};
}

/* Returns whether the frame has an event of a "$meta:" stream. Snapshots and parked events only expect a version of one. */
bool es_batch_has_tombstones(const esdb_batch *b);

/* Checks the names of an event. Returns what is wrong with the first invalid one, such as "is empty" (static, or in
 * room), and sets *key to it. NULL: all are valid. */
#define ES_WRONG_ROOM 64
const char *es_event_wrong(const struct esdb_new_event *e, enum fmt_envelope_key *key, char room[ES_WRONG_ROOM]);

/* Like esdb_batch_add(), for a caller that has just validated the JSON and removed its white space. */
int es_batch_add_valid(esdb_batch *b, const struct esdb_new_event *e, struct esdb_error *err);

/* Like esdb_batch_add(), with the data and metadata (empty: none) of json_writer.h. Checks and releases the buffers. */
int es_batch_add_written(esdb_batch *b, struct esdb_new_event e, struct es_buffer *data, struct es_buffer *metadata,
                         struct esdb_error *err);

/* Adds records that were encoded elsewhere. ESDB_ECORRUPT, -ENOMEM: the batch must be cleared. */
int es_batch_adopt(esdb_batch *b, const unsigned char *records, size_t len);

/* Decodes an event. It has its version and time once the batch was written. */
struct fmt_event es_batch_decode(const esdb_batch *b, uint32_t i);

/* Returns an event as it could be added to another batch. It borrows from this one. */
struct esdb_new_event es_batch_new_event(const esdb_batch *b, uint32_t i);

/* Gives `to`, which has none, the expected versions and the conditions of `from`. */
int es_batch_copy_conditions(esdb_batch *to, const esdb_batch *from, struct esdb_error *err);

/* Removes the events whose element of `removed` is true. Their streams keep their expectations. */
void es_batch_remove(esdb_batch *b, const bool *removed);

/* A step of that: with frame.len reset, each event in turn becomes number *kept, or is removed. */
void es_batch_sift(esdb_batch *b, uint32_t i, bool keeps, uint32_t *kept);

/* Finds the number of the stream in the batch; adds the stream if it is new. Returns 0 or -ENOMEM. */
int es_batch_find_stream(esdb_batch *b, struct esdb_text name, uint32_t *out);

#endif
