/* stream_ahead.h: threads that read excerpts (chunk.h) of named streams ahead of a merge. They read only what the streams'
 * indexes refer to, so other streams cost nothing and their damage goes unnoticed. The merge's own thread is one of them. */
#ifndef ES_QUERY_STREAM_AHEAD_H
#define ES_QUERY_STREAM_AHEAD_H

#include "libcore/query/chunk.h"

struct es_stream_ahead;  /* the threads of a merge */
struct es_excerpt_queue; /* the excerpts of one stream, within one segment */

/* Starts nothing until the merge has read `after` bytes itself. threads: as for es_read_ahead_new(). NULL: no memory, or
 * too many streams. */
struct es_stream_ahead *es_stream_ahead_new(const struct es_sieve *sieve, unsigned threads, size_t streams,
                                            size_t after);
void es_stream_ahead_free(struct es_stream_ahead *a); /* after its queues; NULL is allowed */

/* Tells of an event that the merge has read itself. */
void es_stream_ahead_note(struct es_stream_ahead *a, const struct fmt_event *e);

/* Returns the number of threads; 0: reading ahead has not begun. NULL is allowed. */
unsigned es_stream_ahead_threads(const struct es_stream_ahead *a);

/* The events from .. to-1 of a stream in a view, which are still to be read. The segment and the name are borrowed until
 * es_excerpt_queue_leave(). */
struct es_unread {
    struct es_view *view;
    struct es_view_stream *slot;
    struct esdb_text stream;
    uint64_t from, to;
    bool reverse;
};

struct es_excerpt_queue *es_excerpt_queue_new(struct es_stream_ahead *a); /* NULL: no memory */
void es_excerpt_queue_free(struct es_excerpt_queue *q);                   /* NULL is allowed */

/* Returns the next event that was kept, valid until the next call with this queue; kept->skipped unread events precede
 * it. False: the merge must read the next event itself. */
bool es_excerpt_queue_next(struct es_excerpt_queue *q, const struct es_unread *unread, struct fmt_event *out,
                           struct es_kept *kept);

/* Discards what was read, and waits until no thread uses the segment. NULL is allowed. */
void es_excerpt_queue_leave(struct es_excerpt_queue *q);

#endif
