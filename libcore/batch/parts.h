/* parts.h: several appends that share one frame. Each is a part of the frame's batch, with expected versions of its own.
 * append/checks.c decides on the parts in order, each seeing those before it, and removes the events of those that it
 * does not admit. The combiner of a standalone store and the leader of a cluster both work this way. */
#ifndef ES_BATCH_PARTS_H
#define ES_BATCH_PARTS_H

#include "format/request_page.h"
#include "libcore/batch/batch.h"

enum es_part_verdict {
    ES_PART_ADMITTED,
    ES_PART_CONFLICT, /* an expected version is not met */
    ES_PART_ALONE,    /* it is refused for another reason, which it learns when it is appended alone */
};

struct es_part_stream {
    uint32_t number; /* in the frame's batch */
    uint32_t events;
    int64_t expected;
    bool expects;
    bool exists;     /* after the check: as in struct es_batch_stream, */
    int64_t current; /* with the events of earlier parts */
};

struct es_part {
    uint32_t first, count; /* its events; after the check, `first` is among those that remain */
    uint32_t streams;
    struct es_part_stream stream[FMT_REQUEST_STREAMS]; /* in the order of its own batch */
    enum es_part_verdict verdict;
};

static inline uint32_t es_batch_parts(const esdb_batch *b) {
    return (uint32_t)(b->parts.len / sizeof(struct es_part));
}
static inline struct es_part *es_batch_part_at(const esdb_batch *b, uint32_t i) {
    return (struct es_part *)(void *)b->parts.at + i;
}

/* Returns whether a batch can be a part: it has user events in a few streams, and no condition but expected versions. */
bool es_batch_may_share(const esdb_batch *b);

/* Adds `from` as the next part. False, and b has no more events: it needs a frame of its own, or memory is short. */
bool es_batch_merge(esdb_batch *b, const esdb_batch *from);

/* Removes the events of parts that were not admitted. */
void es_batch_drop_parts(esdb_batch *b);

#endif
