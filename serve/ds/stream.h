/* stream.h: a stream as the Durable Streams protocol sees it (docs/building/durable-streams.md).
 *
 * Messages are the data of the stream's events. What the protocol knows beyond that is in records
 * (libcore/stream/ds_record.h). Without one, the stream is JSON.
 *
 * The server keeps none of it. A request loads the state, decides, and appends records and messages as one frame that
 * expects the versions it has seen; after a conflict it starts over. All functions with a request are for workers. */
#ifndef SV_DS_STREAM_H
#define SV_DS_STREAM_H

#include "libcore/append/store_clock.h"
#include "libcore/stream/ds_record.h"
#include "serve/ds/syntax.h"
#include "serve/http/request.h"

#define DS_EVENT_TYPE "Message"

/* Where a stream ends. */
struct ds_tail {
    uint64_t version;  /* of its next event */
    uint64_t position; /* after its newest event; if it has none, after its deletion, or 0 */
};

struct ds_stream {
    const char *name;
    bool exists;
    bool is_forbidden;      /* permanently deleted */
    bool has_lost_lifetime; /* through an append or undelete by another tool */
    struct es_ds_generation generation;
    struct es_ds_settings settings;
    uint64_t deleted_before;
    uint64_t start; /* the first version that is neither deleted nor truncated */
    struct ds_tail tail;
    uint64_t used_us;            /* the time of its newest event or record */
    struct es_store_clock clock; /* on which its lifetime is measured; only read if it has one */
    int64_t record;              /* the version of $ds:NAME; -1: none */
    uint64_t record_position;
    uint64_t end_position; /* all this is as of that end of the log */
};

struct ds_producer {
    char stream[64]; /* of its records */
    int64_t record;  /* -1: none */
    bool is_known;   /* it has appended to what the stream now holds */
    bool is_lost;    /* a restore has lost how far it came, in epochs up to at.epoch; ES_DS_NEVER: in all */
    struct es_ds_progress at;
};

/* ---- loading ---- */

static inline bool sv_ds_has_events(const struct ds_stream *s) {
    return s->tail.version > s->deleted_before;
}

/* Loads the stream r->names[0], which need not exist. False: the answer is a problem. */
bool sv_ds_load(struct http_request *r, struct ds_stream *out);

int sv_ds_load_producer(esdb *db, const struct ds_stream *s, const char *id, struct ds_producer *out,
                        struct esdb_error *err);

/* ---- changing ---- */

/* Makes the batch fail unless the stream's record is unchanged, and the stream was not deleted or created since. */
int sv_ds_expect(esdb_batch *b, const struct ds_stream *s, struct esdb_error *err);

/* These add records. They must precede the messages of their frame. */
int sv_ds_add_record(esdb_batch *b, const struct ds_stream *s, struct esdb_error *err);
int sv_ds_add_producer(esdb_batch *b, const struct ds_stream *s, const struct ds_producer *p, struct esdb_error *err);

/* Returns whether an append failed only because another one came first. */
bool sv_ds_is_outdated(int rc, const struct esdb_error *err);

int sv_ds_delete(esdb *db, const struct ds_stream *s, struct esdb_error *err);

/* ---- lifetimes ---- */

/* Records that a stream with a TTL is being read, if that is due. False: it cannot be recorded, and `why` is a warning. */
bool sv_ds_prolong(esdb *db, const struct ds_stream *s, struct esdb_error *why);

/* Warns the client if the stream no longer has the lifetime that it was given. */
void sv_ds_warn_of_lost_lifetime(const struct ds_stream *s);

/* Returns how long a reader may wait before it must load the stream again, to prolong it or see it expire. */
int sv_ds_wait_ms(const struct ds_stream *s, int max_ms);

/* ---- answers ---- */

/* Makes the offset before a version. `position`: as in struct ds_tail. */
void sv_ds_make_offset(esdb *db, const struct ds_stream *s, uint64_t version, uint64_t position, struct ds_offset *out);

/* Set Stream-Next-Offset, and Stream-Closed if that is the end of a closed stream. The second also warns of a lost lifetime. */
void sv_ds_set_offset(struct http_request *r, const struct ds_stream *s, const struct ds_offset *offset);
void sv_ds_set_tail(struct http_request *r, const struct ds_stream *s);

bool sv_ds_not_found(struct http_request *r); /* returns false */

/* ---- the first steps of requests ---- */

bool sv_ds_admit(struct http_request *r); /* each begins with this. False: the answer is a problem */
void sv_ds_begin_read(struct http_request *r);
void sv_ds_begin_create(struct http_request *r);
void sv_ds_begin_append(struct http_request *r);
void sv_ds_begin_delete(struct http_request *r);

#endif
