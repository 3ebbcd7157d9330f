/* erasure_watch.h: notices erasures and permanent deletions while events are being read.
 *
 * A reader knows the tombstones of the moment when it began, and keeps segments open that compaction has replaced. What
 * is erased later must not be delivered all the same. As long as no event is appended to any "$meta:" stream, asking costs
 * one load from the head page. */
#ifndef ES_QUERY_ERASURE_WATCH_H
#define ES_QUERY_ERASURE_WATCH_H

#include <stdatomic.h>

#include "format/system_streams.h"
#include "libcore/files/handle.h"
#include "libcore/query/copies.h"

#define ES_ERASURE_WATCH_BITS 4096u

struct es_erasure_watch {
    esdb *db;
    uint64_t known_end; /* erasures before this position are known to the reader, or noted in `streams` */
    uint64_t stamp;     /* of the head page, when there were no others; 0: none */
    uint64_t look_ms;   /* when to look for a head page again */
    uint64_t count;     /* rises with each erasure that is noted */
    uint8_t streams[ES_ERASURE_WATCH_BITS / 8]; /* by the hash of the name: the stream may be affected */
    struct es_copies copies;

    /* With a head page of another mount: where the frames begin that were not searched yet. */
    uint64_t segment, offset;
};

/* The reader knows the erasures before known_end. */
void es_erasure_watch_init(struct es_erasure_watch *w, esdb *db, uint64_t known_end);
void es_erasure_watch_release(struct es_erasure_watch *w);

/* Notes the erasures so far: if `count` is the same afterwards, there were none. */
int es_erasure_watch_look(struct es_erasure_watch *w, struct esdb_error *err);

/* Sets *gone if the event, or the one of which it is a link's copy, was erased or permanently deleted since; or if it
 * is any other stale copy, since whenever. */
int es_erasure_watch_ask(struct es_erasure_watch *w, const struct esdb_event *e, bool *gone, struct esdb_error *err);

/* Returns true if asking about the event is needless. Called for every event that is read. */
static inline bool es_erasure_watch_is_quiet(const struct es_erasure_watch *w, const struct esdb_event *e) {
    const struct fmt_head *head = w->db->head;
    return w->count == 0 && w->stamp != 0 && head && atomic_load(&head->tombstones_end) == w->stamp &&
           !fmt_is_system(e->stream_id);
}

#endif
