/* archive_spool.h: holds sequences of bytes that are written once, and then consumed from one of their ends.
 *
 * A sequence is a list of pages. These stay in memory up to a limit, and go to one temporary file beyond it. A page that was
 * consumed is used again, so memory and the file grow with what is held at one time. Any thread may use a spool, but only one at
 * a time may use a sequence.
 *
 * A sequence that is written in advance gets only the memory that is left, and never sends a page to the file, neither its own nor
 * that of a needed sequence. The needed ones therefore do not count it, and all together can take up to twice the limit. */
#ifndef ES_ARCHIVE_SPOOL_H
#define ES_ARCHIVE_SPOOL_H

#include <pthread.h>

#include "libcore/base/buffer.h"
#include "libcore/base/error.h"

struct es_spool {
    pthread_mutex_t lock;
    size_t memory, memory_max; /* bytes in the pages of sequences */
    size_t in_advance;         /* the part of `memory` that is not needed yet */
    pthread_cond_t may_continue;
    bool is_cancelled;
    struct es_buffer free_pages; /* unsigned char *, owned */
    int fd;                      /* -1: not needed yet */
    uint64_t file_size;
    struct es_buffer free_offsets; /* uint64_t */
};

/* All zero: empty. */
struct es_spooled {
    struct es_buffer pages;
    uint64_t begin, end; /* the offsets of what is left */
    size_t passed;       /* pages that were given back, from the end that is consumed */
    bool is_in_advance;  /* set before the first byte; from then on under the lock */
    bool may_wait;       /* for memory, while it is in advance; otherwise adding fails with -ENOBUFS */
    size_t in_advance;   /* its part of the spool's */
};

void es_spool_init(struct es_spool *s);
void es_spool_release(struct es_spool *s); /* after its sequences */

/* Says that a sequence is no longer in advance. Another thread may be writing it. */
void es_spool_need(struct es_spool *s, struct es_spooled *q);

/* Makes all sequences fail instead of waiting for memory. */
void es_spool_cancel(struct es_spool *s);

/* Returns whether there is no memory for writing in advance. */
bool es_spool_is_full(struct es_spool *s);

int es_spool_add(struct es_spool *s, struct es_spooled *q, struct esdb_text bytes, struct esdb_error *err);

/* Call after the last es_spool_add(). */
int es_spool_finish(struct es_spool *s, struct es_spooled *q, struct esdb_error *err);

/* Removes len > 0 bytes, always from the same end. *out is valid until the sequence or `room` is used again. */
int es_spool_take(struct es_spool *s, struct es_spooled *q, size_t len, bool from_end, struct es_buffer *room,
                  const char **out, struct esdb_error *err);

/* Gives back the pages of a sequence, which is empty afterwards. */
void es_spool_drop(struct es_spool *s, struct es_spooled *q);

#endif
